#include "server/api/locks/blocking_keys.h"

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kvstore/lease/attachment.h"
#include "kvstore/lease/lessor.h"
#include "kvstore/mvcc/latest.h"
#include "kvstore/mvcc/usage.h"
#include "kvstore/tree/layout.h"
#include "kvstore/tree/tree.h"
#include "server/diagnosis/election_check.h"

namespace conclave::server {
namespace {

using Coverage = diagnosis::Elections::Coverage;

// A result is reused for this multiple of the time that its scan took, up to a limit.
constexpr int kReuseFactor = 10;
constexpr Duration kReuseMax = Seconds(10);

int64_t CostOfRow(size_t bytes) { return 1 + static_cast<int64_t>(bytes / 256); }

class ElectionScan {
 public:
  ElectionScan(const kv::EngineReader& engine, bool has_tree, const ElectionScanLimits& limits)
      : engine_(engine),
        latest_(&engine, &no_drain_, nullptr),
        has_tree_(has_tree),
        left_(limits) {}

  diagnosis::Elections Run() && {
    FindNames();
    for (const auto& [name, candidate] : candidates_) CheckQueue(name, candidate);
    result_.count = std::ssize(candidates_);
    return std::move(result_);
  }

 private:
  // Leases with many keys, such as those of Kubernetes' events, come last so that they cannot use
  // up the limit before the sessions are read.
  void FindNames() {
    std::vector<int64_t> large_leases;
    const std::string begin(1, kv::kAttachmentPrefix);
    const std::unique_ptr<kv::Iterator> it = engine_.NewIterator();
    it->SetBounds(begin, std::string(1, kv::kAttachmentPrefix + 1));
    int64_t keys_of_lease = 0;
    std::optional<int64_t> lease;
    for (it->Seek(begin); it->Valid() && it->key().starts_with(begin);) {
      const kv::Attachment attachment = kv::ReadAttachment(it->key());
      if (std::exchange(lease, attachment.lease) != attachment.lease) keys_of_lease = 0;
      if (++keys_of_lease > left_.first_keys_per_lease) {
        large_leases.push_back(attachment.lease);
        it->Seek(kv::AttachmentsEnd(attachment.lease));
      } else if (NoteLeasedKey(attachment.key, attachment.lease)) {
        it->Next();
      } else {
        return;
      }
    }
    for (const int64_t id : large_leases) {
      const auto note = [&](std::string_view key) { return NoteLeasedKey(key, id); };
      if (!kv::Lessor::EachKeyOf(engine_, id, "", note)) return;
    }
  }

  // Returns false if it has reached a limit.
  bool NoteLeasedKey(std::string_view key, int64_t lease) {
    if (!Spend(left_.leased_keys, CostOfRow(key.size()))) return false;
    std::string_view name = diagnosis::QueueNameOf(key, lease);
    const bool is_in_tree = key >= kv::tree::kTreeKeys.begin && key < kv::tree::kTreeKeys.end;
    if (name.empty() || (has_tree_ && is_in_tree) || candidates_.contains(name)) return true;
    const std::string_view rw_name = diagnosis::RwMutexNameOf(name);
    if (candidates_.contains(rw_name)) return true;
    const std::optional<std::string_view> row = latest_.Get(key, kv::Values::kMayOmit);
    if (!row) return true;
    const kv::RecordView record = kv::ReadRecord(*row, key);
    // An ordinary lock may also have a name that ends in /read or /write.
    if (!rw_name.empty() && record.value == diagnosis::kRwMutexValue) name = rw_name;
    if (!Spend(left_.names, 1)) return false;
    candidates_.emplace(name,
                        diagnosis::QueueEntry{std::string(key), lease, record.create_revision});
    return true;
  }

