#include "raft/library/user_machine.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <iterator>

#include "base/check.h"
#include "base/seeded_bug.h"
#include "base/text.h"
#include "raft/library/envelope.h"

namespace conclave::raft::library {

namespace {

// Results, queries and callbacks wait this long for a batch, and for one more command.
constexpr Duration kReportAfter = Milliseconds(2);

template <typename T>
T ParsedOrDie(absl::StatusOr<T> parsed, const Entry& entry) {
  if (parsed.ok()) return *std::move(parsed);
  Fatal(fmt::format("cannot parse Raft log entry {}: {}; use the other members' library version",
                    entry.index.value(), MessageOf(parsed.status())));
}

}  // namespace

std::optional<Envelope> ApplyTo(raft::StateMachine& user, SnapshotHeader& applied,
                                const Entry& entry, std::string& result) {
  CHECK(entry.index == applied.position.index.Next());
  applied.position.index = entry.index;
  applied.position.term = entry.term;
  if (entry.kind == EntryKind::kNoop) return std::nullopt;
  std::string_view payload = entry.payload.view();
  if (entry.kind == EntryKind::kConfiguration) {
    const ConfigurationEntry change = ParsedOrDie(DecodeConfigurationEntry(payload), entry);
    applied.position.configuration = EncodeConfiguration(change.configuration);
    payload = change.context;
    if (payload.empty()) return std::nullopt;
  }
  const Envelope command = ParsedOrDie(DecodeEnvelope(payload), entry);
  if (command.kind == Envelope::Kind::kUser) {
    result = user.Apply(entry.index.value(), command.body);
  } else {
    applied.table.Apply(command);
  }
  return command;
}

UserMachine::UserMachine(const Host& host, raft::StateMachine* user, Storage* storage,
                         Observer* observer)
    : host_(host),
      user_(user),
      storage_(storage),
      observer_(observer),
      snapshot_(std::move(storage->snapshot)),
      table_(snapshot_->header().table),
      reported_(snapshot_->index()),
      current_from_(storage->recovered.commit),
      applied_(snapshot_->header()),
      applied_index_(snapshot_->index().value()) {}

absl::Status UserMachine::Check(std::string_view command) const {
  return DecodeEnvelope(command).status();
}

bool UserMachine::IsControl(std::string_view command) const {
  const absl::StatusOr<Envelope> envelope = DecodeEnvelope(command);
  return envelope.ok() && envelope->kind != Envelope::Kind::kUser;
}

size_t UserMachine::queued() const {
  const std::lock_guard lock(mutex_);
  return queue_.size();
}

void UserMachine::WhenCurrent(Task task) {
  if (IsCurrent()) return task();
  waiting_.emplace(current_from_, std::move(task));
}

void UserMachine::Cancel() {
  waiting_.clear();
  const std::lock_guard lock(mutex_);
  to_restore_ = nullptr;
  queue_.clear();
}

void UserMachine::Apply(std::vector<Entry> entries) {
  const std::lock_guard lock(mutex_);
  std::ranges::move(entries, std::back_inserter(queue_));
  Schedule();
}

void UserMachine::Schedule() {
  if (scheduled_ || (to_restore_ == nullptr && queue_.empty())) return;
  scheduled_ = true;
  host_.apply->Post([this] { RunQueue(); });
}

void UserMachine::RunQueue() {
  std::unique_lock lock(mutex_);
  SnapshotFile::Shared snapshot = std::move(to_restore_);
  lock.unlock();
  if (snapshot != nullptr) Restore(*std::exchange(snapshot, nullptr));
  ApplyBatch();
  lock.lock();
  scheduled_ = false;
  Schedule();
}

void UserMachine::Restore(SnapshotFile& snapshot) {
  if (const absl::Status status = snapshot.Restore(*user_); !status.ok()) Fatal(MessageOf(status));
  applied_ = snapshot.header();
  applied_index_ = snapshot.index().value();
  host_.main->Post([this, index = snapshot.index()] {
    observer_->OnRestored(index);
    OnReached(index);
  });
}

void UserMachine::ApplyBatch() {
  Batch batch;
  if (!TakeEntry(batch.last)) return;
  const Instant report_at = host_.clock->Now() + kReportAfter;
  do {
    ApplyEntry(batch.last, batch);
  } while (host_.clock->Now() < report_at && TakeEntry(batch.last));
  storage_->MarkApplied(batch.last);
  applied_index_ = batch.last.index.value();
  host_.main->Post([this, batch = std::move(batch)]() mutable { OnApplied(std::move(batch)); });
}

bool UserMachine::TakeEntry(Entry& entry) {
  const std::lock_guard lock(mutex_);
  if (to_restore_ != nullptr || queue_.empty()) return false;
  entry = std::move(queue_.front());
  queue_.pop_front();
  return true;
}

void UserMachine::ApplyEntry(const Entry& entry, Batch& batch) {
  batch.bytes += EntryBytes(entry);
  std::string result;
  const std::optional<Envelope> command = ApplyTo(*user_, applied_, entry, result);
  if (!command) return;
  if (command->kind != Envelope::Kind::kUser) batch.table = applied_.table;
  if (command->proposer.value() == host_.options->id)
    batch.results.emplace_back(command->request_id, std::move(result));
}

void UserMachine::OnApplied(Batch batch) {
  // A snapshot may have been installed while the batch was applied. Its results are still right.
  const bool overtaken = batch.last.index <= installed_;
  if (batch.table && !overtaken) {
    table_ = *std::move(batch.table);
    observer_->OnTableChanged();
  }
  for (auto& [request_id, result] : batch.results)
    observer_->OnResult(request_id, std::move(result));
  if (!overtaken) observer_->OnApplied(batch.last, batch.bytes);
  OnReached(batch.last.index);
}

void UserMachine::OnReached(LogIndex index) {
  reported_ = index;
  while (!waiting_.empty() && waiting_.begin()->first <= index) {
    waiting_.extract(waiting_.begin()).mapped()();
  }
}

std::unique_ptr<server::OutgoingSnapshot> UserMachine::ReadSnapshot() {
  return SnapshotStore::Send(snapshot_, [this, sent = snapshot_] {
    host_.main->Post([this, sent] {
      if (sent == snapshot_ && !SEEDED_BUG(kCorruptSnapshotResent)) observer_->OnSnapshotCorrupt();
    });
  });
}

std::unique_ptr<server::IncomingSnapshot> UserMachine::ReceiveSnapshot() {
  return storage_->snapshots->Receive(std::bind_front(&UserMachine::Activate, this));
}

// The replica treats the snapshot as applied at once, so that this member votes and replicates
// during a long Restore. All that depends on the user's state waits for IsCurrent.
void UserMachine::Activate(const SnapshotFile::Shared& snapshot) {
  {
    const std::lock_guard lock(mutex_);
    if (!SEEDED_BUG(kSupersededEntriesKept)) queue_.clear();
    to_restore_ = snapshot;
    Schedule();
  }
  current_from_ = installed_ = snapshot->index();
  SetSnapshot(snapshot);
  table_ = snapshot->header().table;
  observer_->OnTableChanged();
}

void UserMachine::SetSnapshot(const SnapshotFile::Shared& snapshot) {
  // Closing a large file that has no name any more may block.
  host_.background->Post([old = std::exchange(snapshot_, snapshot)] {});
}

}  // namespace conclave::raft::library
