#include "jepsen-style-tests/simulator/library/world.h"

#include <fmt/format.h>
#include <algorithm>
#include <deque>
#include <utility>
#include "raft/library/recovery.h"

namespace conclave::sim::library {

namespace {

using Purpose = raft::library::Storage::Purpose;

constexpr size_t kEntryBytes = 51;  // raft::EntryBytes of every command
constexpr size_t kEventsShown = 12;

// Returns limits that a few dozen commands reach.
server::ReplicaOptions SmallLimits(uint64_t seed) {
  server::ReplicaOptions limits{.seed = seed};
  limits.core.append_entries_max = 8;
  limits.flow.window_bytes = 8 * kEntryBytes;
  limits.flow.follower_bytes_max = limits.flow.deferred_bytes_max = 16 * kEntryBytes;
  limits.snapshot_source.held_back_bytes_max = kHeldEntriesMax * kEntryBytes;
  limits.snapshot_source.idle_max = Seconds(1);
  limits.snapshot_fetcher.call_timeout = limits.snapshot_fetcher.source_lost_after =
      Milliseconds(500);
  limits.snapshot_fetcher.rest = limits.snapshot_fetcher.rest_without_space = Milliseconds(50);
  return limits;
}

}  // namespace

Process::Process(Scheduler* scheduler, Random* random, MemberLane::Observer observer)
    : lane(scheduler, {}, std::move(observer)),
      apply(&lane, random, std::chrono::microseconds(200)),
      background(&lane, random, Milliseconds(2)),
      save(&lane, random, Milliseconds(15)) {}

Process::~Process() {
  lane.End();
  if (member != nullptr) member->Stop();
}

World::World(Checker* checker, uint64_t seed)
    : checker_(checker),
      random_(seed),
      wire_{{&scheduler_, {}, random_.Stream("network")}},
      snapshot_every_(random_.Between(10, 25)) {}

World::~World() {
  for (auto& [id, machine] : machines_) machine.process = nullptr;
  scheduler_.Clear();  // its tasks may have open files
}

Machine& World::AddMachine(uint64_t listed) {
  const uint64_t id = machines_.size() + 1;
  Machine& machine = machines_.try_emplace(id, random_.Next()).first->second;
  machine.options = {.id = id,
                     .directory = "data",
                     .election_timeout = std::chrono::milliseconds(300),
                     .request_timeout = std::chrono::seconds(1),
                     .snapshot_every = snapshot_every_,
                     .snapshot_every_bytes = snapshot_every_ * kEntryBytes,
                     .create_if_missing = false};
  for (uint64_t member = 1; member <= listed; ++member)
    machine.options.members[member] = std::to_string(member);
  machine.options.log = [this, &machine](std::string_view line) {
    Note(fmt::format("member {}: {}", machine.id(), line));
    if (line.starts_with("cannot save") && !machine.disk_was_full &&
        !line.ends_with(kInjectedFailure))
      checker_->Fail(std::string(line));
  };
  machine.options.on_leader_ready = [this, &machine](uint64_t term) {
    machine.process->ready_term = raft::Term(term);
    if (machine.member().machine().applied().position.term.value() >= term) return;
    Fail("on_leader_ready ran before the leader had caught up");
  };
  machine.disk.SetFuseObserver([&machine] { machine.process->lane.Silence(); });
  return machine;
}

std::vector<Machine*> World::Running() {
  std::vector<Machine*> running;
  for (auto& [id, machine] : machines_) {
    if (machine.running()) running.push_back(&machine);
  }
  return running;
}

Process& World::Boot(Machine& machine) {
  Kill(machine, /*power_loss=*/machine.disk.fuse_blown());
  const auto ended = [this, &machine](const ProcessEnded& end) {
    if (!end.bug && machine.disk_was_full) return;
    Fail(fmt::format("member {} exited: {}", machine.id(), end.what));
  };
  machine.disk_was_full = machine.disk.full();
  machine.process = std::make_unique<Process>(
      &scheduler_, &random_,
      MemberLane::Observer{[this, &machine] { CheckQueue(machine); }, ended});
  Process& process = *machine.process;
  process.links = std::make_shared<Links>(&wire_, raft::NodeId(machine.id()), &process.lane);
  process.host = {.options = &machine.options,
                  .main = &process.lane,
                  .apply = &process.apply,
                  .background = &process.background,
                  .save = &process.save,
                  .clock = &process.apply,
                  .fs = &machine.disk,
                  .network = process.links.get(),
                  .run_main = [this] { Run(Milliseconds(5)); },
                  .replica = SmallLimits(random_.Next()),
                  .unsaved_step_bytes_min = 0};
  process.host.wal.segment_bytes = process.host.wal.reserve_bytes = 4096;
  return process;
}

absl::Status World::Create(Machine& machine) {
  Process& process = Boot(machine);
  return process.storage.Open(process.host, Purpose::kCreate);
}

absl::Status World::Recover(Machine& machine) {
  Note(fmt::format("recovering from member {}", machine.id()));
  Process& process = Boot(machine);
  return raft::library::RecoverCluster(process.host, process.storage).status();
}

absl::Status World::Start(Machine& machine) {
  Process& process = Boot(machine);
  process.state.emplace(checker_, &machine.saves_fail, [&] {
    process.apply.Spend(machine.apply_time);
    if (process.member == nullptr) return std::optional<raft::Term>();
    return std::optional(process.member->machine().applied().position.term);
  });
  absl::Status status = process.storage.Open(process.host, Purpose::kStart);
  if (status.ok()) status = LoadState(process.host, process.storage, *process.state);
  Note(fmt::format("starting member {}: {}", machine.id(), status.ToString()));
  if (!status.ok()) return status;
  process.member = std::make_unique<Member>(process.host, &process.storage, &*process.state);
  return process.member->Start();
}

void World::Kill(Machine& machine, bool power_loss) {
  if (machine.running())
    Note(fmt::format("member {} {}", machine.id(), power_loss ? "loses power" : "crashes"));
  machine.process = nullptr;
  power_loss ? machine.disk.Crash(random_) : machine.disk.Kill();
}

// Flow control limits the entries that the replica counts as not applied, and only those.
void World::CheckQueue(const Machine& machine) {
  if (!machine.running()) return;
  const raft::Core& core = machine.member().core();
  if (machine.member().machine().queued() <= core.commit() - core.applied()) return;
  Fail(fmt::format("the apply queue of member {} exceeds its bound", machine.id()));
}

void World::SendRequest(Machine& machine) {
  Process& process = *machine.process;
  if (random_.OneIn(5)) {
    const auto query = [this, &process, needed = checker_->acknowledged()] {
      if (process.state->position() < needed) Fail("a linearizable read is stale");
    };
    return process.lane.Deliver([&process, query] {
      process.member->Read(/*linearizable=*/true, query,
                           Reply<absl::Status>([](const absl::Status&) {}));
    });
  }
  const std::optional<raft::Term> term = random_.OneIn(2) ? process.ready_term : std::nullopt;
  const std::string command = checker_->NewCommand(term);
  const auto check = [this, &process, term, command](const Member::Result& result) {
    checker_->OnResult(command, result);
    if (!absl::IsFailedPrecondition(result.status()) || !process.member->serving()) return;
    if (process.member->core().leading() && process.member->core().term() == term)
      Fail("the leader of a term rejected a command of SubmitInTerm");
  };
  process.lane.Deliver([&process, term, command, check] {
    process.member->Submit(command, term, Reply<Member::Result>(check));
  });
}

void World::Run(Duration time) {
  const Instant end = scheduler_.Now() + time;
  do {
    if (!checker_->failure().empty()) throw Aborted();
  } while (scheduler_.RunNext(end));
}

void World::Await(const std::string& what, const std::function<bool()>& condition) {
  const Instant deadline = scheduler_.Now() + Seconds(30);
  while (!condition()) {
    Expect(scheduler_.Now() < deadline, "timed out waiting for " + what);
    Run(Milliseconds(20));
  }
}

void World::Fail(std::string failure) {
  const std::deque<std::string>& events = trace_.last_lines();
  failure += "\nLast events:";
  for (size_t i = events.size() - std::min(events.size(), kEventsShown); i < events.size(); ++i)
    failure += "\n  " + events[i];
  checker_->Fail(failure);
}

void World::Expect(bool holds, const std::string& failure) {
  if (holds) return;
  Fail(failure);
  throw Aborted();
}

}  // namespace conclave::sim::library
