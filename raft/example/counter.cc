// A replicated counter. Create each member once, and then start it, always with the same addresses:
//
//   counter create 1 data1 localhost:7001 localhost:7002 localhost:7003
//   counter start 1 data1 localhost:7001 localhost:7002 localhost:7003
//
// Then type `add 5`, `get` or `status` into any of them, or `fill` into the leader. Behind a proxy,
// set COUNTER_LISTEN to the address that the process listens on.
#include <conclave/raft.h>

#include <algorithm>
#include <atomic>
#include <charconv>
#include <cstdint>
#include <cstdlib>
#include <iostream>
#include <string>
#include <string_view>

namespace {

// [state-machine]
class Counter : public conclave::raft::StateMachine {
 public:
  std::string Apply(uint64_t /*index*/, std::string_view command) override {
    uint64_t amount = 0;
    const char* const end = command.data() + command.size();
    const auto parsed = std::from_chars(command.data(), end, amount);
    if (parsed.ec != std::errc() || parsed.ptr != end) return "not a number";
    value_ += amount;
    return std::to_string(value_);
  }

  absl::Status Save(std::ostream& out) const override {
    out << value_;
    return absl::OkStatus();
  }

  absl::Status Restore(std::istream& in) override {
    return in >> value_ ? absl::OkStatus() : absl::DataLossError("expected a number");
  }

  uint64_t value() const { return value_; }

 private:
  uint64_t value_ = 0;
};
// [end]

// [leader-work]
// Raises the counter to 100. If a deposed leader did so too, Submit would add the difference twice.
absl::StatusOr<std::string> Fill(conclave::raft::Node& node, const Counter& counter,
                                 uint64_t term) {
  uint64_t missing = 0;
  const absl::Status status =
      node.Read([&] { missing = 100 - std::min<uint64_t>(counter.value(), 100); });
  if (!status.ok()) return status;
  return node.SubmitInTerm(term, std::to_string(missing));
}
// [end]

absl::StatusOr<std::string> Run(conclave::raft::Node& node, const Counter& counter,
                                uint64_t leader_term, const std::string& line) {
  // [requests]
  if (line.starts_with("add ")) return node.Submit(line.substr(4));
  if (line == "get") {
    uint64_t value = 0;
    const absl::Status status = node.Read([&] { value = counter.value(); });
    if (!status.ok()) return status;
    return std::to_string(value);
  }
  // [end]
  if (line == "fill") return Fill(node, counter, leader_term);
  if (line == "status") {
    const conclave::raft::NodeStatus status = node.status();
    return "leader " + std::to_string(status.leader) + " applied " +
           std::to_string(status.applied_index) + " installed " +
           std::to_string(status.snapshots_installed);
  }
  return absl::InvalidArgumentError("expected `add N`, `get`, `fill` or `status`");
}

}  // namespace

int main(int argc, char** argv) {
  // Without a verb, the first start creates the member, as in release 0.4.0.
  const std::string_view verb = argc > 1 ? argv[1] : "";
  const bool has_verb = verb == "create" || verb == "start";
  if (has_verb) {
    --argc;
    ++argv;
  }
  if (argc < 4) {
    std::cerr << "usage: counter create|start ID DIRECTORY HOST:PORT...\n";
    return 2;
  }
  conclave::raft::Options options;
  const std::string_view id = argv[1];
  std::from_chars(id.data(), id.data() + id.size(), options.id);
  options.directory = argv[2];
  for (int i = 3; i < argc; ++i) options.members[i - 2] = argv[i];
  if (const char* listen = std::getenv("COUNTER_LISTEN")) options.listen = listen;
  options.snapshot_every = 100;  // few, so that you can watch snapshots
  options.log = [](std::string_view line) { std::cerr << std::string(line) + '\n'; };

  // [leader-term]
  std::atomic<uint64_t> leader_term = 0;
  options.on_leader_ready = [&](uint64_t term) { leader_term = term; };
  // [end]

  if (has_verb) {
    // [create]
    options.create_if_missing = false;
    if (verb == "create") {
      const absl::Status created = conclave::raft::Node::Create(options);
      std::cerr << created << '\n';
      return created.ok() ? 0 : 1;
    }
    // [end]
  }

  // [start]
  Counter counter;
  const auto node = conclave::raft::Node::Start(options, &counter);
  if (!node.ok()) {
    std::cerr << node.status() << '\n';
    return 1;
  }
  // [end]

  for (std::string line; std::getline(std::cin, line);) {
    const absl::StatusOr<std::string> result = Run(**node, counter, leader_term, line);
    std::cout << (result.ok() ? *result : "error: " + result.status().ToString()) << '\n'
              << std::flush;
  }
}