  void CheckQueue(const std::string& name, const diagnosis::QueueEntry& candidate) {
    if (!Spend(left_.queue_keys, 1)) return;
    const std::string prefix = name + "/";
    std::vector<diagnosis::QueueEntry> entries;
    int64_t keys_left = left_.keys_per_queue;
    bool is_complete = true;
    latest_.Scan(kv::PrefixRange(prefix).span(), kv::Values::kMayOmit,
                 [&](std::string_view key, const kv::RecordView& record) {
                   const int64_t cost = CostOfRow(key.size() + record.value.size());
                   is_complete = Spend(left_.queue_keys, cost) && Spend(keys_left, cost);
                   entries.push_back({std::string(key), record.lease, record.create_revision});
                   return is_complete;
                 });
    if (!is_complete) entries.push_back(candidate);
    if (auto blocked = diagnosis::FindBlockingKey(name, entries, is_complete)) {
      result_.blocked.push_back(*std::move(blocked));
    }
  }

  // Returns false, and marks the result as partial, if `budget` was less than `cost`.
  bool Spend(int64_t& budget, int64_t cost) {
    budget -= cost;
    if (budget < 0) result_.coverage = Coverage::kPartial;
    return budget >= 0;
  }

  const kv::EngineReader& engine_;
  const kv::Drain no_drain_{};
  const kv::Latest latest_;
  const bool has_tree_;
  ElectionScanLimits left_;
  std::map<std::string, diagnosis::QueueEntry, std::less<>> candidates_;  // one for each name
  diagnosis::Elections result_;
};

diagnosis::Elections ElectionsForCaller(const ApiContext& context, Call& call,
                                        diagnosis::Elections elections) {
  for (diagnosis::BlockedQueue& queue : elections.blocked) {
    const std::string prefix = queue.name + "/";
    const kv::PrefixRange range(prefix);
    const kv::RequestKeys keys{.uses = {{.span = range.span(), .use = kv::KeyUse::kGet}},
                               .parents = {0}};
    queue.is_readable = call.open() && JudgeKeys(context, call, keys).ok();
  }
  return elections;
}

}  // namespace

diagnosis::Elections ScanElections(const kv::EngineReader& engine, bool has_tree,
                                   const ElectionScanLimits& limits) {
  return ElectionScan(engine, has_tree, limits).Run();
}

void BlockingKeyFinder::Find(const ApiContext& context, const CallRef& call, Duration timeout,
                             Done done) {
  Node& node = *context.node;
  if (node.store().lessor().size() == 0) return done({});
  if (node.fenced()) return done({.coverage = Coverage::kFailed});
  const Instant now = node.lane()->Now();
  if (now < reuse_until_) return done(ElectionsForCaller(context, *call, latest_));
  const uint64_t id = next_waiter_++;
  waiters_[id] = [context, call, done = std::move(done)](const diagnosis::Elections& elections) {
    done(ElectionsForCaller(context, *call, elections));
  };
  node.lane()->RunAt(now + timeout, [weak = weak_from_this(), id] {
    const auto self = weak.lock();
    if (self == nullptr) return;
    if (const auto waiter = self->waiters_.extract(id)) {
      waiter.mapped()({.coverage = Coverage::kFailed});
    }
  });
  if (!is_scanning_) StartScan(node);
}

void BlockingKeyFinder::StartScan(Node& node) {
  is_scanning_ = true;
  const auto read = std::make_shared<diagnosis::Elections>();
  node.long_reads().Run(
      [engine = node.store().ViewAll().engine, has_tree = node.store().tree().enabled(), read] {
        *read = ScanElections(*engine, has_tree);
      },
      [weak = weak_from_this(), lane = node.lane(), begun = node.lane()->Now(),
       read](const absl::Status& status) {
        const auto self = weak.lock();
        if (self == nullptr) return;
        self->is_scanning_ = false;
        self->latest_ =
            status.ok() ? std::move(*read) : diagnosis::Elections{.coverage = Coverage::kFailed};
        const Instant now = lane->Now();
        self->reuse_until_ = now + std::min(kReuseFactor * (now - begun), kReuseMax);
        for (const auto& [id, waiter] : std::exchange(self->waiters_, {})) waiter(self->latest_);
      });
}

}  // namespace conclave::server
