#include "server/stages/delete_size.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string>

#include "base/text.h"
#include "kvstore/engine/cached_only.h"
#include "kvstore/errors.h"
#include "kvstore/mvcc/keys.h"

namespace conclave::server {
namespace {

// A deleted key has three rows, which the batch, the write buffer and LevelDB's memtable all hold
// during the flush. The test large_delete checks these figures against the member's peak memory.
constexpr uint64_t kMemoryPerKey = 300;
constexpr uint64_t kMemoryPerKeyByte = 11;
// A revoke also deletes the row that attaches each key.
constexpr int64_t kMemoryPerLeasedKey = 500;
constexpr int64_t kMemoryPerLeasedKeyByte = 14;
constexpr uint64_t kSamplesPerStore = 256;
constexpr uint64_t kMiB = 1 << 20;

// Samples the first keys of the store's buckets (key_totals.h), which are in memory. Returns 0 for
// a span within one bucket.
uint64_t MeanKeyBytes(const kv::Store& store, const kv::KeySpan& span) {
  const auto step = static_cast<int64_t>(1 + store.KeptBytes() / kSamplesPerStore);
  uint64_t samples = 0;
  uint64_t bytes = 0;
  for (std::optional<std::string> key = store.KeyPast(span.begin, 0); key && !span.IsPast(*key);
       key = store.KeyPast(*key, step)) {
    ++samples;
    bytes += key->size();
  }
  return samples == 0 ? 0 : bytes / samples;
}

}  // namespace

DeleteSize EstimateDelete(const kv::Store& store, const etcdserverpb::DeleteRangeRequest& request) {
  if (request.range_end().empty()) return {};
  etcdserverpb::RangeRequest range;
  range.set_key(request.key());
  range.set_range_end(request.range_end());
  range.set_count_only(true);
  etcdserverpb::RangeResponse response;
  // A cache miss omits only some keys of the first and the last bucket.
  const kv::CachedOnly cached_only;
  if (!store.Range(range, &response).ok()) return {};
  const uint64_t key_bytes =
      MeanKeyBytes(store, kv::KeySpan::Of(request.key(), request.range_end()));
  const auto keys = static_cast<uint64_t>(response.count());
  return {response.count(), keys * (kMemoryPerKey + kMemoryPerKeyByte * key_bytes)};
}

DeleteSize EstimateDelete(const kv::Store& store, const etcdserverpb::TxnRequest& request) {
  DeleteSize most;
  for (const auto* branch : {&request.success(), &request.failure()}) {
    DeleteSize sum;
    for (const etcdserverpb::RequestOp& op : *branch) {
      DeleteSize size;
      if (op.has_request_delete_range()) size = EstimateDelete(store, op.request_delete_range());
      if (op.has_request_txn()) size = EstimateDelete(store, op.request_txn());
      sum.keys += size.keys;
      sum.memory_bytes += size.memory_bytes;
    }
    most.keys = std::max(most.keys, sum.keys);
    most.memory_bytes = std::max(most.memory_bytes, sum.memory_bytes);
  }
  return most;
}

uint64_t RevokeMemory(const kv::LeaseSize& size) {
  return static_cast<uint64_t>(std::max<int64_t>(
      kMemoryPerLeasedKey * size.keys + kMemoryPerLeasedKeyByte * size.key_bytes, 0));
}

uint64_t DeleteMemoryMax(const kv::Store& store) {
  return kMemoryPerKey * static_cast<uint64_t>(store.Stats().keys) +
         kMemoryPerKeyByte * store.KeptBytes();
}

absl::Status CheckDeleteMemory(const DeleteSize& size, uint64_t bytes_max) {
  if (size.memory_bytes <= bytes_max) return absl::OkStatus();
  const uint64_t bytes_per_key = 1 + size.memory_bytes / static_cast<uint64_t>(size.keys);
  return absl::InvalidArgumentError(fmt::format(
      "{}: deleting {} keys at once takes about {} MiB, more than half of this member's memory; "
      "delete at most {} keys in each request",
      MessageOf(kv::ErrRequestTooLarge()), size.keys, size.memory_bytes / kMiB,
      bytes_max / bytes_per_key));
}

}  // namespace conclave::server
