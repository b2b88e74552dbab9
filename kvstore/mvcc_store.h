// The Store on the versioned keys of kvstore/mvcc: takes commands apart, hands each to the part it
// concerns, and ends every drain with one engine batch that also says how far the log has been
// applied. Made by Store::Open; apply lane.
#pragma once

#include <atomic>
#include <memory>
#include <string>
#include <vector>

#include "kvstore/alarms.h"
#include "kvstore/command.h"
#include "kvstore/engine/cached_only.h"
#include "kvstore/large_command.h"
#include "kvstore/members.h"
#include "kvstore/mvcc/hash.h"
#include "kvstore/mvcc/key_space.h"
#include "kvstore/mvcc/read_allowance.h"
#include "kvstore/mvcc/request_keys.h"
#include "kvstore/mvcc/span_totals.h"
#include "kvstore/result_table.h"
#include "kvstore/store.h"
#include "kvstore/tree/tree.h"

namespace conclave::kv {

// What transactions have read on other lanes. Shared with them, for one may outlive the store.
struct CountsBehind {
  std::atomic<uint64_t> ranges = 0;
  std::atomic<uint64_t> txns = 0;
};

class MvccStore final : public Store {
 public:
  MvccStore(Engine* engine, const StoreOptions& options,
            Lessor::Loading leases = Lessor::Loading::kAll);

  // Reads everything back from the engine, or sets up an empty one. DataLoss if the content is not
  // a store's.
  absl::Status Load(const std::vector<etcdserverpb::Member>& members);

  int64_t revision() const override { return keys_->revision; }
  int64_t compact_revision() const override { return keys_->compact_revision; }
  int64_t RevisionBack(int64_t count) const override;
  std::vector<SharedRevisionEvents> ReadEvents(int64_t from, size_t revisions_max,
                                               size_t bytes_max) const override;
  std::optional<Record> RecordAt(std::string_view key, Revision revision) const override;

  ApplyResult Apply(uint64_t index, uint64_t term, std::string_view command,
                    bool want_response) override;
  std::optional<ApplyResult> ApplyIfCached(uint64_t index, uint64_t term, std::string_view command,
                                           bool want_response) override;
  void Prefetch(std::span<const std::string_view> commands) const override;
  std::vector<ColdRead> ColdReads(std::string_view command) const override;
  std::optional<std::vector<ColdRead>> ColdReads(
      const etcdserverpb::RangeRequest& request) const override;
  std::optional<std::vector<ColdRead>> ColdReads(
      const etcdserverpb::TxnRequest& request) const override;
  void ApplyNothing(uint64_t index, uint64_t term) override;
  ApplyResult ApplyConfiguration(uint64_t index, uint64_t term, std::string_view configuration,
                                 std::string_view context, bool want_response) override;
  void Commit() override;
  bool HasRoom() const override { return engine_->HasRoom(); }
  void AwaitRoom(absl::AnyInvocable<void()> then) override { engine_->AwaitRoom(std::move(then)); }
  uint64_t applied_index() const override { return position_.index; }
  LogPosition position() const override { return position_; }
  uint64_t chain() const override { return chain_; }
  uint64_t installed_index() const override { return installed_index_; }
  absl::Status Adopt(Engine* engine) override;

