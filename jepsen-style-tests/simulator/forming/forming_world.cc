#include "jepsen-style-tests/simulator/forming/forming_world.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/text.h"
#include "fmt/format.h"
#include "fmt/ranges.h"
#include "jepsen-style-tests/simulator/forming/check.h"
#include "kvstore/proto/roster.pb.h"
#include "kvstore/proto/rpc.pb.h"
#include "server/config/command_line.h"

namespace conclave::sim::forming {
namespace {

constexpr std::string_view kUrlPrefix = "http://n";
constexpr Duration kClientPause = Milliseconds(500);
constexpr Duration kHealWithin = Seconds(120);
// How long a cluster that need not heal is watched. It covers every timeout of the autopilot.
constexpr Duration kWatchFor = kReplaceAfter + Seconds(4);

server::ServerConfig FirstConfig(const FormingOptions& options, size_t machine) {
  std::vector<std::string> join;
  for (size_t i = 0; i < options.size + options.spares; ++i) join.push_back(PeerUrlOf(i));
  std::vector<std::string> flags = {
      options.one_name ? "--join=all" : fmt::format("--join={}", fmt::join(join, ",")),
      fmt::format("--advertise-host=n{}", machine),
      fmt::format("--cluster-size={}", options.size),
      fmt::format("--replace-after={}ms", ToMilliseconds(kReplaceAfter)),
      "--data-dir=/data",
      "--join-insecure"};
  if (options.is_static) {
    for (size_t i = 0; i < join.size(); ++i) join[i] = fmt::format("n{}={}", i, join[i]);
    flags = {fmt::format("--initial-cluster={}", fmt::join(join, ",")),
             fmt::format("--name=n{}", machine),
             "--initial-advertise-peer-urls=" + PeerUrlOf(machine), "--data-dir=/data"};
  }
  if (options.one_name) flags.emplace_back("--bootstrap-member=n0");
  if (options.wal_dir) flags.emplace_back("--wal-dir=/wal");
  if (machine >= join.size() && machine < join.size() + options.replicas)
    flags.emplace_back("--replica");
  absl::StatusOr<server::ParseOutcome> parsed = server::ParseCommandLine(flags, {}, nullptr);
  CHECK_MSG(parsed.ok(), MessageOf(parsed.status()));
  return std::move(parsed->config);
}

void RecordPeriod(std::vector<History::Period>& periods, size_t machine, bool active, Instant now) {
  const auto open = std::ranges::find_if(periods, [machine](const History::Period& period) {
    return period.machine == machine && period.to == kNever;
  });
  if (open == periods.end()) {
    if (active) periods.push_back({.machine = machine, .from = now});
  } else if (!active) {
    open->to = now;
  }
}

template <typename Response>
Response ParseResponse(std::string_view bytes) {
  Response response;
  CHECK(response.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())));
  return response;
}

}  // namespace

std::string PeerUrlOf(size_t machine) { return fmt::format("{}{}:2380", kUrlPrefix, machine); }

size_t MachineAt(const std::string& peer_url) {
  return std::stoul(peer_url.substr(kUrlPrefix.size()));
}

FormingWorld::FormingWorld(FormingOptions options)
    : options_(std::move(options)),
      trace_(options_.print),
      network_(&scheduler_, {}, Random(options_.seed).Stream("network")),
      history_{.size_min = options_.size, .replace_after = kReplaceAfter, .auth = options_.auth} {
  const size_t used = options_.size + options_.spares + options_.replicas;
  for (size_t i = 0; i < used + options_.unused; ++i) {
    machines_.push_back(std::make_unique<Machine>(this, i, ConfigOf(i),
                                                  Random(options_.seed).Stream(PeerUrlOf(i))));
    if (i >= used) machines_.back()->Retire();
  }
  SetSimulatedEnd(&ThrowProcessEnded);
  ClientTick();
}

FormingWorld::~FormingWorld() {
  for (const auto& machine : machines_) machine->Kill();
  scheduler_.Clear();
  SetSimulatedEnd(nullptr);
}

// ---- Running. ----

void FormingWorld::StartAll() {
  for (const auto& machine : machines_) machine->Start();
}

bool FormingWorld::RunUntil(const std::function<bool()>& done, Duration limit) {
  const Instant end = Now() + limit;
  while (!done()) {
    if (!scheduler_.RunNext(end)) return false;
    for (const auto& machine : machines_) machine->Supervise();
  }
  return true;
}

