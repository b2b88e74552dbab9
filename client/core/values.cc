// The plain values of the public headers: keys, fences, transactions.
#include <charconv>
#include <string>
#include <utility>

#include "conclave/fence.h"
#include "conclave/kv.h"
#include "conclave/txn.h"

namespace conclave {

// ---- Keys. ----

namespace {

constexpr std::string_view kNul("\0", 1);

// The first key after all that begin with `prefix`; kNul if there is none.
std::string EndOf(std::string_view prefix) {
  std::string end(prefix);
  while (!end.empty() && end.back() == '\xff') end.pop_back();
  if (end.empty()) return std::string(kNul);
  ++end.back();
  return end;
}

}  // namespace

Keys Keys::Prefix(std::string_view prefix) {
  Keys keys;
  keys.first_ = prefix;
  keys.end_ = EndOf(prefix);
  if (prefix.empty()) keys.fault_ = "the prefix is empty; use Keys::All() to select all keys";
  return keys;
}

Keys Keys::Range(std::string_view from, std::string_view to) {
  Keys keys;
  keys.first_ = from;
  keys.end_ = to;
  if (from >= to) keys.fault_ = "the key range is empty: its end is not after its start";
  return keys;
}

Keys Keys::From(std::string_view from) {
  Keys keys;
  // The store knows no empty key; this is the first one there can be.
  keys.first_ = from.empty() ? kNul : from;
  keys.end_ = kNul;
  return keys;
}

Keys Keys::All() { return From(""); }

// ---- Fences. ----

std::string Fence::ToString() const { return key + "@" + std::to_string(token); }

absl::StatusOr<Fence> Fence::Parse(std::string_view text) {
  const size_t at = text.rfind('@');
  Fence fence;
  if (at != std::string_view::npos && at > 0) {
    const char* const end = text.data() + text.size();
    const auto [last, error] = std::from_chars(text.data() + at + 1, end, fence.token);
    if (error == std::errc() && last == end && fence.token > 0) {
      fence.key = text.substr(0, at);
      return fence;
    }
  }
  return absl::InvalidArgumentError(
      "invalid fencing token: expected KEY@REVISION, such as key@1842");
}

// ---- Transactions. ----

Condition Absent(std::string_view key) {
  return Compare(key, Field::kCreateRevision, Relation::kEqual, 0);
}
Condition Present(std::string_view key) {
  return Compare(key, Field::kCreateRevision, Relation::kNotEqual, 0);
}
Condition Unchanged(const KeyValue& pair) {
  return Compare(pair.key, Field::kModRevision, Relation::kEqual, pair.mod_revision);
}
Condition ValueIs(std::string_view key, std::string_view value) {
  return CompareValue(key, Relation::kEqual, value);
}
Condition StillHeld(const Fence& fence) {
  // A missing key has the create revision 0, which must not match.
  const std::int64_t token = fence.token == 0 ? -1 : fence.token;
  return Compare(fence.key, Field::kCreateRevision, Relation::kEqual, token);
}
Condition Compare(Keys keys, Field field, Relation relation, std::int64_t number) {
  return {.keys = std::move(keys), .field = field, .relation = relation, .number = number};
}
Condition CompareValue(Keys keys, Relation relation, std::string_view value) {
  return {.keys = std::move(keys),
          .field = Field::kValue,
          .relation = relation,
          .value = std::string(value)};
}

Op GetOp(Keys keys, ListOptions options) {
  return {.kind = Op::Kind::kGet, .keys = std::move(keys), .list = options};
}
Op PutOp(std::string_view key, std::string_view value, PutOptions options) {
  return {.kind = Op::Kind::kPut, .keys = key, .value = std::string(value), .put = options};
}
Op DeleteOp(Keys keys) { return {.kind = Op::Kind::kDelete, .keys = std::move(keys)}; }
Op TxnOp(Txn txn) {
  return {.kind = Op::Kind::kTxn, .txn = std::make_shared<const Txn>(std::move(txn))};
}

Txn& Txn::If(Condition condition) & {
  conditions_.push_back(std::move(condition));
  return *this;
}
Txn& Txn::Then(Op op) & {
  then_.push_back(std::move(op));
  return *this;
}
Txn& Txn::Else(Op op) & {
  else_.push_back(std::move(op));
  return *this;
}
Txn&& Txn::If(Condition condition) && { return std::move(If(std::move(condition))); }
Txn&& Txn::Then(Op op) && { return std::move(Then(std::move(op))); }
Txn&& Txn::Else(Op op) && { return std::move(Else(std::move(op))); }

}  // namespace conclave
