// The check "zookeeper", which finds listeners that serve no client. A pure function.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "server/diagnosis/checks.h"

namespace conclave::server::diagnosis {
namespace {

struct ListenerFault {
  std::string cause = {};  // empty if the listener serves
  std::string remedy = {};
  bool awaits_upgrade = false;
};

ListenerFault FaultOfListener(const conclavepb::MemberVitals::ZooKeeper& listener) {
  if (listener.tree_keys_in_use()) {
    return {"the tree needs the keys that begin with zk. or zk/, and etcd clients have such keys",
            "List them with `conclavectl get zk. zk0 --keys-only`, and move them to other names. "
            "The member then enables the tree, which makes that range read-only for good. If you "
            "do not need the listener, remove --listen-zookeeper-urls instead."};
  }
  // The reasons that concern another member end with advice for the log.
  std::string cause = listener.not_serving().substr(0, listener.not_serving().find("; "));
  if (cause.starts_with("conclave: ")) cause.erase(0, cause.find(' ') + 1);
  if (listener.not_serving().ends_with("; upgrade it")) {
    return {cause, "Finish the rolling upgrade. The listener then serves by itself.",
            /*awaits_upgrade=*/true};
  }
  if (cause != listener.not_serving()) {
    return {cause,
            "Start that member, or remove it from the cluster. Every member and replica must be "
            "reachable to enable the tree."};
  }
  if (!cause.empty()) {
    return {cause, "Resolve the other findings. If there are none, read the member's log."};
  }
  if (!listener.requires_auth() || !listener.lacks_auth_method()) return {};
  return {"clients must authenticate, and the listener has neither TLS nor SASL",
          "Give it an https:// URL, --zookeeper-sasl-users-file or --zookeeper-kerberos-keytab. To "
          "admit all clients although etcd authentication is enabled, set "
          "--zookeeper-require-auth=false."};
}

Check CheckWithoutListeners(const ClusterFacts& facts, const std::vector<std::string>& unknown) {
  if (!facts.tree) return Skipped("zookeeper", "The ZooKeeper listener is not in use.");
  Check check = Passed("zookeeper", "No member has the listener, and the tree is empty.");
  if (!unknown.empty() || facts.tree->nodes == 0) return NotCheckedOn(std::move(check), unknown);
  AddFinding(check, health::kNotice, "",
             fmt::format("The store has {}, but no member listens for ZooKeeper clients.",
                         Counted(facts.tree->nodes, "znode")),
             "Start the members with --listen-zookeeper-urls. If you no longer need the nodes, "
             "delete them with a ZooKeeper client before you remove that flag.");
  return check;
}

}  // namespace

Check ZooKeeperCheck(const ClusterFacts& facts) {
  std::vector<std::string> unknown;
  std::vector<std::string> serving;
  std::vector<std::pair<std::string, ListenerFault>> faults;
  for (const MemberFacts& member : facts.members) {
    // A learner serves no clients by design, and the check "members" reports it.
    if (!member.votes && !member.is_replica) continue;
    if (!member.vitals || !member.vitals->has_zookeeper()) {
      unknown.push_back(member.name);
    } else if (member.vitals->zookeeper().listening()) {
      ListenerFault fault = FaultOfListener(member.vitals->zookeeper());
      if (fault.cause.empty()) {
        serving.push_back(member.name);
      } else {
        faults.emplace_back(member.name, std::move(fault));
      }
    }
  }
  if (serving.empty() && faults.empty()) return CheckWithoutListeners(facts, unknown);
  Check check =
      Passed("zookeeper", fmt::format("ZooKeeper clients are served by {}, and have {}.",
                                      fmt::join(serving, ", "),
                                      Counted(facts.tree ? facts.tree->sessions : 0, "session")));
  // A rolling upgrade waits for a healthy status between restarts, and must be able to finish.
  const bool awaits_upgrade =
      std::ranges::any_of(faults, [](const auto& each) { return each.second.awaits_upgrade; });
  // A member that has not reported may serve, unless the tree is disabled.
  const bool none_serves = serving.empty() && (unknown.empty() || !facts.tree);
  const health::Severity severity = none_serves ? health::kDanger : health::kFault;
  for (const auto& [name, fault] : faults) {
    AddFinding(check, awaits_upgrade ? health::kNotice : severity, name,
               fmt::format("{} serves no ZooKeeper client: {}.", name, fault.cause), fault.remedy);
  }
  return NotCheckedOn(std::move(check), unknown);
}

}  // namespace conclave::server::diagnosis
