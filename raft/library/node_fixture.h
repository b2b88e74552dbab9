// Runs several members through the public interface, in one process and on loopback. Each has a
// state machine that appends its commands. Tests only.
#pragma once

#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>  // tidy: allow(third-party) to find a free port
#include <unistd.h>      // tidy: allow(third-party) likewise

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <future>
#include <map>
#include <memory>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include "conclave/raft.h"

namespace conclave::raft {

// Appends each command, and returns the new length.
struct Journal : StateMachine {
  std::string Apply(uint64_t index, std::string_view command) override {
    indexes.push_back(index);
    text += command;
    return std::to_string(text.size());
  }
  absl::Status Save(std::ostream& out) const override {
    out << text;
    return absl::OkStatus();
  }
  absl::Status Restore(std::istream& in) override {
    text.assign(std::istreambuf_iterator<char>(in), {});
    return absl::OkStatus();
  }
  std::function<absl::Status(std::ostream&)> SaveInBackground() const override {
    if (saves_throw) throw std::runtime_error("no view");  // tidy: allow(exceptions) as a user
    return view;
  }

  std::string text;
  std::vector<uint64_t> indexes;  // of the commands that this object has applied
  std::atomic<bool> saves_throw = false;
  std::function<absl::Status(std::ostream&)> view;
};

// Returns an address that no other test uses: a free port of this process's own loopback address.
inline std::string FreeAddress() {
  const auto pid = static_cast<uint32_t>(getpid());
  static std::atomic<int> next_port = 7000;
  for (;;) {
    const int port = next_port++;
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(port);
    address.sin_addr.s_addr = htonl(0x7f400000 | (pid & 0x3fffff));
    const int probe = socket(AF_INET, SOCK_STREAM, 0);
    const bool is_free = bind(probe, reinterpret_cast<sockaddr*>(&address), sizeof(address)) == 0;
    close(probe);
    if (!is_free) continue;
    return "127." + std::to_string(0x40 | (pid >> 16 & 0x3f)) + "." +
           std::to_string(pid >> 8 & 0xff) + "." + std::to_string(pid & 0xff) + ":" +
           std::to_string(port);
  }
}

template <typename Condition>
bool Eventually(Condition condition) {
  for (int i = 0; i < 6000; ++i) {
    if (condition()) return true;
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  return false;
}

class RaftNodeTest : public ::testing::Test {
 protected:
  struct Running {
    Journal journal;
    std::unique_ptr<Node> node;
  };

  RaftNodeTest() { EXPECT_NE(mkdtemp(directory_.data()), nullptr); }
  ~RaftNodeTest() override {
    running_.clear();
    std::filesystem::remove_all(directory_);
  }

  Options OptionsOf(uint64_t id) const {
    return {.id = id,
            .members = addresses_,
            .directory = directory_ + "/" + std::to_string(id),
            .request_timeout = std::chrono::seconds(30),
            .snapshot_every = snapshot_every_};
  }

  absl::Status Start(const Options& options) {
    auto member = std::make_unique<Running>();
    auto node = Node::Start(options, &member->journal);
    if (!node.ok()) return node.status();
    member->node = *std::move(node);
    running_[options.id] = std::move(member);
    return absl::OkStatus();
  }

  void StartCluster(uint64_t size) {
    for (uint64_t id = 1; id <= size; ++id) addresses_[id] = FreeAddress();
    std::vector<std::future<absl::Status>> created(size);
    for (uint64_t id = 1; id <= size; ++id)
      created[id - 1] = std::async(Node::Create, OptionsOf(id));
    for (auto& status : created) ASSERT_EQ(status.get(), absl::OkStatus());
    for (uint64_t id = 1; id <= size; ++id) ASSERT_EQ(Start(OptionsOf(id)), absl::OkStatus());
  }

  void Join(uint64_t id) {
    Options options = OptionsOf(id);
    options.join = true;
    ASSERT_EQ(Start(options), absl::OkStatus());
  }

  Node& node(uint64_t id) { return *running_.at(id)->node; }

  bool IsVoter(uint64_t id) {
    const std::vector<NodeStatus::Member> members = node(id).status().members;
    return std::ranges::any_of(
        members, [id](const auto& member) { return member.id == id && member.voter; });
  }

  std::string Read(uint64_t id) {
    std::string text;
    EXPECT_EQ(node(id).Read([&] { text = running_.at(id)->journal.text; }), absl::OkStatus());
    return text;
  }

  void Append(uint64_t id, int count, const std::string& text = "x") {
    for (int i = 0; i < count; ++i) ASSERT_EQ(node(id).Submit(text).status(), absl::OkStatus());
  }

  // Appends until both members have compacted the log that the others have.
  void OutrunStoppedMembers(uint64_t first, uint64_t second) {
    const uint64_t behind = node(first).status().commit_index;
    while (std::min(node(first).status().snapshot_index, node(second).status().snapshot_index) <
           behind + 100) {
      Append(first, 10, std::string(10'000, 'y'));
    }
  }

  std::string directory_ = std::filesystem::temp_directory_path() / "conclave-raft-XXXXXX";
  uint64_t snapshot_every_ = 20;
  std::map<uint64_t, std::string> addresses_;
  std::map<uint64_t, std::unique_ptr<Running>> running_;
};

}  // namespace conclave::raft