void FormingWorld::RunFor(Duration time) {
  RunUntil([] { return false; }, time);
}

std::vector<std::string> FormingWorld::Finish() {
  Note("the faults end");
  HealLinks();
  SetDns({});
  network_.set_options({});
  for (const auto& machine : machines_) machine->Heal();
  StartAll();
  history_.faults_ended = Now();
  do {
    for (size_t i = 0; i < machines(); ++i) ReadAll(i);
    RunFor(kClientPause);
    history_.nodes.clear();
    for (const auto& machine : machines_) history_.nodes.push_back(machine->Describe());
  } while (!IsHealed(history_) &&
           Now() - history_.faults_ended < (MustHeal(history_) ? kHealWithin : kWatchFor));
  return Check(history_);
}

std::set<uint64_t> FormingWorld::Voters() const {
  return history_.voters.empty() ? std::set<uint64_t>() : history_.voters.back().ids;
}

bool FormingWorld::IsComplete(size_t size) const {
  const std::set<uint64_t> voters = Voters();
  if (voters.size() != size) return false;
  const auto serves = [&](const std::unique_ptr<Machine>& machine) {
    if (!machine->serving()) return false;
    const History::Node node = machine->Describe();
    return node.voters == voters && (node.replica || voters.contains(node.member));
  };
  return static_cast<size_t>(std::ranges::count_if(machines_, serves)) == size + options_.replicas;
}

server::ServerConfig FormingWorld::ConfigOf(size_t machine) const {
  return FirstConfig(options_, machine);
}

std::string FormingWorld::LastLines() const {
  return fmt::format("{}", fmt::join(trace_.last_lines(), "\n"));
}

// ---- Network and DNS. ----

void FormingWorld::Partition(const std::set<size_t>& side) {
  Note(fmt::format("machines {} are cut off", fmt::join(side, " ")));
  for (const size_t inside : side) {
    for (size_t outside = 0; outside < machines(); ++outside) {
      if (side.contains(outside)) continue;
      network_.Cut(inside, outside);
      network_.Cut(outside, inside);
    }
  }
  RecordPeriods();
}

void FormingWorld::HealLinks() {
  Note("all links are restored");
  network_.HealAll();
  RecordPeriods();
}

void FormingWorld::SetDns(std::set<size_t> hidden, bool stale) {
  Note(fmt::format("DNS hides [{}]{}", fmt::join(hidden, " "), stale ? " and is stale" : ""));
  hidden_ = std::move(hidden);
  stale_address_ = stale;
}

// With one name for all, only the answers for that name are partial or stale.
std::vector<size_t> FormingWorld::Resolve(const std::string& url) const {
  std::vector<size_t> found;
  if (url.starts_with(kUrlPrefix)) {
    const size_t machine = MachineAt(url);
    if (options_.one_name || !hidden_.contains(machine)) return {machine};
  } else {
    for (size_t i = 0; i < options_.size + options_.spares; ++i) {
      if (!hidden_.contains(i)) found.push_back(i);
    }
  }
  if (stale_address_) found.push_back(machines());
  return found;
}

void FormingWorld::SendToProcess(size_t from, size_t to, uint64_t run, Carriage carriage,
                                 std::function<void()> task) {
  network_.Send(from, to, carriage,
                [this, to, run, task = std::move(task)] { machine(to).Deliver(run, task); });
}

// ---- The client and the operator. No call is retried, and no fault cuts them off. ----

void FormingWorld::CallMember(size_t machine, CallRequest request,
                              std::function<void(std::string_view response)> succeeded) {
  Machine* const target = machines_.at(machine).get();
  network_.Send(
      kFirstClient, machine, Carriage::kStream,
      [this, machine, target, request = std::move(request), succeeded = std::move(succeeded)] {
        if (target->links() == nullptr) return;
        const auto at_member = [target, run = target->run()](std::function<void()> task) {
          target->Deliver(run, std::move(task));
        };
        target->Accept(std::make_shared<ClientCall>(&network_, kFirstClient, machine, at_member,
                                                    CallEvents{.message = succeeded, .end = {}}),
                       request);
      });
}

