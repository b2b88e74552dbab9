// `elect --status` and `elect --step-down`.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include <nlohmann/json.hpp>
#include "client/ctl/elect/commands.h"
#include "client/ctl/elect/lease_flags.h"
#include "client/ctl/go_text.h"
#include "client/ctl/reservation.h"
#include "client/recipes/step_down.h"
#include "conclave/election.h"

namespace conclave::ctl {
namespace {

struct ElectionQueue {
  std::vector<KeyValue> candidates;          // the oldest first
  std::string no_leader = {};                // the reason, if there is no leader
  wire::LeaseTimeToLiveResponse lease = {};  // the leader's

  bool Leads(const KeyValue& pair) const { return no_leader.empty() && &pair == candidates.data(); }
};

// Returns true for JSON and false for text.
bool ElectionAsJson(const Tool& tool) {
  const std::string& format = tool.options().format;
  if (format == "simple" || format == "json") return format == "json";
  throw Failure(kBadFeature,
                "--status and --step-down do not support the output format " + Quoted(format),
                "Use simple or json.");
}

// Returns why the oldest key is no leader, or an empty string.
std::string BlockageOf(const std::string& name, const KeyValue& oldest) {
  const std::string key = "the key " + Quoted(oldest.key);
  if (oldest.lease == 0)
    return key + " has no lease and never expires; delete it or use another name";
  if (oldest.key == ReservationKey(name)) return key + " reserves it until --hold-at-least is over";
  return core::IsCandidateKey(name, oldest.key) ? "" : key + " belongs to a longer name";
}

ElectionQueue ReadElection(Tool& tool, const std::string& name) {
  const auto listing =
      tool.client().List(Keys::Prefix(name + "/"), {.order = Order::kByCreation}).Wait();
  if (!listing.ok()) tool.Fail(listing.status());
  ElectionQueue queue{.candidates = listing->pairs};
  queue.no_leader =
      listing->pairs.empty() ? "there are no candidates" : BlockageOf(name, listing->pairs[0]);
  std::erase_if(queue.candidates,
                [&name](const KeyValue& pair) { return !BlockageOf(name, pair).empty(); });
  if (!queue.no_leader.empty()) return queue;
  wire::LeaseTimeToLiveRequest request;
  request.set_id(queue.candidates[0].lease);
  queue.lease = tool.Call<wire::LeaseTimeToLiveResponse>("Lease/LeaseTimeToLive", request);
  queue.lease.set_ttl(std::max<std::int64_t>(0, queue.lease.ttl()));
  return queue;
}

void RequireLeader(const std::string& name, const ElectionQueue& queue) {
  if (queue.no_leader.empty()) return;
  throw Failure(kError, fmt::format("{} has no leader: {}", Quoted(name), queue.no_leader));
}

void PrintElectionJson(const ElectionQueue& queue) {
  using Json = nlohmann::json;
  Json all{{"leader", nullptr}, {"waiting", Json::array()}};
  for (const KeyValue& pair : queue.candidates) {
    const Json candidate{{"value", pair.value}, {"token", pair.create_revision}, {"key", pair.key}};
    if (!queue.Leads(pair)) {
      all["waiting"].push_back(candidate);
    } else {
      all["leader"] = candidate;
      all["leader"]["ttl_seconds"] = queue.lease.grantedttl();
      all["leader"]["seconds_left"] = queue.lease.ttl();
    }
  }
  PrintJsonText(all.dump(-1, ' ', false, Json::error_handler_t::replace) + "\n");
}

void PrintElectionText(const ElectionQueue& queue) {
  for (const KeyValue& pair : queue.candidates) {
    const std::string candidate = fmt::format("{}, token {}, key {}", Quoted(pair.value),
                                              pair.create_revision, Quoted(pair.key));
    if (!queue.Leads(pair)) {
      Print(fmt::format("waiting  {}\n", candidate));
    } else {
      Print(fmt::format("leader   {}, {} of {} s left\n", candidate, queue.lease.ttl(),
                        queue.lease.grantedttl()));
    }
  }
}

}  // namespace

int PrintElection(Tool& tool, const std::string& name) {
  const auto print = ElectionAsJson(tool) ? PrintElectionJson : PrintElectionText;
  const ElectionQueue queue = ReadElection(tool, name);
  print(queue);
  RequireLeader(name, queue);
  return kDone;
}

int AskToStepDown(Tool& tool, const std::string& name, const StepDownFlags& flags) {
  CheckNotNegative("--wait", flags.wait);
  const bool json = ElectionAsJson(tool);
  const ElectionQueue before = ReadElection(tool, name);
  RequireLeader(name, before);
  const KeyValue& oldest = before.candidates[0];
  const std::string leader = Quoted(oldest.value.empty() ? oldest.key : oldest.value);
  const std::chrono::seconds grace =
      flags.force ? std::chrono::seconds(0) : Election::kDefaultGrace;
  const auto limit = std::chrono::ceil<std::chrono::seconds>(flags.wait.value_or(
      std::chrono::seconds(before.lease.grantedttl()) + grace + tool.client().timeout()));
  const Election election(tool.client(), name);
  Future<std::optional<Candidate>> request =
      flags.force ? election.ForceStepDown() : election.StepDown();
  constexpr std::chrono::seconds kSilentWait{1};
  if (!request.WaitFor(kSilentWait)) {
    PrintNotice(fmt::format("waiting up to {} s for {} to stop{}", limit.count(), leader,
                            flags.force ? "" : "; if it hangs, add --force"));
  }
  if (!request.WaitFor(limit - kSilentWait)) {
    throw Failure(kError,
                  fmt::format("cannot confirm that {} has stepped down; {}etcd's clients and "
                              "releases before 0.4.0 ignore the request, so check with --status",
                              leader, flags.force ? "" : "its grace period may be longer, and "));
  }
  const absl::StatusOr<std::optional<Candidate>> former = request.Wait();
  if (!former.ok()) tool.Fail(former.status());
  if (!json) Print(leader + " has stepped down\n");
  try {
    const ElectionQueue after = ReadElection(tool, name);
    (json ? PrintElectionJson : PrintElectionText)(after);
    RequireLeader(name, after);
  } catch (const Failure& failure) {
    Warn(failure.what());  // the step-down itself has succeeded
  }
  return kDone;
}

}  // namespace conclave::ctl
