#include "kvstore/tree/requests.h"

#include "kvstore/tree/jute.h"

namespace conclave::kv::tree {
namespace {

bool IsCreate(Op op) {
  return op == Op::kCreate || op == Op::kCreate2 || op == Op::kCreateContainer ||
         op == Op::kCreateTtl;
}

bool TakesWatch(Op op) {
  return op == Op::kExists || op == Op::kGetData || op == Op::kGetChildren ||
         op == Op::kGetChildren2;
}

bool MayBePartOf(Op whole, Op part) {
  if (whole == Op::kMultiRead) return part == Op::kGetData || part == Op::kGetChildren;
  return IsCreate(part) || part == Op::kDelete || part == Op::kSetData || part == Op::kCheck;
}

Operation ReadOperation(Op op, JuteReader& in) {
  Operation operation{.op = op, .path = in.String()};
  if (IsCreate(op) || op == Op::kSetData) operation.data = in.Buffer();
  if (IsCreate(op) || op == Op::kSetAcl) operation.acl = ReadAcl(in);
  if (IsCreate(op)) operation.flags = in.Int();
  if (op == Op::kCreateTtl) operation.ttl_ms = in.Long();
  if (op == Op::kDelete || op == Op::kSetData || op == Op::kSetAcl || op == Op::kCheck) {
    operation.version = in.Int();
  }
  if (TakesWatch(op)) operation.watch = in.Bool();
  return operation;
}

}  // namespace

bool IsWrite(Op op) {
  return IsCreate(op) || op == Op::kDelete || op == Op::kSetData || op == Op::kSetAcl ||
         op == Op::kMulti;
}

bool IsRead(Op op) {
  return TakesWatch(op) || op == Op::kGetAcl || op == Op::kGetAllChildrenNumber ||
         op == Op::kMultiRead;
}

std::optional<Request> ParseRequest(std::string_view bytes) {
  JuteReader in(bytes);
  Request request{.op = static_cast<Op>(in.Int())};
  if (request.op == Op::kMulti || request.op == Op::kMultiRead) {
    while (const std::optional<Op> part = in.NextPart()) {
      if (!MayBePartOf(request.op, *part)) return std::nullopt;
      request.parts.push_back(ReadOperation(*part, in));
    }
  } else if (IsWrite(request.op) || IsRead(request.op)) {
    request.parts.push_back(ReadOperation(request.op, in));
  } else {
    return std::nullopt;
  }
  if (!in.ok()) return std::nullopt;
  return request;
}

}  // namespace conclave::kv::tree
