#include "jepsen-style-tests/checker/zookeeper/history.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

namespace conclave::checker::zk {
namespace {

constexpr size_t kPartsShown = 6;

std::string Describe(const Operation& operation) {
  std::string text = fmt::format("{} {}", NameOf(operation.op), operation.path);
  if (!operation.data.empty()) text += fmt::format(" \"{}\"", operation.data);
  if (operation.mode != 0) text += fmt::format(" mode {}", operation.mode);
  if (operation.version >= 0) text += fmt::format(" version {}", operation.version);
  return operation.watch ? text + " watch" : text;
}

std::string Describe(const Result& result) {
  if (result.error != Error::kOk) return std::string(NameOf(result.error));
  std::string text = "ok";
  if (!result.text.empty()) text += fmt::format(" \"{}\"", result.text);
  if (!result.names.empty()) text += fmt::format(" [{}]", fmt::join(result.names, " "));
  if (result.count != 0) text += fmt::format(" {}", result.count);
  if (!result.stat) return text;
  const Stat& stat = *result.stat;
  return text +
         fmt::format(" (zxids {}/{}/{}, versions {}/{}/{}, owner {:x}, {} bytes, {} children)",
                     stat.czxid, stat.mzxid, stat.pzxid, stat.version, stat.cversion, stat.aversion,
                     stat.owner, stat.data_length, stat.children);
}

template <typename Part>
std::string DescribeAll(const std::vector<Part>& parts) {
  std::vector<std::string> texts;
  for (size_t i = 0; i < std::min(parts.size(), kPartsShown); ++i) {
    texts.push_back(Describe(parts[i]));
  }
  if (parts.size() > kPartsShown) texts.emplace_back("...");
  return fmt::format("{}", fmt::join(texts, "; "));
}

}  // namespace

Request RequestOf(Operation operation) {
  const Op op = operation.op;
  return {.op = op, .parts = {std::move(operation)}};
}

bool IsWrite(const Request& request) {
  constexpr Op kWrites[] = {Op::kCreate, Op::kCreate2, Op::kCreateContainer, Op::kCreateTtl,
                            Op::kDelete, Op::kSetData, Op::kSetAcl,          Op::kMulti};
  return std::ranges::count(kWrites, request.op) > 0;
}

bool Succeeded(const std::vector<Result>& results) {
  return std::ranges::all_of(results, [](const Result& one) { return one.error == Error::kOk; });
}

std::string ParentOf(const std::string& path) {
  return path.substr(0, std::max<size_t>(path.rfind('/'), 1));
}

std::vector<Exchange> ExchangesOf(const Connection& connection) {
  std::vector<Exchange> exchanges;
  for (const Request& request : connection.requests) exchanges.push_back({&connection, &request});
  auto next = exchanges.begin();
  for (const Frame& frame : connection.frames) {
    if (frame.xid == kNotificationXid || next == exchanges.end()) continue;
    if (frame.xid == kPingXid) {
      const auto ping = std::find_if(next, exchanges.end(), [](const Exchange& exchange) {
        return exchange.request->xid == kPingXid;
      });
      if (ping != exchanges.end()) std::rotate(next, ping, ping + 1);
    }
    (next++)->reply = &frame;
  }
  return exchanges;
}

std::string ToString(const Request& request) {
  const bool has_parts = request.op == Op::kMulti || request.op == Op::kMultiRead;
  const std::string parts = DescribeAll(request.parts);
  return has_parts ? fmt::format("{} {{{}}}", NameOf(request.op), parts) : parts;
}

std::string ToString(const std::vector<Result>& results) { return DescribeAll(results); }

std::string ToString(EventType event, const std::string& path, int64_t zxid) {
  constexpr const char* kNames[] = {"NodeCreated", "NodeDeleted", "NodeDataChanged",
                                    "NodeChildrenChanged"};
  const size_t index = static_cast<size_t>(event) - 1;
  return fmt::format("{} {} at zxid {}",
                     index < std::size(kNames) ? kNames[index] : "unknown event", path, zxid);
}

std::string ToString(const Exchange& exchange) {
  const ProvingOperation proof = ProofOf(exchange);
  return fmt::format("client {}, {}: {}", proof.process,
                     checker::ToString(proof.outcome, proof.called_ns, proof.returned_ns),
                     proof.text);
}

ProvingOperation ProofOf(const Exchange& exchange) {
  ProvingOperation proof{.process = exchange.connection->process,
                         .called_ns = exchange.request->sent_ns,
                         .outcome = Outcome::kInfo,
                         .text = fmt::format("session {:x} xid {} {}", exchange.connection->session,
                                             exchange.request->xid, ToString(*exchange.request))};
  if (const Frame* const reply = exchange.reply) {
    proof.returned_ns = reply->received_ns;
    proof.outcome = Succeeded(reply->results) ? Outcome::kOk : Outcome::kFail;
    proof.text += fmt::format(" -> zxid {} {}", reply->zxid, ToString(reply->results));
  }
  return proof;
}

}  // namespace conclave::checker::zk