  absl::Status Range(const etcdserverpb::RangeRequest& request,
                     etcdserverpb::RangeResponse* response) const override;
  absl::StatusOr<bool> RangeIfShort(const etcdserverpb::RangeRequest& request,
                                    std::string* response) const override;
  absl::StatusOr<std::unique_ptr<RangeView>> ViewRange(const etcdserverpb::RangeRequest& request,
                                                       const RangeProgress& progress,
                                                       bool needs_total) const override;
  std::unique_ptr<RangeView> ViewCompactedRange(const etcdserverpb::RangeRequest& request,
                                                const RangeProgress& progress) const override;
  std::optional<std::string> KeyPast(std::string_view key, int64_t bytes) const override;
  uint64_t PairBytes(const KeySpan& span, uint64_t bytes_max) const override;
  absl::StatusOr<RangeWork> PrepareRange(const etcdserverpb::RangeRequest& request) const override;
  absl::StatusOr<bool> ReadTxnIfShort(const etcdserverpb::TxnRequest& request,
                                      etcdserverpb::TxnResponse* response) const override;
  TxnWork PrepareTxn(const etcdserverpb::TxnRequest& request) const override;
  absl::StatusOr<HashWork> PrepareHashKv(int64_t revision) const override;
  LeaseKeysWork PrepareLeaseKeys(int64_t lease) const override;
  HashWork PrepareHash() const override;
  StoreView ViewAll() const override;
  std::vector<etcdserverpb::Member> Members() const override { return members_.List(); }
  bool IsRemoved(uint64_t member) const override { return members_.IsRemoved(member); }
  const Roster& roster() const override { return members_.roster(); }
  absl::Status CheckMemberChange(CommandKind kind, std::string_view request) const override;
  std::vector<etcdserverpb::AlarmMember> Alarms() const override { return alarms_.List(); }
  bool IsAlarmOn(etcdserverpb::AlarmType type) const override { return alarms_.IsOn(type); }
  bool IsQuotaAlarmOn(uint64_t member) const override { return alarms_.IsOnForQuota(member); }
  bool IsDivergenceAlarmOn(uint64_t member) const override {
    return alarms_.IsOnForDivergence(member);
  }
  bool IsCorrupt() const override { return alarms_.IsCorrupt(); }
  uint64_t SizeBytes() const override { return engine_->SizeBytes(); }
  uint64_t KeptBytes() const override { return keys_->kept_bytes; }
  StoreStats Stats() const override;

  Lessor& lessor() override { return lessor_; }
  WatchHub& watches() override { return *watches_; }
  AuthStore& auth() override { return auth_; }
  tree::Tree& tree() override { return tree_; }
  SpanTotals& spans() override { return spans_; }

  bool CompactStep() override;
  int64_t compacted_physically() const override { return keys_->compaction.finished; }

 private:
  // What is there to be summed up, in a view of the engine.
  HashedState StateIn(const EngineReader& view) const;
  // Of an engine that holds a store.
  absl::Status LoadAll();
  absl::Status LoadState();
  void SetUp(const std::vector<etcdserverpb::Member>& members);

  // Begins and ends an entry.
  void BeginEntry(uint64_t index);
  void EndEntry(uint64_t index, uint64_t term, const absl::Status& outcome);
  // Makes the engine hold all commands applied so far, in the middle of a drain or at its end.
  void WriteOut();
  // Adds the totals and the position to the drain's batch.
  void FinishBatch();

  // Large commands (large_command.cc).
  // Defers a command that is large, or whose drain has deleted enough, and then returns true. The
  // command must not have changed anything yet.
  bool DeferDelete(bool large, std::optional<int64_t> revoked_lease = std::nullopt);
  // Returns true if the command may be deferred and deletes many of these keys.
  bool IsLarge(const RequestKeys& keys) const;
  // Returns the work of the deferred command, for another thread.
  ColdRead StartLarge() const;
  // Loads this temporary store, applies the command, and returns its batch.
  WriteBatch RunLarge(LargeCommand& large);
  // Takes over the outcome of that work. Returns nullopt if there is none.
  std::optional<ApplyResult> FinishLarge(uint64_t index, bool want_response);

  // Whether the command that is being applied has to wait, and so may not go on.
  bool IsCold(const CachedOnly& cached_only);
  // Of all single keys, or only if there are no others, and none of the past.
  std::vector<ColdRead> ColdReadsOf(const RequestKeys& keys) const;
  template <typename Request>
  std::optional<std::vector<ColdRead>> ColdReadsIfSingle(const Request& request) const;

  // Whether the command's principal may do it, while users are asked for (judge_command.cc).
  absl::Status Judge(const Command& command);
  absl::Status JudgeKeys(const Principal& principal, const RequestKeys& keys);
  absl::Status JudgeLease(const Principal& principal, int64_t lease);

