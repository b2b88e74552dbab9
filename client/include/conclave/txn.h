// A transaction runs the operations of Then if all conditions hold, and those of Else otherwise, at
// one revision. These are plain values whose functions cannot fail. Client::Commit runs them.
//
//   Txn().If(Unchanged(pair)).If(Absent("b")).Then(PutOp("a", "2")).Else(GetOp("a"))
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "conclave/fence.h"
#include "conclave/kv.h"

#pragma GCC visibility push(default)
namespace conclave {

enum class Field { kVersion, kCreateRevision, kModRevision, kLease, kValue };
enum class Relation { kEqual, kNotEqual, kLess, kGreater };

// A comparison in a transaction. For a range, it must be true for every existing key in the range.
struct Condition {
  Keys keys = "";
  Field field = Field::kVersion;
  Relation relation = Relation::kEqual;
  std::int64_t number = 0;  // for all fields but kValue
  std::string value = {};   // for kValue
};

// Returns the condition that the key does not exist.
Condition Absent(std::string_view key);
// Returns the condition that the key exists.
Condition Present(std::string_view key);
// Returns the condition that the pair was not changed or deleted since it was read.
Condition Unchanged(const KeyValue& pair);
// Returns the condition that the key exists and has this value.
Condition ValueIs(std::string_view key, std::string_view value);
// Returns the condition that this fencing token is still valid.
Condition StillHeld(const Fence& fence);
// Returns the condition `field relation number`. The fields of a missing key are 0.
Condition Compare(Keys keys, Field field, Relation relation, std::int64_t number);
// Returns the condition `stored value relation value`, which is false for a missing key.
Condition CompareValue(Keys keys, Relation relation, std::string_view value);

class Txn;

// One operation of a transaction. Create it with GetOp, PutOp, DeleteOp or TxnOp.
struct Op {
  enum class Kind { kGet, kPut, kDelete, kTxn };

  Kind kind = Kind::kGet;
  Keys keys = "";
  ListOptions list = {};
  std::string value = {};
  PutOptions put = {};
  std::shared_ptr<const Txn> txn = nullptr;
};

// Return operations that work as Client::List, Put, Delete and Commit do.
Op GetOp(Keys keys, ListOptions options = {});
Op PutOp(std::string_view key, std::string_view value, PutOptions options = {});
Op DeleteOp(Keys keys);
Op TxnOp(Txn txn);

class Txn {
 public:
  // Add a condition, an operation for success or an operation for failure, and return this object.
  Txn& If(Condition condition) &;
  Txn& Then(Op op) &;
  Txn& Else(Op op) &;
  Txn&& If(Condition condition) &&;
  Txn&& Then(Op op) &&;
  Txn&& Else(Op op) &&;

  // Return the conditions and operations in the order in which they were added.
  const std::vector<Condition>& conditions() const { return conditions_; }
  const std::vector<Op>& then_ops() const { return then_; }
  const std::vector<Op>& else_ops() const { return else_; }

 private:
  std::vector<Condition> conditions_;
  std::vector<Op> then_;
  std::vector<Op> else_;
};

struct TxnResult;
// The result of a GetOp, PutOp, DeleteOp or TxnOp, in this order.
using OpResult = std::variant<Listing, Written, Deleted, std::shared_ptr<const TxnResult>>;

struct TxnResult {
  std::int64_t revision = 0;
  bool succeeded = false;         // true if all conditions were true
  std::vector<OpResult> results;  // one for each operation of the branch that ran
};

}  // namespace conclave
#pragma GCC visibility pop