void FormingWorld::Put(size_t machine, bool anonymous) {
  etcdserverpb::PutRequest put;
  put.set_key(std::to_string(++last_key_));
  CallRequest request{.path = "/etcdserverpb.KV/Put", .message = put.SerializeAsString()};
  if (anonymous) request.caller.certificate.clear();
  CallMember(machine, request, [this, key = last_key_, anonymous](std::string_view bytes) {
    const auto response = ParseResponse<etcdserverpb::PutResponse>(bytes);
    history_.writes.push_back({Now(), response.header().cluster_id(), key, anonymous,
                               response.header().revision(), response.header().member_id()});
    trace_.Mix(key);
  });
}

void FormingWorld::ReadAll(size_t machine) {
  etcdserverpb::RangeRequest range;
  range.set_key("0");
  range.set_range_end(":");  // follows "9"
  CallMember(
      machine, {.path = "/etcdserverpb.KV/Range", .message = range.SerializeAsString()},
      [this, invoked = Now()](std::string_view bytes) {
        const auto response = ParseResponse<etcdserverpb::RangeResponse>(bytes);
        History::Read read{invoked, response.header().cluster_id(), response.header().member_id()};
        for (const mvccpb::KeyValue& kv : response.kvs()) {
          read.keys.insert(std::stoull(kv.key()));
        }
        history_.reads.push_back(std::move(read));
      });
}

void FormingWorld::ClientTick() {
  scheduler_.After(kClientPause, [this] { ClientTick(); });
  ++client_ticks_;
  Put(client_ticks_ % machines(), /*anonymous=*/false);
  ReadAll((client_ticks_ + 1) % machines());
}

void FormingWorld::Resize(size_t via, size_t size) {
  Note(fmt::format("the operator resizes the cluster to {}", size));
  history_.size_min = std::min(history_.size_min, size);
  conclavepb::ResizeRequest request;
  request.set_size(static_cast<uint32_t>(size));
  CallMember(via, {.path = "/conclavepb.Roster/Resize", .message = request.SerializeAsString()},
             {});
}

void FormingWorld::RaiseRevision(size_t via, int64_t revision, std::function<void()> succeeded) {
  Note(fmt::format("the operator raises the revision to {}", revision));
  conclavepb::RaiseRevisionRequest request;
  request.set_revision(revision);
  CallMember(via, {.path = "/conclavepb.Revision/Raise", .message = request.SerializeAsString()},
             [succeeded = std::move(succeeded)](std::string_view) { succeeded(); });
}

void FormingWorld::RemoveMember(size_t via, uint64_t member) {
  Note(fmt::format("the operator removes {:x}", member));
  history_.removals_requested.insert(member);
  etcdserverpb::MemberRemoveRequest request;
  request.set_id(member);
  CallMember(via,
             {.path = "/etcdserverpb.Cluster/MemberRemove", .message = request.SerializeAsString()},
             {});
}

// ---- Recording. ----

void FormingWorld::OnStep(size_t machine, std::string_view text) {
  Note(fmt::format("n{}: {}", machine, text));
  ++steps_;
  Put(machine, /*anonymous=*/options_.auth);
}

void FormingWorld::OnFault(size_t machine, std::string_view text) {
  Note(fmt::format("n{} {}", machine, text));
  RecordPeriods();
}

void FormingWorld::OnFailure(size_t machine, std::string_view text) {
  history_.failures.push_back(fmt::format("n{}: {}", machine, text));
  Note(history_.failures.back());
}

void FormingWorld::OnVoters(uint64_t cluster, uint64_t index, std::set<uint64_t> ids) {
  const History::Voters* const last = LastVoters(history_, cluster);
  if (last != nullptr && (index <= last->index || ids == last->ids)) return;
  Note(fmt::format("cluster {:x} has the voters {:x}", cluster, fmt::join(ids, " ")));
  history_.voters.push_back({Now(), cluster, index, std::move(ids)});
}

void FormingWorld::RecordPeriods() {
  for (size_t i = 0; i < machines(); ++i) {
    const Machine& one = *machines_[i];
    bool out = !one.running() || one.paused();
    for (size_t other = 0; other < machines(); ++other) out |= network_.IsCut(i, other);
    RecordPeriod(history_.outages, i, out, Now());
    RecordPeriod(history_.waits, i, one.waiting() && !one.replica(), Now());
  }
}

}  // namespace conclave::sim::forming