  ApplyResult ApplyEncoded(uint64_t index, std::string_view command, bool want_response);
  // A command with an identity: carried out unless its id has a result.
  ApplyResult ApplyOnce(uint64_t index, const Command& command, bool want_response);
  // One command each. The response is left empty unless `want_response`.
  ApplyResult ApplyCommand(const Command& command, bool want_response);
  ApplyResult ApplyPut(std::string_view request, bool want_response);
  ApplyResult ApplyDeleteRange(std::string_view request, bool want_response);
  ApplyResult ApplyTransaction(std::string_view request, bool want_response);
  ApplyResult ApplyCompact(std::string_view request);
  ApplyResult ApplyRaiseRevision(std::string_view request);
  ApplyResult ApplyLeaseGrant(std::string_view request);
  ApplyResult ApplyLeaseRevoke(std::string_view request);
  absl::Status RevokeLease(int64_t id);
  ApplyResult ApplyLeaseCheckpoint(std::string_view request);
  ApplyResult ApplyMemberAttributes(std::string_view request);
  ApplyResult ApplyAlarm(std::string_view request, AlarmCause cause);
  ApplyResult ApplyAuth(std::string_view request);
  // Fatal if the bytes are no such message: they were parsed once before they entered the log.
  template <typename Message>
  void Parse(std::string_view bytes, Message& message) const;
  template <typename Message>
  Message Parse(std::string_view bytes) const;
  // Of what the log holds after the position, and is not what was expected.
  [[noreturn]] void EndForEntry(std::string_view expected) const;
  template <typename R>
  ApplyResult MembershipResult(absl::Status status) const;
  ApplyResult ApplyMemberAdd(std::string_view request);
  ApplyResult ApplyMemberRemove(std::string_view request);
  ApplyResult ApplyMemberPromote(std::string_view request);
  ApplyResult ApplyMemberUpdate(std::string_view request);

  // The ZooKeeper tree (apply_tree.cc).
  ApplyResult ApplyTree(std::string_view request);
  absl::Status EnableTree();
  ApplyResult ApplyTreeWrites(const tree::Command& command);
  absl::Status ApplySessionChange(const tree::Command& command);
  std::vector<ColdRead> ColdReadsOfTree(std::string_view request) const;
  // Returns ErrTreeKeysReadOnly if an etcd request writes keys of the tree.
  static absl::Status CheckOutsideTree(const RequestKeys& keys);

  const StoreOptions options_;
  Engine* engine_;
  std::unique_ptr<KeySpace> keys_;  // of engine_
  SpanTotals spans_;
  Lessor lessor_;
  tree::Tree tree_;
  class Members members_;
  class Alarms alarms_;
  AuthStore auth_;
  ResultTable results_;
  LogPosition position_;
  uint64_t chain_ = 0;
  size_t entry_begin_ = 0;  // in the drain's batch, of the entry that is being applied
  uint64_t installed_index_ = 0;
  uint64_t written_index_ = 0;  // the engine's position
  bool compacted_ = false;      // in this drain
  std::unique_ptr<WatchHub> watches_;
  const std::shared_ptr<CountsBehind> counts_behind_ = std::make_shared<CountsBehind>();

  bool may_wait_ = true;  // for the disk, in the command that is being applied
  bool cold_ = false;     // it would have to
  ReadAllowance answer_;  // for its response

  std::shared_ptr<LargeCommand> large_;  // the next entry, if it was deferred for its size
  std::shared_ptr<const LargeCommand> unpublished_;  // the first entry of this drain, if large
  int64_t committed_keys_ = 0;                       // the number of keys before this drain

  // Parsed into again and again, for their buffers.
  etcdserverpb::PutRequest put_;
  etcdserverpb::DeleteRangeRequest delete_range_;
};

template <typename Message>
void MvccStore::Parse(std::string_view bytes, Message& message) const {
  if (!ParseNested(bytes, kNestedMax, message)) EndForEntry(message.GetTypeName());
}

template <typename Message>
Message MvccStore::Parse(std::string_view bytes) const {
  Message message;
  Parse(bytes, message);
  return message;
}

}  // namespace conclave::kv
