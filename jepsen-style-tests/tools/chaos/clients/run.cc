#include "jepsen-style-tests/tools/chaos/clients/run.h"

#include <fmt/format.h>

#include <algorithm>
#include <ostream>
#include <random>
#include <utility>

#include "base/text.h"
#include "jepsen-style-tests/tools/chaos/clients/lines.h"
#include "jepsen-style-tests/tools/chaos/clients/real_process.h"
#include "jepsen-style-tests/workload/requests.h"
#include "kvstore/proto/features.pb.h"

namespace conclave::chaos {

namespace {

constexpr Duration kReachMax = Seconds(30);
constexpr Duration kEnoughMax = Seconds(30);
constexpr Duration kAskIfEnough = Milliseconds(100);
constexpr Duration kIdleMax = Seconds(60);
constexpr Duration kServesMax = Seconds(60);
constexpr Duration kFinalReadsMax = Seconds(90);
constexpr Duration kEventsMax = Seconds(30);
constexpr Duration kLookAgain = Milliseconds(10);
constexpr Duration kWholeRun = Seconds(1'000'000'000);
constexpr double kOwnRate = 1000;
// Who wants to know at once whether it is served.
constexpr sim::SessionOptions kImpatient{.choice = sim::MemberChoice::kRotateOnFailure,
                                         .timeout = Milliseconds(250)};
// As documented of the servers that keep them.
constexpr uint64_t kResultsKept = 500'000;
// Other clients of the cluster may write while the last events come.
constexpr int64_t kLaterRevisions = 1000;

// Nobody else's, though the seed may be the same.
std::string DrawName() {
  std::random_device device;
  return fmt::format("chaos-{:08x}", device());
}

// The one that is asked, or the next one after each failure.
sim::SessionOptions AskerOf(bool any) {
  return {.choice = any ? sim::MemberChoice::kRotateOnFailure : sim::MemberChoice::kSticky,
          .timeout = Seconds(2)};
}

}  // namespace

Run::Run(RunOptions options, Executor* lane, Events events)
    : options_(std::move(options)),
      events_(std::move(events)),
      name_(DrawName()),
      root_(name_ + "/"),
      servers_(options_.endpoints, lane),
      own_site_(&servers_, &own_meter_, root_, kOwnRate) {
  servers_.zookeeper = options_.zookeeper_endpoints;
}

Run::~Run() { servers_.lane->CancelTimer(next_second_); }

void Run::Start() {
  life_ = std::make_unique<Co<void>>(Live());
  life_->Start();
}

Co<void> Run::Live() {
  Co<bool> reach = AwaitMember(servers_.members.size(), kReachMax);
  const bool reached = co_await reach;
  if (!reached) {
    const absl::Status& why = servers_.members.last_failure();
    events_.ended(3, fmt::format("no member serves: {}", MessageOf(why)));
    co_return;
  }
  Co<void> features = AskFeatures();
  co_await features;
  StartLoad();
  Co<bool> load = Until([this] { return finishing_; }, kWholeRun);
  co_await load;
  Co<void> end = EndLoad();
  co_await end;
  Co<void> reads = ReadFinalState();
  co_await reads;
  Co<void> records = EndRecords();
  co_await records;
  servers_.lane->CancelTimer(next_second_);

  RunHistory history = TakeHistory();
  if (options_.history != nullptr) SaveHistory(history, *options_.history);
  const std::vector<JudgedWorkload> judged = Judge(std::move(history.instances));
  for (const JudgedWorkload& one : judged) events_.said(VerdictLine(one, servers_.began_ns));
  const int status = ExitStatusOf(judged);
  if (status == 0) {
    Co<void> removal = RemoveKeys();
    co_await removal;
  }
  if (options_.history != nullptr && options_.history->fail()) {
    events_.ended(3, "cannot save the history: a write failed; check the free space of its disk");
    co_return;
  }
  uint64_t operations = 0;
  for (const auto& [name, meter] : meters_) operations += meter.total();
  events_.said(EndLine(MonotonicNs(), operations));
  events_.ended(status, "");
}

// ---- The load. ----

void Run::AddInstance(const Share& share, const Random& random) {
  const std::string_view name = share.workload->name;
  Instance& instance = instances_.emplace_back();
  instance.known = share.workload;
  instance.site = std::make_unique<RealSite>(
      &servers_, &meters_[name], fmt::format("{}{}/", root_, instances_.size()), share.rate);
  RealSite* const site = instance.site.get();
  if (share.workload->needs_events) {
    const std::string_view prefix = share.workload->prefix;
    instance.recorder = std::make_unique<EventRecorder>(
        &own_site_, history_.NextClient(), prefix.empty() ? site->root() : std::string(prefix),
        history_.revision_seen());
    site->RecordWrites(instance.recorder->prefix());
  }
  instance.workload =
      share.workload->make({.site = site,
                            .history = &history_,
                            .random = random.Stream(fmt::format("{} {}", name, instances_.size())),
                            .new_process = [this, site](const sim::ProcessOptions& options) {
                              return std::make_unique<RealProcess>(
                                  options_.endpoints, servers_.lane, history_.NextClient(), options,
                                  [site](const CallRecord& call) { site->CountLibraryCall(call); });
                            }});
  instance.workload->SetPace(
      {.clients = share.clients, .rest = [site](const sim::Session& session) {
         return site->limit().RestFor(session.failures_on_end(), site->NowNs());
       }});
}

void Run::StartLoad() {
  const Random random(options_.seed);
  std::vector<std::string> names;
  for (const Share& share : ShareOut(options_.workloads, options_.rate)) {
    names.emplace_back(share.workload->name);
    for (size_t i = 0; i < share.instances; ++i) AddInstance(share, random);
  }
  events_.said(StartedLine(MonotonicNs(), names));
  for (const Instance& instance : instances_) instance.workload->Start();
  next_second_ = servers_.lane->RunAt(servers_.lane->Now() + Seconds(1), [this] { TellSecond(); });
}

void Run::TellSecond() {
  next_second_ = servers_.lane->RunAt(servers_.lane->Now() + Seconds(1), [this] { TellSecond(); });
  for (auto& [name, meter] : meters_) {
    events_.said(SecondLine(MonotonicNs(), name, meter.Take()));
  }
}

void Run::Healed() {
  asks_.clear();
  askers_.clear();
  for (auto& [name, meter] : meters_) {
    meter.AwaitOk([this, workload = name] { events_.said(ServedLine(MonotonicNs(), workload)); });
    const auto instance = std::ranges::find_if(
        instances_, [&](const Instance& one) { return one.known->name == name; });
    RealSite* const site = instance->site.get();
    askers_.push_back(std::make_unique<sim::Session>(site, &history_, kImpatient, Random(1)));
    asks_.push_back(AskUntilServed(*askers_.back(), site->root() + "healed"));
    asks_.back().Start();
  }
}

Co<void> Run::AskUntilServed(sim::Session& session, std::string key) {
  while (true) {
    const auto put = co_await session.Put(key, session.UniqueValue());
    if (put.ok()) break;
    co_await session.Sleep(kLookAgain);
  }
}

// ---- The end. ----

bool Run::AllOf(bool (*holds)(const Instance& instance)) const {
  return std::ranges::all_of(instances_, holds);
}

bool Run::AllExercised() {
  const checker::EventLog no_events;
  for (Instance& instance : instances_) {
    if (instance.exercised) continue;
    if (!instance.workload->Enough()) return false;
    const checker::EventLog& log =
        instance.recorder == nullptr ? no_events : instance.recorder->log();
    instance.exercised =
        NotExercised(instance.known->name, instance.workload->CollectEvidence(), log).empty();
    if (!instance.exercised) return false;
  }
  return true;
}

Co<void> Run::EndLoad() {
  asks_.clear();
  askers_.clear();
  Co<bool> enough = Until([this] { return AllExercised(); }, kEnoughMax, kAskIfEnough);
  co_await enough;
  for (const Instance& instance : instances_) instance.workload->StopLoad();
  Co<bool> idle = Until(
      [this] { return AllOf([](const Instance& one) { return one.workload->idle(); }); }, kIdleMax);
  const bool ended = co_await idle;
  if (!ended) doubt_ = "some clients did not come to an end";
}

Co<void> Run::ReadFinalState() {
  for (size_t member = 0; member < servers_.members.size(); ++member) {
    Co<bool> await = AwaitMember(member, kServesMax);
    const bool serves = co_await await;
    if (serves) continue;
    doubt_ = fmt::format("{} does not serve: {}", options_.endpoints[member],
                         MessageOf(servers_.members.last_failure()));
    co_return;
  }
  for (Instance& instance : instances_) {
    instance.reader = std::make_unique<sim::Session>(instance.site.get(), &history_,
                                                     sim::PatientSession(), Random(options_.seed));
    instance.reads = std::make_unique<Co<void>>(ReadAll(instance));
    instance.reads->Start();
  }
  Co<bool> done =
      Until([this] { return AllOf([](const Instance& one) { return one.reads->done(); }); },
            kFinalReadsMax);
  const bool read = co_await done;
  if (!read) doubt_ = "the final state could not be read";
}

// Again if a call has failed: what it was to read would be missing.
Co<void> Run::ReadAll(Instance& instance) {
  while (true) {
    const uint64_t failures = instance.site->failures();
    Co<void> reads = instance.workload->FinalReads(*instance.reader);
    co_await reads;
    if (instance.site->failures() == failures) break;
  }
}

Co<void> Run::EndRecords() {
  sim::Session session(&own_site_, &history_, sim::PatientSession(), Random(options_.seed));
  const int64_t end_ns = MonotonicNs() + kEventsMax.count();
  for (Instance& instance : instances_) {
    if (instance.recorder == nullptr) continue;
    Co<void> record = EndRecord(instance, session, end_ns);
    co_await record;
  }
  const auto present = co_await session.Get(root_);
  const int64_t newest = std::max(history_.revision_seen(), present.response.header().revision());
  for (Instance& instance : instances_) {
    if (instance.recorder == nullptr) continue;
    instance.recorder->Finish(instance.store);
    checker::EventLog& log = instance.store.log;
    log.Add(std::max(newest, log.last_revision()) + kLaterRevisions, {}, own_site_.NowNs());
  }
}

// If the event of a mark does not arrive, the next mark shows whether it was dropped or only late.
Co<void> Run::EndRecord(Instance& instance, sim::Session& session, int64_t end_ns) {
  EventRecorder* const recorder = instance.recorder.get();
  for (Duration wait = Seconds(1);; wait *= 2) {
    Co<int64_t> mark = MarkEnd(instance, session);
    const int64_t revision = co_await mark;
    Co<bool> arrival = Until(
        [recorder, revision] {
          return recorder->HasGap() || (revision >= 0 && recorder->AllReached(revision));
        },
        wait);
    co_await arrival;
    if (recorder->HasGap()) co_return;
    instance.store.complete = revision >= 0 && recorder->log().last_revision() >= revision;
    if (instance.store.complete || MonotonicNs() >= end_ns) co_return;
    // The streams may be stuck.
    if (wait == Seconds(2)) recorder->Reopen();
  }
}

Co<int64_t> Run::MarkEnd(Instance& instance, sim::Session& session) {
  StoreHistory& store = instance.store;
  for (AckedWrite& write : instance.site->TakeWrites()) store.writes.push_back(std::move(write));
  etcdserverpb::RangeRequest range = sim::RangeOfPrefix(instance.recorder->prefix());
  range.set_keys_only(true);
  const auto keys = co_await session.Range(range);
  if (!keys.ok()) co_return -1;
  store.final_revision = keys.response.header().revision();
  store.final_keys.clear();
  for (const mvccpb::KeyValue& pair : keys.response.kvs()) {
    store.final_keys[pair.key()] = pair.mod_revision();
  }

  AckedWrite mark;
  mark.key = instance.recorder->prefix() + "~" + name_;
  mark.value = session.UniqueValue();
  const auto put = co_await session.Put(mark.key, mark.value);
  if (!put.ok()) co_return -1;
  mark.revision = put.response.header().revision();
  mark.process = session.client();
  mark.called_ns = put.called_ns;
  mark.returned_ns = put.returned_ns;
  store.writes.push_back(mark);
  // Read back, because a put that was acknowledged and lost has no event to wait for.
  const auto read = co_await session.Get(mark.key);
  if (!read.ok()) co_return -1;
  co_return read.response.kvs().empty() ? 0 : read.response.kvs(0).mod_revision();
}

RunHistory Run::TakeHistory() {
  RunHistory history{.began_ns = servers_.began_ns};
  for (Instance& instance : instances_) {
    instance.reads.reset();
    InstanceHistory& taken = history.instances.emplace_back();
    taken.workload = instance.known->name;
    taken.evidence = std::move(instance.workload->CollectEvidence());
    if (instance.recorder != nullptr) taken.store = std::move(instance.store);
    taken.doubt = doubt_;
    instance.workload.reset();
  }
  return history;
}

// The cluster may be somebody's.
Co<void> Run::RemoveKeys() {
  sim::Session session(&own_site_, &history_, sim::PatientSession(), Random(options_.seed));
  co_await session.DeleteRange(sim::DeleteOfPrefix(root_));
  for (const Instance& instance : instances_) {
    if (instance.known->prefix.empty()) continue;
    etcdserverpb::RangeRequest range = sim::RangeOfPrefix(instance.known->prefix);
    range.set_keys_only(true);
    const auto others = co_await session.Range(range);
    for (const mvccpb::KeyValue& pair : others.response.kvs()) {
      if (pair.key().find(name_) != std::string::npos) co_await session.Delete(pair.key());
    }
  }
}

// ---- What it waits for. ----

// `member` may be the number of members: then any will do.
Co<bool> Run::AwaitMember(size_t member, Duration most) {
  const bool any = member == servers_.members.size();
  sim::Session session(&own_site_, &history_, AskerOf(any), Random(options_.seed));
  const int64_t end_ns = MonotonicNs() + most.count();
  while (MonotonicNs() < end_ns) {
    if (!any) session.GoTo(member);
    const auto read = co_await session.Get(root_);
    if (read.ok()) co_return true;
    co_await session.Sleep(kLookAgain);
  }
  co_return false;
}

Co<void> Run::AskFeatures() {
  sim::Session session(&own_site_, &history_, sim::PatientSession(), Random(options_.seed));
  const auto answer = co_await session.Stand("/conclavepb.Features/Get", "");
  conclavepb::FeaturesResponse features;
  const bool known = answer.ok() && features.ParseFromString(answer.response);
  if (known && features.keeps_results()) servers_.results_kept = kResultsKept;
}

Co<bool> Run::Until(std::function<bool()> condition, Duration most, Duration every) {
  const int64_t end_ns = MonotonicNs() + most.count();
  while (!condition()) {
    if (MonotonicNs() >= end_ns) co_return false;
    Callback<bool> over([this, every](const Callback<bool>::Done& done) {
      own_site_.After(every, [done] { done(true); });
    });
    co_await over;
  }
  co_return true;
}

}  // namespace conclave::chaos
