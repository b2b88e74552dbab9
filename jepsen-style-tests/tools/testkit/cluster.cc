#include "conclave/testing/cluster.h"

#include <stdexcept>
#include <thread>
#include <utility>

#include "jepsen-style-tests/tools/testkit/cluster_process.h"
#include "nlohmann/json.hpp"

namespace conclave::testing {
namespace {

constexpr std::chrono::seconds kLeaderMax{10};
constexpr std::chrono::milliseconds kLookAgain{20};

}  // namespace

ClusterMember::ClusterMember(ClusterProcess* process, std::string name)
    : process_(process), name_(std::move(name)) {}

void ClusterMember::Do(std::string_view what) const {
  process_->Ask({{"do", what}, {"member", name_}});
}

void ClusterMember::Pause() const { Do("pause"); }
void ClusterMember::Resume() const { Do("resume"); }
void ClusterMember::Kill() const { Do("kill"); }
void ClusterMember::Start() const { Do("start"); }
void ClusterMember::FullDisk() const { Do("full_disk"); }
void ClusterMember::CutClients() const { Do("cut_clients"); }
void ClusterMember::SlowDisk(std::chrono::milliseconds longer) const {
  process_->Ask({{"do", "slow_disk"}, {"member", name_}, {"ms", longer.count()}});
}

Cluster::Cluster(const ClusterOptions& options)
    : process_(std::make_unique<ClusterProcess>(options)) {}
Cluster::~Cluster() = default;

Client Cluster::Connect(ClientOptions options) const {
  options.endpoints = endpoints();
  return Client(std::move(options));
}

const std::vector<std::string>& Cluster::endpoints() const { return process_->endpoints(); }
int Cluster::size() const { return static_cast<int>(process_->members().size()); }

ClusterMember Cluster::member(int index) const {
  if (index < 0 || index >= size()) {
    throw std::runtime_error("the cluster has no member " + std::to_string(index) + " of " +
                             std::to_string(size()));
  }
  return {process_.get(), process_->members()[static_cast<size_t>(index)]};
}

ClusterMember Cluster::leader() const {
  const auto until = std::chrono::steady_clock::now() + kLeaderMax;
  while (true) {
    const nlohmann::json status = process_->Ask({{"do", "status"}});
    const nlohmann::json& leader = status.at("leader");
    if (leader.is_string()) return {process_.get(), leader.get<std::string>()};
    if (std::chrono::steady_clock::now() >= until) {
      throw std::runtime_error("the cluster has no leader");
    }
    std::this_thread::sleep_for(kLookAgain);
  }
}

void Cluster::Cut(int a, int b) const {
  process_->Ask({{"do", "cut"}, {"from", member(a).name()}, {"to", member(b).name()}});
}

void Cluster::Delay(int a, int b, std::chrono::milliseconds longer) const {
  process_->Ask({{"do", "delay"},
                 {"from", member(a).name()},
                 {"to", member(b).name()},
                 {"ms", longer.count()}});
}

void Cluster::Heal() const {
  process_->Ask({{"do", "heal"}});
  process_->Ask({{"do", "wait"}});
}

}  // namespace conclave::testing
