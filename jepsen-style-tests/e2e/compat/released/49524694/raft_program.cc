// Uses all of <conclave/raft.h> as release 49524694 had it. Do not adapt it to later changes.
// It runs in the unpacked raft.tar.xz, and takes four free addresses. The counter example of that
// release wrote the data: three members added 1 to 250, saved snapshots, and were killed.
#include <conclave/raft.h>

#include <array>
#include <atomic>
#include <future>
#include <thread>

#include "jepsen-style-tests/e2e/compat/released/expect.h"

namespace {

using conclave::raft::Node;
using conclave::raft::NodeStatus;
using conclave::raft::Options;
using released::Must;
using namespace std::chrono_literals;

constexpr uint64_t kRecordedSum = 250 * 251 / 2;
static_assert(Node::kCommandBytesMax >= 8 << 20);

struct Counter : conclave::raft::StateMachine {
  std::string Apply(uint64_t /*index*/, std::string_view command) override {
    value += std::stoull(std::string(command));
    return std::to_string(value);
  }
  absl::Status Save(std::ostream& out) const override {
    out << value;
    return absl::OkStatus();
  }
  absl::Status Restore(std::istream& in) override {
    restored = true;
    return in >> value ? absl::OkStatus() : absl::DataLossError("expected a number");
  }

  uint64_t value = 0;
  bool restored = false;
};

void UseFields() {
  const Options o{1, {{1, "a:1"}}, "data", "b:2", true, 3ms, 4ms, 5, 6, nullptr, nullptr};
  EXPECT(o.id == 1 && o.directory == "data" && o.listen == "b:2" && o.join);
  EXPECT(o.election_timeout == 3ms && o.request_timeout == 4ms);
  EXPECT(o.snapshot_every == 5 && o.snapshot_every_bytes == 6);
  const NodeStatus s{1, 2, 3, 4, 5, 6, true, {NodeStatus::Member{7, "a:1", true}}};
  EXPECT(s.leader == 1 && s.term == 2 && s.commit_index == 3 && s.applied_index == 4);
  EXPECT(s.snapshot_index == 5 && s.snapshots_installed == 6 && s.removed);
  EXPECT(s.members[0].id == 7 && s.members[0].address == "a:1" && s.members[0].voter);
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 5) return 2;
  UseFields();
  std::atomic<uint64_t> leader = 0;
  std::array<Counter, 3> counters;
  std::array<std::unique_ptr<Node>, 3> nodes;
  for (size_t i = 0; i < nodes.size(); ++i) {
    const Options options{
        .id = i + 1,
        .members = {{1, argv[1]}, {2, argv[2]}, {3, argv[3]}},
        .directory = "data" + std::to_string(i + 1),
        .request_timeout = 50s,
        .on_leader_change =
            [&](uint64_t id, uint64_t /*term*/) {
              if (id != 0) leader = id;
            },
        .log = [](std::string_view line) { std::cerr << std::string(line) + '\n'; }};
    nodes[i] = Must(Node::Start(options, &counters[i]));
  }
  for (size_t i = 0; i < nodes.size(); ++i) {
    Must(
        nodes[i]->Read([&] { EXPECT(counters[i].restored && counters[i].value == kRecordedSum); }));
  }
  while (leader == 0) std::this_thread::sleep_for(10ms);

  Node& node = *nodes[0];
  EXPECT(Must(node.Submit("1")) == std::to_string(kRecordedSum + 1));
  std::promise<std::string> result;
  Must(node.Submit(
      "1", [&](absl::StatusOr<std::string> sum) { result.set_value(Must(std::move(sum))); }));
  EXPECT(result.get_future().get() == std::to_string(kRecordedSum + 2));
  Must(node.ReadStale([&] { EXPECT(counters[0].value == kRecordedSum + 2); }));

  EXPECT(node.status().members.size() == 3);
  Must(node.AddMember(4, argv[4]));
  EXPECT(absl::IsFailedPrecondition(node.TransferLeadership(4)));
  Must(node.RemoveMember(4));
  node.Stop();
}
