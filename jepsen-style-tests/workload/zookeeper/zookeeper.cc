#include "jepsen-style-tests/workload/zookeeper/zookeeper.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "jepsen-style-tests/checker/zookeeper/rules.h"
#include "jepsen-style-tests/checker/zookeeper/stored_change.h"
#include "jepsen-style-tests/workload/requests.h"
#include "jepsen-style-tests/workload/zookeeper/client.h"
#include "jepsen-style-tests/workload/zookeeper/random_requests.h"

namespace conclave::sim {
namespace {

using zk::Op;

constexpr uint64_t kWritesMin = 10;
constexpr uint64_t kNotificationsMin = 5;
constexpr uint64_t kPipelineMax = 6;
constexpr size_t kUnansweredMax = 16;
constexpr int kLockHolders = 3;
constexpr int kPatientWriters = 4;
constexpr int kSilentWatchers = 2;
constexpr Duration kPoll = Milliseconds(100);
// A client changes its connection or session at random intervals of up to this length.
constexpr uint64_t kStableMaxMs = 6000;

// "chaos-1/2/tree" becomes "/chaos-1-2-tree".
std::string RootOf(std::string key) {
  std::ranges::replace(key, '/', '-');
  return "/" + key;
}

// GCC 12 destroys aggregate temporaries twice in some expressions of a coroutine.
zk::Request RequestFor(Op op, const std::string& path, int32_t mode = 0) {
  return zk::RequestOf({.op = op, .path = path, .mode = mode});
}

bool EndsMalformed(const zk::Connection& connection) {
  return !connection.frames.empty() && connection.frames.back().malformed;
}

class ZooKeeperWorkload : public Workload {
 public:
  ZooKeeperWorkload(Site* site, History* history, Random drawn, ZooKeeperFacts facts)
      : Workload("zookeeper", site, history, drawn),
        facts_(std::move(facts)),
        root_(RootOf(FullKey("tree"))),
        requests_(root_, random().Stream("requests")) {
    frames().root = root_;
    history->AddSharedKeys("zk.");
    history->AddSharedKeys("zk/");
  }

  void Start() override {
    SpawnClients(&ZooKeeperWorkload::Application);
    for (int i = 0; i < kLockHolders; ++i) Spawn(LockHolder(NewSession()));
    for (int i = 0; i < kPatientWriters; ++i) Spawn(PatientWriter(NewSession()));
    Spawn(EtcdClient(NewSession()));
    // The rules for these clients need exact times.
    if (!site().is_simulated()) return;
    for (int i = 0; i < kSilentWatchers; ++i) {
      Session& watcher = NewSession();
      Spawn(SilentWatcher(watcher, NewSession(), fmt::format("{}/bell{}", root_, i)));
    }
    Spawn(HungWatcher(NewSession()));
  }
  bool Enough() const override {
    return facts_.cannot_enable() || (writes_ >= kWritesMin && notifications_ >= kNotificationsMin);
  }
  Co<void> FinalReads(Session& session) override;
  std::vector<checker::Report> Check() override {
    if (facts_.cannot_enable()) return {};
    return {checker::zk::CheckZooKeeper(frames(), site().events(),
                                        {.clock_drift_ppm = site().clock_rate_ppm_max(),
                                         .lacked_space = facts_.lacked_space(),
                                         .has_exact_times = site().is_simulated()})};
  }

 private:
  checker::zk::History& frames() { return evidence().zookeeper; }
  std::unique_ptr<zk::Client>& NewClient(Session& session, bool patient = false);
  std::unique_ptr<zk::Client>& NewClient(Session& session, zk::Client::Options options);
  std::unique_ptr<zk::Client>& NewSilentWatcher(Session& session);
  std::unique_ptr<zk::Client>& NewHungWatcher(Session& session);
  void OnFrame(const zk::Request* request, const zk::Frame& frame);

  Co<void> Application(Session& session);
  void SendPipeline(zk::Client& client, Random& random);
  void Disrupt(zk::Client& client, Random& random);
  Co<void> LockHolder(Session& session);
  Co<void> PatientWriter(Session& session);
  Co<void> SilentWatcher(Session& session, Session& writer_session, std::string path);
  Co<void> HungWatcher(Session& session);
  Co<void> EtcdClient(Session& session);

  Co<void> AwaitSessionEnds(Session& session);
  Co<zk::Result> Call(Session& session, Op op, std::string path);
  Co<void> ReadAndDelete(Session& session, std::string path);

