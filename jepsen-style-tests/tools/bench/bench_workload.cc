#include "jepsen-style-tests/tools/bench/bench_workload.h"

#include <fmt/format.h>

#include <random>

#include "base/text.h"
#include "jepsen-style-tests/tools/bench/first_calls.h"

namespace conclave::client {
namespace {

const std::string kPutMethod = "/etcdserverpb.KV/Put";
const std::string kRangeMethod = "/etcdserverpb.KV/Range";
const std::string kTxnMethod = "/etcdserverpb.KV/Txn";

std::uint64_t RandomNumber() {
  std::random_device random;
  return std::uint64_t{random()} << 32 | random();
}

std::optional<RandomValues> ValuesOf(const BenchOptions& options, std::uint64_t seed) {
  if (!options.random_values) return std::nullopt;
  return RandomValues(options.value_size, seed);
}

// Sets the call's request to a write of this key, with a random value if there are `values`.
void SetWrite(RequestTemplate& writes, std::uint64_t key, std::optional<RandomValues>& values,
              LoadCall* call) {
  if (values) {
    call->request = writes.SerializeWithoutValue(key);
    call->request_tail = values->Next(key, &call->request);
  } else {
    call->request = writes.Serialize(key);
  }
}

}  // namespace

PairShape ShapeOf(const BenchOptions& options) {
  return {"b/", options.key_size, options.value_size};
}

FillWorkload::FillWorkload(const BenchOptions& options)
    : connections_(options.connections),
      key_space_(options.key_space),
      puts_(RequestTemplate::ForPut(ShapeOf(options))),
      values_(ValuesOf(options, ~options.seed)),
      key_of_slot_(options.outstanding) {}

bool FillWorkload::Next(std::size_t slot, LoadCall* call) {
  if (!again_.empty()) {
    key_of_slot_[slot] = again_.back();
    again_.pop_back();
  } else if (next_ < key_space_) {
    key_of_slot_[slot] = next_++;
  } else {
    return false;
  }
  call->method = &kPutMethod;
  call->connection = slot % connections_;
  SetWrite(puts_, key_of_slot_[slot], values_, call);
  return true;
}

void FillWorkload::Done(std::size_t slot, const LoadOutcome& outcome) {
  if (!outcome.status.ok()) again_.push_back(key_of_slot_[slot]);
}

BenchWorkload::BenchWorkload(const BenchOptions& options, Measurement& measurement)
    : options_(options),
      measurement_(measurement),
      puts_(RequestTemplate::ForPut(ShapeOf(options))),
      ranges_(
          RequestTemplate::ForRange(ShapeOf(options), options.serializable, options.range_keys)),
      txns_(RequestTemplate::ForCompareAndPut(ShapeOf(options))),
      values_(ValuesOf(options, options.seed)),
      sign_in_(SignInRequest(options.user)),
      order_(options),
      request_ids_(fmt::format("{:016x}-", RandomNumber())) {}

KeyOrder::KeyOrder(const BenchOptions& options)
    : key_space_(options.key_space),
      sequential_(options.sequential),
      random_(options.seed * 2 + 1) {}

// Marsaglia's xorshift64: cheap, and the same keys for the same seed.
std::uint64_t KeyOrder::NextRandom() {
  random_ ^= random_ << 13;
  random_ ^= random_ >> 7;
  random_ ^= random_ << 17;
  return random_;
}

std::uint64_t KeyOrder::NextKey(std::uint64_t keys) {
  const std::uint64_t places = key_space_ - keys + 1;
  if (sequential_) return sequence_++ % places;
  return (NextRandom() >> 8) % places;
}

std::string BenchWorkload::NextRequestId() {
  return options_.request_ids ? request_ids_ + std::to_string(++request_id_) : std::string();
}

bool BenchWorkload::Next(std::size_t slot, LoadCall* call) {
  if (measurement_.over()) return false;
  if (options_.operation == BenchOperation::kSignIn) {
    call->connection = slot % options_.connections;
    call->method = &kSignInMethod;
    call->request = sign_in_;
    return true;
  }
  const bool read = options_.operation == BenchOperation::kRange ||
                    (options_.operation == BenchOperation::kMixed &&
                     order_.NextRandom() % 100 < options_.read_percent);
  const std::uint64_t key = order_.NextKey(read ? options_.range_keys : 1);
  call->connection = slot % options_.connections;
  call->request_id = read ? std::string() : NextRequestId();
  call->discard_response = true;
  if (read) {
    call->method = &kRangeMethod;
    call->request = ranges_.Serialize(key);
    call->request_tail = {};
  } else if (options_.operation == BenchOperation::kTxn) {
    call->method = &kTxnMethod;
    SetWrite(txns_, key, values_, call);
  } else {
    call->method = &kPutMethod;
    SetWrite(puts_, key, values_, call);
  }
  return true;
}

void BenchWorkload::Done(std::size_t, const LoadOutcome& outcome) { Record(outcome, measurement_); }

void Record(const LoadOutcome& outcome, Measurement& measurement) {
  if (outcome.status.ok()) {
    measurement.Succeeded(outcome.began, outcome.ended);
  } else {
    measurement.Failed(MessageOf(outcome.status), outcome.ended);
  }
}

}  // namespace conclave::client
