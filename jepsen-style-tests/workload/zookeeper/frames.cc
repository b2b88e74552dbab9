#include "jepsen-style-tests/workload/zookeeper/frames.h"

#include <algorithm>
#include <vector>

#include "kvstore/tree/jute.h"

namespace conclave::sim::zk {
namespace {

using kv::tree::JuteReader;
using kv::tree::PutBool;
using kv::tree::PutCount;
using kv::tree::PutInt;
using kv::tree::PutLong;
using kv::tree::PutString;

constexpr int64_t kNodeTtlMs = 1500;

void PutOpenAcl(std::string& out) {
  PutCount(out, 1);
  PutInt(out, kv::tree::kPermitAll);
  PutString(out, "world");
  PutString(out, "anyone");
}

void PutOperation(std::string& out, const Operation& operation) {
  if (operation.op == Op::kPing || operation.op == Op::kCloseSession) return;
  PutString(out, operation.path);
  switch (operation.op) {
    case Op::kCreate:
    case Op::kCreate2:
    case Op::kCreateContainer:
    case Op::kCreateTtl:
      PutString(out, operation.data);
      PutOpenAcl(out);
      PutInt(out, operation.mode);
      if (operation.op == Op::kCreateTtl) PutLong(out, kNodeTtlMs);
      return;
    case Op::kSetData:
      PutString(out, operation.data);
      return PutInt(out, operation.version);
    case Op::kSetAcl:
      PutOpenAcl(out);
      return PutInt(out, operation.version);
    case Op::kDelete:
    case Op::kCheck:
      return PutInt(out, operation.version);
    case Op::kExists:
    case Op::kGetData:
    case Op::kGetChildren:
    case Op::kGetChildren2:
      return PutBool(out, operation.watch);
    case Op::kAddWatch:
    case Op::kCheckWatches:
    case Op::kRemoveWatches:
      return PutInt(out, operation.mode);
    default:
      return;
  }
}

void PutWatches(std::string& out, const Request& request) {
  const int32_t last = request.op == Op::kSetWatches2 ? kRecursiveWatch : kChildWatch;
  for (int32_t kind = kDataWatch; kind <= last; ++kind) {
    PutInt(out, static_cast<int32_t>(std::ranges::count(request.parts, kind, &Operation::mode)));
    for (const Operation& watch : request.parts) {
      if (watch.mode == kind) PutString(out, watch.path);
    }
  }
}

Stat TakeStat(JuteReader& in) {
  Stat stat{.czxid = in.Long(), .mzxid = in.Long()};
  in.Skip(2 * sizeof(int64_t));  // ctime and mtime
  stat.version = in.Int();
  stat.cversion = in.Int();
  stat.aversion = in.Int();
  stat.owner = in.Long();
  stat.data_length = in.Int();
  stat.children = in.Int();
  stat.pzxid = in.Long();
  return stat;
}

std::vector<std::string> TakeNames(JuteReader& in) {
  std::vector<std::string> names;
  for (size_t left = in.Count(); left > 0; --left) names.emplace_back(in.String());
  std::ranges::sort(names);
  return names;
}

Result TakeResult(JuteReader& in, Op op) {
  switch (op) {
    case Op::kCreate:
      return {.text = std::string(in.String())};
    case Op::kCreate2:
    case Op::kCreateContainer:
    case Op::kCreateTtl:
    case Op::kGetData:
      return {.text = std::string(in.String()), .stat = TakeStat(in)};
    case Op::kSetData:
    case Op::kSetAcl:
    case Op::kExists:
      return {.stat = TakeStat(in)};
    case Op::kGetChildren:
    case Op::kGetEphemerals:
      return {.names = TakeNames(in)};
    case Op::kGetChildren2:
      return {.names = TakeNames(in), .stat = TakeStat(in)};
    case Op::kGetAllChildrenNumber:
    case Op::kAddWatch:
      return {.count = in.Int()};
    case Op::kError:
      return {.error = static_cast<Error>(in.Int())};
    case Op::kSync:
      in.String();
      return {};
    default:
      return {};
  }
}

}  // namespace

std::string EncodeHandshake(const Ticket& ticket, int64_t seen_zxid) {
  std::string out;
  PutInt(out, 0);  // the protocol version
  PutLong(out, seen_zxid);
  PutInt(out, ticket.timeout_ms);
  PutLong(out, ticket.session);
  PutString(out, ticket.password);
  return out;
}

std::optional<Ticket> DecodeHandshake(std::string_view bytes) {
  JuteReader in(bytes);
  in.Int();  // the protocol version
  Ticket ticket{.timeout_ms = in.Int(), .session = in.Long(), .password = std::string(in.String())};
  if (!in.ok() || in.remaining() > 0 || ticket.timeout_ms < 0) return std::nullopt;
  return ticket;
}

std::string EncodeRequest(const Request& request, int64_t seen_zxid) {
  std::string out;
  PutInt(out, request.xid);
  PutInt(out, static_cast<int32_t>(request.op));
  if (request.op == Op::kSetWatches || request.op == Op::kSetWatches2) {
    PutLong(out, seen_zxid);
    PutWatches(out, request);
  } else if (request.op == Op::kMulti || request.op == Op::kMultiRead) {
    for (const Operation& part : request.parts) {
      kv::tree::PutPartHeader(out, part.op, static_cast<Error>(-1));
      PutOperation(out, part);
    }
    kv::tree::PutEndOfParts(out);
  } else {
    PutOperation(out, request.parts.front());
  }
  return out;
}

Frame DecodeFrame(std::string_view bytes, const Request* oldest) {
  JuteReader in(bytes);
  Frame frame{.xid = in.Int(), .zxid = in.Long()};
  const auto error = static_cast<Error>(in.Int());
  if (frame.xid == kNotificationXid) {
    frame.event = static_cast<EventType>(in.Int());
    in.Int();  // the state
    frame.path = in.String();
  } else if (oldest == nullptr || frame.xid != oldest->xid) {
    in.Rest();
  } else if (error != Error::kOk) {
    frame.results.push_back({.error = error});
  } else if (oldest->op == Op::kMulti || oldest->op == Op::kMultiRead) {
    while (const std::optional<Op> op = in.NextPart()) frame.results.push_back(TakeResult(in, *op));
    if (frame.results.size() != oldest->parts.size()) in.Fail();
  } else {
    frame.results.push_back(TakeResult(in, oldest->op));
  }
  frame.malformed = !in.ok() || in.remaining() > 0;
  return frame;
}

}  // namespace conclave::sim::zk
