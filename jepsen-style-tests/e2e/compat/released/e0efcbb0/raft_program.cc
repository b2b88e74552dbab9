// Uses all that release e0efcbb0 added to conclave::raft. Do not adapt it to later changes.
// It runs in the unpacked raft.tar.xz, and takes four free addresses. The counter example of that
// release wrote the data: three members added 1 to 250, saved snapshots, and were killed.
#include <conclave/raft.h>
#include <conclave/raft_testing.h>
#include <conclave/raft_tls.h>

#include <array>
#include <atomic>
#include <thread>

#include "jepsen-style-tests/e2e/compat/released/expect.h"

namespace {

using conclave::raft::Node;
using conclave::raft::Options;
using released::Must;
using namespace std::chrono_literals;

constexpr uint64_t kRecordedSum = 250 * 251 / 2;

std::atomic<int> views_saved = 0;
std::atomic<uint64_t> ready_term = 0;

struct Counter : conclave::raft::StateMachine {
  std::string Apply(uint64_t /*index*/, std::string_view command) override {
    value += std::stoull(std::string(command));
    return std::to_string(value);
  }
  absl::Status Save(std::ostream& out) const override {
    out << value;
    return absl::OkStatus();
  }
  std::function<absl::Status(std::ostream& out)> SaveInBackground() const override {
    return [copy = value](std::ostream& out) {
      ++views_saved;
      out << copy;
      return absl::OkStatus();
    };
  }
  absl::Status Restore(std::istream& in) override {
    restored = true;
    return in >> value ? absl::OkStatus() : absl::DataLossError("expected a number");
  }

  uint64_t value = 0;
  bool restored = false;
};

Options OptionsOf(uint64_t id, char** addresses) {
  return {.id = id,
          .members = {{1, addresses[1]}, {2, addresses[2]}, {3, addresses[3]}},
          .directory = "data" + std::to_string(id),
          .request_timeout = 50s,
          .log = [](std::string_view line) { std::cerr << std::string(line) + '\n'; },
          .create_if_missing = false,
          .snapshot_log_percent = 100,
          .on_leader_ready = [](uint64_t term) { ready_term = term; }};
}

void UseFields() {
  const conclave::raft::TlsOptions t{"cert", "key", "ca", {"name"}};
  EXPECT(t.cert_file == "cert" && t.key_file == "key" && t.trusted_ca_file == "ca");
  EXPECT(t.allowed_common_names.at(0) == "name");
  const std::shared_ptr<const Options::Security> tls = conclave::raft::MutualTls(t);
  const Options o{1, {}, "", "", true, 2ms, 3ms, 4, 5, {}, {}, false, 6, [](uint64_t) {}, tls};
  EXPECT(!o.create_if_missing && o.snapshot_log_percent == 6);
  EXPECT(o.on_leader_ready && o.security == tls);
  const Node::Progress p{1, true, false, 2, 3, true};
  EXPECT(p.id == 1 && p.learner && !p.connected);
  EXPECT(p.match_index == 2 && p.match_term == 3 && p.needs_snapshot);
}

void UseLearner(Node& node, const char* address) {
  absl::Status added;
  // The call fails until both peers have connected to this member.
  while (absl::IsFailedPrecondition(added = node.AddLearner(4, address)))
    std::this_thread::sleep_for(10ms);
  Must(added);
  const std::vector<Node::Progress> progress = node.progress();
  EXPECT(progress.size() == 4 && progress[0].connected && !progress[0].learner);
  EXPECT(progress[3].id == 4 && progress[3].learner && !progress[3].connected);
  Must(node.PromoteLearner(4));
  EXPECT(absl::IsNotFound(node.PromoteLearner(2)));
}

void OpenRecordedCluster(char** addresses) {
  std::array<Counter, 3> counters;
  std::array<std::unique_ptr<Node>, 3> nodes;
  const auto is_recorded = [&](size_t i) {
    EXPECT(counters[i].restored && counters[i].value == kRecordedSum);
  };
  for (size_t i = 0; i < nodes.size(); ++i) {
    nodes[i] = Must(Node::Start(OptionsOf(i + 1, addresses), &counters[i]));
    // The first member has no leader yet, so it needs the recorded file `applied` for this.
    Must(nodes[i]->ReadStale([&] { is_recorded(i); }));
  }
  for (size_t i = 0; i < nodes.size(); ++i) Must(nodes[i]->Read([&] { is_recorded(i); }));
  while (ready_term == 0) std::this_thread::sleep_for(10ms);

  Node& node = *nodes[0];
  EXPECT(Must(node.Submit("1")) == std::to_string(kRecordedSum + 1));
  EXPECT(Must(node.Snapshot()) > 250 && views_saved > 0);
  UseLearner(node, addresses[4]);
}

void RecoverFirstMember(char** addresses) {
  EXPECT(Must(Node::Recover(OptionsOf(1, addresses))) > 250);
  Counter counter;
  const std::unique_ptr<Node> node = Must(Node::Start(OptionsOf(1, addresses), &counter));
  EXPECT(Must(node->Submit("1")) == std::to_string(kRecordedSum + 2));
  EXPECT(node->status().members.size() == 1);
}

void CreateCluster(const char* address) {
  Options options{
      .id = 1, .members = {{1, address}}, .directory = "new", .create_if_missing = false};
  Counter counter;
  EXPECT(absl::IsFailedPrecondition(Node::Start(options, &counter).status()));
  Must(Node::Create(options));
  EXPECT(absl::IsAlreadyExists(Node::Create(options)));
  Must(Node::Start(options, &counter))->Stop();
  options.security = conclave::raft::MutualTls({"missing.crt", "missing.key", "missing-ca.crt"});
  EXPECT(absl::IsInvalidArgument(Node::Start(options, &counter).status()));
}

void SimulateCounter() {
  const conclave::raft::Simulation<Counter> simulation{
      [](std::mt19937_64& random) { return std::to_string(random() % 100); },
      [](const Counter& counter) { return std::to_string(counter.value); },
      [] { return std::make_unique<Counter>(); }, 7, 1};
  EXPECT(simulation.command && simulation.digest && simulation.create);
  EXPECT(simulation.first_seed == 7 && simulation.seeds == 1);
  Must(conclave::raft::Simulate(simulation));
  EXPECT(absl::IsInvalidArgument(conclave::raft::RunSimulation({})));
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 5) return 2;
  UseFields();
  OpenRecordedCluster(argv);
  RecoverFirstMember(argv);
  CreateCluster(argv[4]);
  SimulateCounter();
}
