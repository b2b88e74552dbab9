#include "raft/library/user_machine.h"

#include <fmt/format.h>

#include <chrono>
#include <future>
#include <iterator>

#include "base/check.h"
#include "base/text.h"
#include "raft/library/envelope.h"

namespace conclave::raft::library {

namespace {

// With a slow Apply, a result must not wait for the rest of a large batch.
constexpr Duration kReportAfter = Milliseconds(2);

template <typename T>
T ParsedOrDie(absl::StatusOr<T> parsed, const Entry& entry) {
  if (parsed.ok()) return *std::move(parsed);
  Fatal(fmt::format("cannot parse Raft log entry {}: {}; use the other members' library version",
                    entry.index.value(), MessageOf(parsed.status())));
}

}  // namespace

UserMachine::UserMachine(NodeId member, const Threads& threads, raft::StateMachine* user,
                         SnapshotStore* store, SnapshotFile::Shared snapshot)
    : member_(member),
      threads_(threads),
      user_(user),
      store_(store),
      snapshot_(std::move(snapshot)),
      table_(snapshot_->header().table),
      applied_(snapshot_->header()),
      applied_index_(snapshot_->index().value()) {}

absl::Status UserMachine::Check(std::string_view command) const {
  return DecodeEnvelope(command).status();
}

bool UserMachine::IsControl(std::string_view command) const {
  const absl::StatusOr<Envelope> envelope = DecodeEnvelope(command);
  return envelope.ok() && envelope->kind != Envelope::Kind::kUser;
}

void UserMachine::Apply(std::vector<Entry> entries) {
  threads_.apply->Post([this, entries = std::move(entries)] {
    using Clock = std::chrono::steady_clock;
    for (auto entry = entries.begin(); entry != entries.end();) {
      Batch batch;
      const Clock::time_point report_at = Clock::now() + kReportAfter;
      do {
        ApplyEntry(*entry, batch);
      } while (++entry != entries.end() && Clock::now() < report_at);
      batch.last = *std::prev(entry);
      applied_index_ = batch.last.index.value();
      threads_.main->Post(
          [this, batch = std::move(batch)]() mutable { OnApplied(std::move(batch)); });
    }
  });
}

void UserMachine::ApplyEntry(const Entry& entry, Batch& batch) {
  CHECK(entry.index == applied_.position.index.Next());
  applied_.position.index = entry.index;
  applied_.position.term = entry.term;
  batch.bytes += EntryBytes(entry);
  if (entry.kind == EntryKind::kNoop) return;
  std::string_view payload = entry.payload.view();
  if (entry.kind == EntryKind::kConfiguration) {
    const ConfigurationEntry change = ParsedOrDie(DecodeConfigurationEntry(payload), entry);
    applied_.position.configuration = EncodeConfiguration(change.configuration);
    payload = change.context;
    if (payload.empty()) return;
  }
  const Envelope command = ParsedOrDie(DecodeEnvelope(payload), entry);
  std::string result;
  if (command.kind == Envelope::Kind::kUser) {
    result = user_->Apply(entry.index.value(), command.body);
  } else {
    applied_.table.Apply(command);
    batch.table = applied_.table;
  }
  if (command.proposer == member_)
    batch.results.emplace_back(command.request_id, std::move(result));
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
}

server::StateMachine::Work UserMachine::Flush() {
  std::packaged_task<absl::Status()> save([this] { return store_->Save(applied_, user_); });
  std::future<absl::Status> saved = save.get_future();
  threads_.apply->Post(std::move(save));
  return [this, saved = std::move(saved)]() mutable {
    const absl::Status status = saved.get();
    const absl::StatusOr<SnapshotFile::Shared> current = status.ok() ? store_->Commit() : status;
    threads_.main->Post([this, current] {
      if (!current.ok()) return observer_->OnSnapshotFailed(current.status());
      SetSnapshot(*current);
    });
    return current.status();
  };
}

std::unique_ptr<server::OutgoingSnapshot> UserMachine::ReadSnapshot() {
  return SnapshotStore::Send(snapshot_);
}

std::unique_ptr<server::IncomingSnapshot> UserMachine::ReceiveSnapshot() {
  return store_->Receive(std::bind_front(&UserMachine::Activate, this));
}

// The replica treats the snapshot as applied at once. That is safe, because later entries and
// queries wait behind the restore on the apply executor.
void UserMachine::Activate(const SnapshotFile::Shared& snapshot) {
  threads_.apply->Post([this, snapshot] {
    if (const absl::Status status = snapshot->Restore(*user_); !status.ok())
      Fatal(MessageOf(status));
    applied_ = snapshot->header();
    applied_index_ = snapshot->index().value();
  });
  installed_ = snapshot->index();
  SetSnapshot(snapshot);
  table_ = snapshot->header().table;
  observer_->OnTableChanged();
}

void UserMachine::SetSnapshot(const SnapshotFile::Shared& snapshot) {
  // Closing a large file that has no name any more may block.
  threads_.background->Post([old = std::exchange(snapshot_, snapshot)] {});
}

}  // namespace conclave::raft::library
