// Candidates in a simulated cluster, and what a test does to them: cuts them off, deletes their
// keys, revokes their leases. Tests only, on their one thread.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "client/proto/rpc.pb.h"
#include "conclave/election.h"
#include "jepsen-style-tests/simulator/tests/recipe_test.h"

namespace conclave::sim {

inline constexpr char kName[] = "jobs/leader";
inline constexpr std::chrono::milliseconds kTtl{10000};

class ElectionTest : public RecipeTest {
 protected:
  conclave::Election Election(const std::string& process, HoldOptions options = {}) {
    if (options.value.empty()) options.value = process;
    return {client(process), kName, std::move(options)};
  }
  Hold Lead(const std::string& process) {
    absl::StatusOr<Hold> hold = Await(Election(process).Campaign());
    EXPECT_TRUE(hold.ok()) << hold.status();
    return *std::move(hold);
  }
  // Stands behind those who are there, and is in the queue when this returns.
  Waiting<Hold> Stand(const std::string& process) {
    const size_t before = Keys().size();
    Waiting<Hold> waiting(Election(process).Campaign());
    EXPECT_TRUE(RunUntil([&] { return Keys().size() > before; }));
    Run(Seconds(1));
    return waiting;
  }
  // The candidates' pairs, oldest first.
  std::vector<KeyValue> Keys() {
    const auto listing = Await(client("admin").List(
        conclave::Keys::Prefix(std::string(kName) + "/"), {.order = Order::kByCreation}));
    EXPECT_TRUE(listing.ok()) << listing.status();
    return listing.ok() ? listing->pairs : std::vector<KeyValue>();
  }
  void Delete(const std::string& key) { EXPECT_TRUE(Await(client("admin").Delete(key)).ok()); }
  void Revoke(int64_t lease) {
    wire::LeaseRevokeRequest request;
    request.set_id(lease);
    const auto revoked =
        Await(client("admin").Call("/etcdserverpb.Lease/LeaseRevoke", request.SerializeAsString()));
    EXPECT_TRUE(revoked.ok()) << revoked.status();
  }
  // Raises the alarm by hand, or lifts it: it stands for a member that nobody has made room for.
  void SetOutOfSpace(bool out) {
    wire::AlarmRequest request;
    request.set_action(out ? wire::AlarmRequest::ACTIVATE : wire::AlarmRequest::DEACTIVATE);
    request.set_alarm(wire::NOSPACE);
    const auto set =
        Await(client("admin").Call("/etcdserverpb.Maintenance/Alarm", request.SerializeAsString()));
    EXPECT_TRUE(set.ok()) << set.status();
  }
  bool HoldsInStore(const Hold& hold) {
    const auto holds = Await(client("admin").Check(hold.fence()));
    EXPECT_TRUE(holds.ok()) << holds.status();
    return holds.ok() && *holds;
  }
  // Nothing reaches the process any more, or nothing that it sends reaches anybody, or both.
  void CutOff(const std::string& name, bool answers, bool requests) {
    for (size_t i = 0; i < world().size(); ++i) {
      const End member = world().member(i).end();
      if (answers) world().network().Cut(member, process(name).end());
      if (requests) world().network().Cut(process(name).end(), member);
    }
  }
  void Heal() { world().network().HealAll(); }
};

}  // namespace conclave::sim
