#include "jepsen-style-tests/tools/bench/verify_workload.h"

#include <algorithm>
#include <string>

#include "jepsen-style-tests/tools/bench/bench_workload.h"
#include "kvstore/proto/rpc.pb.h"

namespace conclave::client {

VerifyWorkload::VerifyWorkload(const BenchOptions& options, Measurement& measurement)
    : options_(options),
      shape_(ShapeOf(options)),
      measurement_(measurement),
      first_key_of_slot_(options.outstanding) {
  if (options.random_values) values_.emplace(options.value_size, options.seed);
  measurement_.Advance(std::chrono::steady_clock::now());  // so that the first response counts too
}

std::uint64_t VerifyWorkload::KeysFrom(std::uint64_t first) const {
  return std::min(options_.range_keys, options_.key_space - first);
}

bool VerifyWorkload::Next(std::size_t slot, LoadCall* call) {
  static const std::string method = "/etcdserverpb.KV/Range";
  if (!status_.ok() || next_ == options_.key_space) return false;
  first_key_of_slot_[slot] = next_;
  etcdserverpb::RangeRequest request;
  request.set_key(shape_.KeyOf(next_));
  next_ += KeysFrom(next_);
  request.set_range_end(shape_.KeyOf(next_ - 1) + '\0');
  request.set_serializable(options_.serializable);
  call->method = &method;
  call->connection = slot % options_.connections;
  call->request = request.SerializeAsString();
  return true;
}

void VerifyWorkload::Done(std::size_t slot, const LoadOutcome& outcome) {
  const std::uint64_t first = first_key_of_slot_[slot];
  status_.Update(outcome.status.ok() ? Check(first, outcome.response) : outcome.status);
  if (status_.ok()) measurement_.Succeeded(outcome.began, outcome.ended, KeysFrom(first));
}

absl::Status VerifyWorkload::Check(std::uint64_t first, std::string_view response) const {
  etcdserverpb::RangeResponse range;
  if (!range.ParseFromArray(response.data(), static_cast<int>(response.size()))) {
    return absl::DataLossError("cannot parse the range that starts at " + shape_.KeyOf(first));
  }
  auto pair = range.kvs().begin();
  for (std::uint64_t number = first; number < first + KeysFrom(first); ++number, ++pair) {
    const std::string key = shape_.KeyOf(number);
    // Skip the keys of other clients and of runs with another key size.
    while (pair != range.kvs().end() && pair->key() < key) ++pair;
    if (pair == range.kvs().end() || pair->key() != key) {
      return absl::DataLossError("key " + key + " is missing");
    }
    const bool matches =
        values_ ? values_->Matches(number, pair->value()) : pair->value() == shape_.ValueOf(number);
    if (!matches) return absl::DataLossError("key " + key + " has a wrong value");
  }
  return absl::OkStatus();
}

}  // namespace conclave::client
