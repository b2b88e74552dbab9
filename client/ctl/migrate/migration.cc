#include "client/ctl/migrate/migration.h"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>
#include <thread>
#include <utility>

#include "client/ctl/go_text.h"
#include "client/ctl/key_range.h"
#include "client/ctl/mirror/page_reader.h"
#include "client/ctl/mirror/same_cluster.h"
#include "client/ctl/terminal_text.h"

namespace conclave::ctl {

using std::chrono::milliseconds;

namespace {

// Returns the name of the election or lock in whose queue the pair waits or holds, if there is one.
std::optional<std::string> QueueOf(const wire::KeyValue& pair) {
  std::string_view name = pair.key();
  if (pair.lease() == 0) return std::nullopt;
  const std::string suffix = fmt::format("/{:x}", pair.lease());
  if (!name.ends_with(suffix)) return std::nullopt;
  name.remove_suffix(suffix.size());
  if (name.ends_with("/read") || name.ends_with("/write")) name = name.substr(0, name.rfind('/'));
  return std::string(name);
}

}  // namespace

// What the destination holds already, in the order of keys.
class Migration::PairsThere {
 public:
  PairsThere(PageReader pages, const GuardedDestination& destination)
      : pages_(std::move(pages)), destination_(destination) {}

  // Null: there are no more.
  const wire::KeyValue* Peek() {
    while (Next() != nullptr && destination_.IsLeftOut(Next()->key())) Pop();
    return Next();
  }
  void Pop() { ++place_; }

 private:
  const wire::KeyValue* Next() {
    while (place_ == page_.kvs_size() && more_) {
      auto page = pages_.Read(next_, kNoLimit, 0);
      if (!page.ok()) throw Failure(kError, Tool::TextOf(page.status()));
      page_ = *std::move(page);
      place_ = 0;
      more_ = page_.more();
      if (more_) next_ = KeyAfter(page_, destination_);
    }
    return place_ == page_.kvs_size() ? nullptr : &page_.kvs(place_);
  }

