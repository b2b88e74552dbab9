#include "kvstore/mvcc/write_txn.h"

#include <optional>
#include <utility>
#include <vector>

#include "base/probe.h"
#include "base/seeded_bug.h"
#include "kvstore/errors.h"
#include "kvstore/mvcc/key_change.h"

namespace conclave::kv {
namespace {

using etcdserverpb::DeleteRangeRequest;
using etcdserverpb::DeleteRangeResponse;
using etcdserverpb::PutRequest;
using etcdserverpb::PutResponse;

absl::Status CheckLease(const Lessor& lessor, const PutRequest& request) {
  if (request.lease() == 0 || lessor.Exists(request.lease())) return absl::OkStatus();
  SIM_REACHED("kv.put.lease_gone");
  return ErrLeaseNotFound();
}

// What is kept must be there.
absl::Status CheckKept(const KeySpace& keys, const PutRequest& request) {
  const bool keeps = request.ignore_value() || request.ignore_lease();
  return keeps && !keys.latest.Get(request.key(), Values::kMayOmit) ? ErrKeyNotFound()
                                                                    : absl::OkStatus();
}

}  // namespace

absl::Status CheckPut(const KeySpace& keys, const Lessor& lessor, const PutRequest& request) {
  absl::Status status = CheckLease(lessor, request);
  return status.ok() ? CheckKept(keys, request) : status;
}

absl::Status CheckPutInTxn(const KeySpace& keys, const Lessor& lessor, const PutRequest& request) {
  absl::Status status = CheckKept(keys, request);
  return status.ok() ? CheckLease(lessor, request) : status;
}

WriteTxn::WriteTxn(KeySpace* keys, Lessor* lessor)
    : keys_(keys), lessor_(lessor), operations_before_(keys->counts.operations()) {
  events_.revision = keys->revision + 1;
}

void WriteTxn::Put(const PutRequest& request, std::optional<std::string_view> stored,
                   PutResponse* response) {
  ++keys_->counts.puts;
  const std::string_view key = request.key();
  const RecordView previous = stored ? ReadRecord(*stored, key) : RecordView();
  const ReplacedRecord replaced = stored ? ReplacedRecord(key, previous) : ReplacedRecord();
  if (stored) AddReplaced(previous);
  if (response != nullptr) {
    response->mutable_header()->set_revision(events_.revision);
    if (request.prev_kv() && stored) FillKeyValue(key, previous, *response->mutable_prev_kv());
  }

  EventView event;
  event.key = key;
  event.previous = previous.mod;
  event.previous_value_bytes = previous.value_bytes();
  event.record.mod = NextRevision();
  event.record.create_revision = stored ? previous.create_revision : event.record.mod.main;
  event.record.version = previous.version + 1;
  event.record.lease = request.ignore_lease() ? previous.lease : request.lease();
  // The batch, where it may lie, is about to grow.
  const std::string kept_value(request.ignore_value() ? previous.value : std::string_view());
  event.record.value = request.ignore_value() ? kept_value : request.value();

  WriteChange(event, replaced, *keys_);
  AddEvent(event);
  if (replaced.lease != event.record.lease) {
    WriteBatch& batch = keys_->drain.batch();
    if (replaced.lease != 0) {
      SIM_REACHED("lease.key_moved");
      lessor_->Detach(replaced.lease, key, batch);
    }
    if (event.record.lease != 0) lessor_->Attach(event.record.lease, key, batch);
  }
}

void WriteTxn::DeleteRange(const DeleteRangeRequest& request, ReadAllowance& allowance,
                           DeleteRangeResponse* response) {
  ++keys_->counts.deletes;
  const bool answers_previous = response != nullptr && request.prev_kv();
  std::vector<Doomed> found;  // first, because a scan must not see its own deletes
  keys_->latest.Scan(KeySpan::Of(request.key(), request.range_end()),
                     answers_previous ? Values::kRead : Values::kMayOmit,
                     [&](std::string_view key, const RecordView& record) {
                       found.push_back({std::string(key), {key, record}});
                       AddReplaced(record);
                       const auto bytes = static_cast<int64_t>(key.size() + record.value.size());
                       if (answers_previous && allowance.Take(1, bytes)) {
                         FillKeyValue(key, record, *response->add_prev_kvs());
                       }
                       return true;
                     });
  for (const Doomed& doomed : found) Delete(doomed);
  if (response != nullptr) {
    response->set_deleted(static_cast<int64_t>(found.size()));
    response->mutable_header()->set_revision(revision());
  }
}

bool WriteTxn::DeleteKey(std::string_view key, std::optional<int64_t> lease) {
  ++keys_->counts.deletes;
  const std::optional<std::string_view> stored = keys_->latest.Get(key, Values::kMayOmit);
  if (!stored) return false;
  const RecordView record = ReadRecord(*stored, key);
  if (lease && record.lease != *lease) return false;
  AddReplaced(record);
  Delete({std::string(key), {key, record}});
  return true;
}

void WriteTxn::Delete(const Doomed& doomed) {
  EventView event;
  event.is_delete = true;
  event.key = doomed.key;
  event.previous = doomed.record.mod;
  event.previous_value_bytes = doomed.record.value_bytes;
  event.record.mod = NextRevision();
  WriteChange(event, doomed.record, *keys_);
  AddEvent(event);
  const int64_t lease = doomed.record.lease;
  if (lease != 0) lessor_->Detach(lease, doomed.key, keys_->drain.batch());
}

// What is written does not depend on a value that it replaces: of one that has gone bad, this is
// the only trace.
void WriteTxn::AddReplaced(const RecordView& record) {
  constexpr uint64_t kOdd = 0x9e3779b97f4a7c15;  // so that their order counts
  keys_->replaced_sum = keys_->replaced_sum * kOdd + record.ValueHash();
}

void WriteTxn::AddEvent(const EventView& event) {
  ++changes_;
  if (keys_->drain.wants_events()) events_.events.push_back(event.Copy());
}

void WriteTxn::Finish() {
  if (keys_->counts.operations() > operations_before_ + 1) ++keys_->counts.txns;
  if (changes_ == 0) return;
  keys_->revision = events_.revision;
  if (!events_.events.empty()) keys_->drain.AddEvents(std::move(events_));
}

}  // namespace conclave::kv