  const ZooKeeperFacts facts_;
  const std::string root_;
  zk::RandomRequests requests_;
  std::map<End, std::unique_ptr<zk::Client>> clients_;
  std::optional<zk::Result> last_result_;
  uint64_t writes_ = 0;
  uint64_t notifications_ = 0;
};

std::unique_ptr<zk::Client>& ZooKeeperWorkload::NewClient(Session& session, bool patient) {
  // On real servers, a person waits for the last session to expire.
  const Duration longest = Seconds(site().is_simulated() ? 20 : 4);
  return NewClient(session, {.timeout_min = patient ? longest : Duration::zero(),
                             .timeout_max = longest,
                             .received = std::bind_front(&ZooKeeperWorkload::OnFrame, this)});
}

std::unique_ptr<zk::Client>& ZooKeeperWorkload::NewClient(Session& session,
                                                          zk::Client::Options options) {
  options.client = session.client();
  return clients_[session.client()] = std::make_unique<zk::Client>(
             &site(), &frames(), std::move(options), Random(session.random().Next()));
}

std::unique_ptr<zk::Client>& ZooKeeperWorkload::NewSilentWatcher(Session& session) {
  const auto received = [this, id = session.client()](const zk::Request* request,
                                                      const zk::Frame& frame) {
    OnFrame(request, frame);
    const zk::Client& client = *clients_.at(id);
    if (request == nullptr) facts_.offer_isolation(client.member(), client.timeout());
  };
  return NewClient(session,
                   {.timeout_min = Seconds(6), .timeout_max = Seconds(6), .received = received});
}

std::unique_ptr<zk::Client>& ZooKeeperWorkload::NewHungWatcher(Session& session) {
  return NewClient(session, {.timeout_max = Seconds(4),
                             .received = std::bind_front(&ZooKeeperWorkload::OnFrame, this)});
}

void ZooKeeperWorkload::OnFrame(const zk::Request* request, const zk::Frame& frame) {
  if (request == nullptr) {
    ++notifications_;
    return;
  }
  if (IsWrite(*request) && Succeeded(frame.results)) ++writes_;
  if (request->op != Op::kPing) last_result_ = frame.results.front();
  requests_.OnReply(*request, frame);
}

Co<void> ZooKeeperWorkload::Application(Session& session) {
  std::unique_ptr<zk::Client>& client = NewClient(session);
  Random& random = session.random();
  const auto next_disruption_ns = [&] {
    return site().NowNs() + Milliseconds(static_cast<int64_t>(random.Below(kStableMaxMs))).count();
  };
  const size_t unanswered_max = random.OneIn(2) ? 0 : kUnansweredMax;
  for (int64_t disrupt_ns = next_disruption_ns(); loading();) {
    if (!client->connected() || client->unanswered() > unanswered_max) {
      co_await session.SleepUpTo(kPoll);
      continue;
    }
    SendPipeline(*client, random);
    if (site().NowNs() >= disrupt_ns) {
      Disrupt(*client, random);
      disrupt_ns = next_disruption_ns();
    }
    co_await Think(session);
  }
  client.reset();
}

void ZooKeeperWorkload::SendPipeline(zk::Client& client, Random& random) {
  const uint64_t write_percent = random.OneIn(4) ? 100 : 40;
  for (uint64_t left = random.Between(1, kPipelineMax); left > 0; --left) {
    client.Send(random.Below(100) < write_percent ? requests_.Write() : requests_.Read());
  }
}

// The requests of the last pipeline are still in flight.
void ZooKeeperWorkload::Disrupt(zk::Client& client, Random& random) {
  const auto up_to = [&random](Duration max) {
    return Duration(static_cast<int64_t>(random.Below(static_cast<uint64_t>(max.count()))));
  };
  const uint64_t roll = random.Below(10);
  if (roll == 0) return client.Send(zk::RequestOf({.op = Op::kCloseSession}));
  // The session may expire before, during or after the next handshake.
  if (roll == 1) return client.Reconnect(client.timeout() + up_to(Seconds(3)));
  if (roll <= 3) return client.Reconnect(up_to(Seconds(1)));
  if (roll <= 5) client.MoveWhileSending([this] { return requests_.Write(); });
}

// Watches the whole tree, and otherwise only pings, like a client that holds a lock. No write
// blocks its pings, so only the member can tell that it is cut off or has skipped events.
Co<void> ZooKeeperWorkload::LockHolder(Session& session) {
  std::unique_ptr<zk::Client>& client = NewClient(session);
  const zk::Request watch = RequestFor(Op::kAddWatch, root_, /*mode=*/1);
  while (loading()) {
    if (!client->has_watches() && client->unanswered() == 0) client->Send(watch);
    co_await session.Sleep(5 * kPoll);
  }
  client.reset();
}

// Has one write in flight, and waits for longer than a proposal may take. So its connection is
// still open when the member gives up on a write whose outcome is unknown.
Co<void> ZooKeeperWorkload::PatientWriter(Session& session) {
  std::unique_ptr<zk::Client>& client = NewClient(session, /*patient=*/true);
  while (loading()) {
    if (client->unanswered() == 0) client->Send(requests_.SetRoot());
    co_await session.SleepUpTo(6 * kPoll);
  }
  client.reset();
}

// Sets one watch and goes silent. The watch fires when the last renewal no longer covers a frame,
// and the member may be cut off as soon as the notification has arrived.
Co<void> ZooKeeperWorkload::SilentWatcher(Session& session, Session& writer_session,
                                          std::string path) {
  std::unique_ptr<zk::Client>& client = NewSilentWatcher(session);
  std::unique_ptr<zk::Client>& writer = NewClient(writer_session, /*patient=*/true);
  zk::Request watch = RequestFor(Op::kExists, path);
  watch.parts.front().watch = true;
  while (loading()) {
    co_await session.SleepUpTo(5 * kPoll);
    if (!client->connected()) continue;
    const Duration timeout = client->timeout();
    client->Send(watch);
    client->Hang(3 * timeout / 2);
    co_await session.Sleep(timeout / 2);
    co_await session.SleepUpTo(timeout / 2);
    if (!loading()) break;
    for (zk::Request& request : requests_.Touch(path)) writer->Send(std::move(request));
    co_await session.Sleep(2 * timeout / 3);
  }
  client.reset();
  writer.reset();
}

// Watches the whole tree, and then hangs for longer than its session may last.
Co<void> ZooKeeperWorkload::HungWatcher(Session& session) {
  std::unique_ptr<zk::Client>& client = NewHungWatcher(session);
  const zk::Request watch = RequestFor(Op::kAddWatch, root_, /*mode=*/1);
  while (loading()) {
    co_await session.SleepUpTo(5 * kPoll);
    if (!client->connected()) continue;
    const Duration hang = 2 * client->timeout() + Seconds(2);
    client->Send(watch);
    client->Hang(hang);
    for (Duration left = hang; loading() && left > Duration::zero(); left -= 5 * kPoll) {
      co_await session.Sleep(5 * kPoll);
    }
  }
  client.reset();
}

// The checks of the whole cluster verify these reads, and need some writes too.
Co<void> ZooKeeperWorkload::EtcdClient(Session& session) {
  while (loading()) {
    co_await session.Put(FullKey("zookeeper/key"), session.UniqueValue());
    co_await session.Range(RangeOfPrefix(fmt::format("{}{}", checker::zk::kDataKeyPrefix, root_)));
    co_await session.SleepUpTo(Seconds(2));
  }
}

// The clients have abandoned their sessions, so this never ends if one does not expire.
Co<void> ZooKeeperWorkload::FinalReads(Session& session) {
  if (writes_ == 0) co_return;
  Co<void> ends = AwaitSessionEnds(session);
  co_await ends;
  std::unique_ptr<zk::Client>& client = NewClient(session);
  co_await Call(session, Op::kSync, root_);
  co_await ReadAndDelete(session, root_);
  co_await Call(session, Op::kCloseSession, "");
  client.reset();
}

Co<void> ZooKeeperWorkload::AwaitSessionEnds(Session& session) {
  std::set<int64_t> own;
  for (const zk::Connection& connection : frames().connections) own.insert(connection.session);
  const auto is_own = [&own](const mvccpb::KeyValue& pair) {
    return own.contains(checker::zk::SessionOfKey(pair.key()));
  };
  while (true) {
    const auto live =
        co_await session.Range(RangeOfPrefix(std::string(checker::zk::kSessionKeyPrefix)));
    if (live.ok() && std::ranges::none_of(live.response.kvs(), is_own)) break;
    co_await session.Sleep(5 * kPoll);
  }
}

// Retries until there is a reply, or the check must fail anyway. Only one client may exist.
Co<zk::Result> ZooKeeperWorkload::Call(Session& session, Op op, std::string path) {
  zk::Client& client = *clients_[session.client()];
  const zk::Request request = RequestFor(op, path);
  for (last_result_.reset(); !last_result_;) {
    if (std::ranges::any_of(frames().connections, EndsMalformed)) co_return zk::Result();
    if (client.unanswered() == 0) client.Send(request);
    co_await session.Sleep(kPoll / 10);
  }
  co_return *last_result_;
}

// The checker compares these replies with the model, so they verify the whole final tree.
Co<void> ZooKeeperWorkload::ReadAndDelete(Session& session, std::string path) {
  co_await Call(session, Op::kGetData, path);
  const zk::Result children = co_await Call(session, Op::kGetChildren, path);
  for (const std::string& name : children.names) {
    co_await ReadAndDelete(session, fmt::format("{}/{}", path, name));
  }
  co_await Call(session, Op::kDelete, path);
}

}  // namespace

std::unique_ptr<Workload> MakeZooKeeper(Site* site, History* history, Random random,
                                        ZooKeeperFacts facts) {
  return std::make_unique<ZooKeeperWorkload>(site, history, random, std::move(facts));
}

}  // namespace conclave::sim