  PageReader pages_;
  const GuardedDestination& destination_;
  std::string next_ = kNoLimit;
  wire::RangeResponse page_;
  int place_ = 0;
  bool more_ = true;
};

Migration::Migration(Client source, Client destination, MigrationPlan plan, Interrupts* interrupts)
    : source_(std::move(source)),
      quick_source_(source_.WithTimeout(std::min(source_.timeout(), milliseconds(2000)))),
      plan_(std::move(plan)),
      interrupts_(interrupts),
      check_([interrupts] { interrupts->Check(); }),
      destination_(std::move(destination), check_),
      leases_(quick_source_, &destination_, plan_.keep_lease_expiry, check_),
      users_(source_, &destination_, plan_.destination_user, check_),
      lead_(destination_.client(), plan_.raise_revision),
      report_(plan_.destination, plan_.until_switched) {}

int Migration::Run() {
  try {
    return CopyAndFollow();
  } catch (const Interrupted&) {
    return EndInterrupted();
  }
}

int Migration::CopyAndFollow() {
  try {
    Begin();
    while (true) {
      try {
        CopyKeys();
        Follow();
        return Finish();
      } catch (const CompareAgain& again) {
        PrintError("Warning: {}; comparing all keys again\n", again.why);
        destination_.Discard();
      }
    }
  } catch (const Switched& switched) {
    return EndSwitched(switched);
  }
}

void Migration::Begin() {
  const auto status = [this](const Client& store, const std::string& name) {
    const auto answer =
        Patience(name, check_)
            .Call<wire::StatusResponse>(store, "Maintenance/Status", wire::StatusRequest());
    if (answer.ok()) return answer->header().cluster_id();
    throw Failure(kError, fmt::format("{}: {}", name, Tool::TextOf(answer.status())));
  };
  const std::uint64_t cluster = status(source_, "the source");
  if (cluster == status(destination_.client(), "the destination") &&
      IsSameCluster(source_, destination_.client(), check_)) {
    throw Failure(kBadArguments, "the source and the destination are the same cluster");
  }
  if (HasTree(source_, "the source", check_)) destination_.LeaveOutTree("the source");
  if (HasTree(destination_.client(), "the destination", check_)) {
    destination_.LeaveOutTree("the destination");
  }
  destination_.Begin(cluster, plan_.source, plan_.replace);
  if (plan_.users) users_.Copy();
}

void Migration::CopyKeys() {
  pages_.clear();
  all_written_ = false;
  next_key_ = kNoLimit;
  keys_ = 0;
  feed_ = nullptr;
  PageReader pages(source_, "the source", check_);
  PairsThere there(PageReader(destination_.client(), "the destination", check_), destination_);
  while (next_key_) {
    auto page = pages.Read(*next_key_, kNoLimit, 0);
    if (!page.ok()) throw Failure(kError, Tool::TextOf(page.status()));
    const std::int64_t revision = page->header().revision();
    if (feed_ == nullptr) {
      feed_ = std::make_unique<ChangeFeed>(quick_source_, revision + 1);
      leases_.Begin();
    }
    newest_ = std::max(newest_, revision);
    lead_.Keep(newest_);
    keys_of_ = keys_ + page->count();
    CopyPage(*std::move(page), there);
    TakeChanges();
    Tick();
  }
  if (!pages_.empty()) CatchUp(pages_.back().revision);
  Flush();
  all_written_ = true;
}

std::string Migration::KeyAfter(const wire::RangeResponse& page,
                                const GuardedDestination& destination) {
  const std::string& last = page.kvs().rbegin()->key();
  return destination.leaves_out_tree() && IsInTreeRange(last) ? kTreeEnd : last + '\0';
}

void Migration::CopyPage(wire::RangeResponse page, PairsThere& there) {
  std::vector<std::int64_t> leases;
  for (const wire::KeyValue& pair : page.kvs()) {
    if (IsTreeMarker(pair.key(), pair.value())) destination_.LeaveOutTree("the source");
    if (!destination_.IsLeftOut(pair.key())) leases.push_back(pair.lease());
  }
  leases_.Copy(std::move(leases));
  const auto delete_up_to = [&](const std::string& key) {  // what only the destination has
    while (there.Peek() != nullptr && there.Peek()->key() < key) {
      destination_.Delete(there.Peek()->key());
      destination_.EndRevision();
      there.Pop();
    }
  };
  const std::string end = page.more() ? KeyAfter(page, destination_) : "";
  pages_.push_back({.begin = *next_key_, .end = end, .revision = page.header().revision()});
  next_key_.reset();
  if (page.more()) next_key_ = end;
  std::vector<wire::KeyValue*> queued;
  for (wire::KeyValue& pair : *page.mutable_kvs()) {
    ++keys_;
    if (destination_.IsLeftOut(pair.key())) continue;
    delete_up_to(pair.key());
    const std::int64_t lease = leases_.CopyOf(pair.lease());
    const wire::KeyValue* const old = there.Peek();
    const bool is_there = old != nullptr && old->key() == pair.key();
    const bool same = is_there && old->value() == pair.value() && old->lease() == lease;
    if (is_there) there.Pop();
    if (same) continue;
    if (QueueOf(pair)) {
      queued.push_back(&pair);
      continue;
    }
    Put(pair);
    destination_.EndRevision();
  }
  std::ranges::sort(queued, {}, &wire::KeyValue::create_revision);
  for (wire::KeyValue* pair : queued) {
    Put(*pair);
    destination_.EndRevision();
  }
  while (!next_key_ && there.Peek() != nullptr) {
    destination_.Delete(there.Peek()->key());
    destination_.EndRevision();
    there.Pop();
  }
}

void Migration::Put(wire::KeyValue& pair) {
  if (destination_.empty()) unwritten_queues_.clear();
  if (std::optional<std::string> queue = QueueOf(pair)) {
    if (!std::exchange(has_queues_, true)) {
      PrintNotice(fmt::format(
          "copying elections or locks, such as {}: restart their clients at the switch, because a "
          "redirected waiter of etcd's libraries can overtake the holder",
          Quoted(*queue)));
    }
    if (unwritten_queues_.contains(*queue)) {
      destination_.Flush();
      unwritten_queues_.clear();
    }
    unwritten_queues_.insert(*std::move(queue));
  }
  destination_.Put(std::move(*pair.mutable_key()), std::move(*pair.mutable_value()),
                   leases_.CopyOf(pair.lease()));
}

void Migration::CatchUp(std::int64_t revision) {
  while (feed_->revision() < revision) {
    if (auto changes = feed_->Next(milliseconds(200))) Apply(*std::move(changes));
    Tick();
  }
  ForgetPages();
}

// Those that are there already, so that the source need not keep them.
void Migration::TakeChanges() {
  constexpr int kAtOnce = 200;
  for (int i = 0; i < kAtOnce; ++i) {
    auto changes = feed_->Next(milliseconds(1));
    if (!changes) break;
    Apply(*std::move(changes));
  }
  ForgetPages();
}

void Migration::ForgetPages() {
  while (!pages_.empty() && pages_.front().revision <= feed_->revision()) pages_.pop_front();
}

void Migration::Apply(wire::WatchResponse changes) {
  lead_.Keep(changes.header().revision());
  std::vector<std::int64_t> leases;
  for (const wire::Event& event : changes.events()) {
    const wire::KeyValue& pair = event.kv();
    if (IsTreeMarker(pair.key(), pair.value())) destination_.LeaveOutTree("the source");
    if (!destination_.IsLeftOut(pair.key())) leases.push_back(pair.lease());
  }
  leases_.Copy(std::move(leases));
  for (wire::Event& event : *changes.mutable_events()) {
    wire::KeyValue& pair = *event.mutable_kv();
    if (std::exchange(applied_, pair.mod_revision()) != pair.mod_revision()) {
      destination_.EndRevision();
    }
    if (!IsCarried(pair)) continue;
    if (event.type() == wire::Event::DELETE) {
      destination_.Delete(std::move(*pair.mutable_key()));
    } else {
      Put(pair);
    }
  }
  if (!changes.fragment()) destination_.EndRevision();
}

bool Migration::IsCarried(const wire::KeyValue& pair) const {
  if (destination_.IsLeftOut(pair.key()) || (next_key_ && pair.key() >= *next_key_)) return false;
  for (const ReadPage& page : pages_) {
    if (pair.key() < page.begin) return true;
    if (page.end.empty() || pair.key() < page.end) return pair.mod_revision() > page.revision;
  }
  return true;
}

void Migration::Flush() {
  destination_.Flush();
  if (follows()) copied_ = feed_->revision();
}

void Migration::Follow() {
  interrupts_->BecomeWishes();
  while (!interrupts_->wished()) {
    const bool written = destination_.empty();
    if (auto changes = feed_->Next(milliseconds(written ? 200 : 1))) {
      Apply(*std::move(changes));
    } else if (!written) {
      Flush();
    }
    Tick();
  }
}

void Migration::Tick() {
  interrupts_->Check();
  report_.Show(State());
  const auto now = std::chrono::steady_clock::now();
  if (now < next_tick_) return;
  if (feed_->rate_limited()) {
    leases_.Update();  // a read would use up the quota that the watch is waiting for
  } else if (AskNewest(quick_source_)) {
    leases_.RevokeGone(copied_, newest_);
    leases_.Update();
  }
  lead_.Keep(newest_);
  destination_.LookForOthers();
  CheckEndedLeases();
  next_tick_ = std::chrono::steady_clock::now() + milliseconds(500);
}

// Keys went at the destination with their leases. Where the source still has the lease, that was
// too early.
void Migration::CheckEndedLeases() {
  for (const std::int64_t id : destination_.TakeEnded()) ended_leases_.push_back(id);
  while (!ended_leases_.empty()) {
    wire::LeaseTimeToLiveRequest request;
    request.set_id(ended_leases_.back());
    const auto answer = Tool::CallOn<wire::LeaseTimeToLiveResponse>(
        quick_source_, "Lease/LeaseTimeToLive", request);
    if (!answer.ok()) return;  // the source is away: next time
    ended_leases_.pop_back();
    if (answer->ttl() > 0) throw CompareAgain{"a lease expired early at the destination"};
  }
}

std::optional<std::int64_t> Migration::AskNewest(const Client& source) {
  wire::RangeRequest request;
  request.set_key(kMarkerKey);
  const auto answer =
      Patience("the source", check_).Call<wire::RangeResponse>(source, "KV/Range", request);
  if (!answer.ok()) return std::nullopt;
  newest_ = std::max(newest_, answer->header().revision());
  return newest_;
}

MigrationState Migration::State() const {
  const std::int64_t revision = feed_ == nullptr ? 0 : feed_->revision();
  // "0 behind" tells the user to switch, so it must wait for changes that are not written yet.
  const std::int64_t unwritten = destination_.empty() ? 0 : 1;
  return {.following = all_written_,
          .keys = keys_,
          .keys_of = keys_of_,
          .leases = static_cast<std::int64_t>(leases_.count()),
          .revision = revision,
          .behind = std::max(unwritten, newest_ - revision)};
}

int Migration::Finish() {
  std::optional<std::int64_t> newest = AskNewest(source_);
  if (newest) CatchUp(*newest);
  Flush();
  keys_ = -1;
  if (newest) {  // else there is nobody to compare with
    leases_.UpdateAll();
    newest = AskNewest(source_);
    if (newest) leases_.RevokeGone(copied_, *newest);
    destination_.LookForOthers();
    CheckEndedLeases();
    if (plan_.users) users_.Copy();
    CountKeys();
  }
  lead_.Keep(std::max(newest_, copied_), /*last_chance=*/true);
  destination_.End();
  PrintResult(State(), newest);
  return kDone;
}

// At both, as a proof. Keys that go with their leases may go at one of them first.
void Migration::CountKeys() {
  const auto count = [this](const Client& store, const std::string& name, std::int64_t revision) {
    wire::TxnRequest request;
    wire::RangeRequest& all = *request.add_success()->mutable_request_range();
    all.set_key(kNoLimit);
    all.set_range_end(kNoLimit);
    all.set_count_only(true);
    all.set_revision(revision);
    for (const char* const key : {kMarkerKey, kCopiedNamesKey, kv::kRaiseMarkerKey}) {
      wire::RangeRequest& own = *request.add_success()->mutable_request_range();
      own.set_key(key);
      own.set_count_only(true);
      own.set_revision(revision);
    }
    if (destination_.leaves_out_tree()) {
      wire::RangeRequest& tree = *request.add_success()->mutable_request_range() = all;
      tree.set_key(kTreeBegin);
      tree.set_range_end(kTreeEnd);
    }
    const auto answer = Patience(name, check_).Call<wire::TxnResponse>(store, "KV/Txn", request);
    if (!answer.ok()) return std::int64_t{-1};
    std::int64_t keys = answer->responses(0).response_range().count();
    for (int i = 1; i < answer->responses_size(); ++i) {
      keys -= answer->responses(i).response_range().count();
    }
    return keys;
  };
  for (int attempt = 0; attempt < 10; ++attempt) {
    const std::int64_t there = count(destination_.client(), "the destination", 0);
    const std::int64_t here = count(source_, "the source", copied_);
    keys_ = there;
    if (there == here || there < 0 || here < 0) return;
    std::this_thread::sleep_for(milliseconds(300));
    if (AskNewest(source_)) CatchUp(newest_);
    Flush();
  }
  throw CompareAgain{"the destination does not have as many keys as the source"};
}

void Migration::PrintResult(const MigrationState& state, std::optional<std::int64_t> newest) const {
  MigrationReport::PrintCopied(state, plan_.users ? &users_.copied() : nullptr);
  lead_.PrintResult(std::max(newest_, copied_), destination_.revision());
  if (destination_.leaves_out_tree()) {
    Print("Keys that begin with \"zk.\" or \"zk/\" and ZooKeeper sessions were left out.\n");
  }
  if (!newest) {
    Print(fmt::format("The source does not respond. Its last known revision is {}.\n", newest_));
    if (plan_.users) Print("Changes to users and roles since the start may be missing.\n");
  } else if (*newest > copied_) {
    Print(
        fmt::format("The source is now at revision {}: its clients still write to it, and those "
                    "writes are not copied.\n",
                    *newest));
  }
  if (state.leases > 0 && !plan_.keep_lease_expiry) {
    Print("Leases were copied with their full TTL, so they may expire later than at the source.\n");
  }
  MigrationReport::PrintUsers(users_.copied());
}

int Migration::EndSwitched(const Switched& switched) {
  if (!all_written_) {
    throw Failure(
        kError,
        fmt::format("the destination is in use before the copy is complete: {}", switched.how),
        "Stop its clients. With --replace, the same command discards their writes and resumes.");
  }
  if (!plan_.until_switched) {
    throw Failure(kError,
                  fmt::format("the destination is in use: {}. It holds what the source held at "
                              "revision {}",
                              switched.how, copied_),
                  "If that was not the cutover, the same command with --replace discards those "
                  "writes and resumes.");
  }
  const bool clean = destination_.empty();
  const std::optional<std::int64_t> newest = AskNewest(source_);
  lead_.Keep(std::max(newest_, copied_), /*last_chance=*/true);
  destination_.End();
  Print(fmt::format("Clients use the destination: {}.\n", switched.how));
  if (newest && plan_.users) CopyUsersAfterSwitch();
  keys_ = -1;
  MigrationState state = State();
  state.revision = copied_;
  PrintResult(state, newest);
  return clean && newest.value_or(copied_) <= copied_ ? kDone : kError;
}

// The migration has ended, so a failure must not advise running it again: that would need
// --replace, which deletes what the clients have written.
void Migration::CopyUsersAfterSwitch() {
  try {
    return users_.Copy();
  } catch (const Failure& failure) {
    Warn(failure.what());
  } catch (const Interrupted&) {
    Warn("interrupted while copying users and roles");
  }
  Warn("changes to users and roles since the start may be missing; compare them by hand");
}

int Migration::EndInterrupted() {
  if (all_written_) {
    Print(fmt::format("Interrupted. The destination holds what the source held at revision {}.\n",
                      copied_));
  } else {
    Print(fmt::format("Interrupted: {} of {} keys are copied.\n", keys_, keys_of_));
  }
  Print("Run the same command to resume.\n");
  return kInterrupted;
}

}  // namespace conclave::ctl
