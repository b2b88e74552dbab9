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
#include "client/ctl/go_text.h"
#include "conclave/election.h"

namespace conclave::ctl {
namespace {

struct ElectionQueue {
  std::vector<KeyValue> candidates;     // the leader first
  wire::LeaseTimeToLiveResponse lease;  // the leader's
};

// Returns true for JSON and false for text.
bool ElectionAsJson(const Tool& tool) {
  const std::string& format = tool.options().format;
  if (format == "simple" || format == "json") return format == "json";
  throw Failure(kBadFeature,
                "--status and --step-down do not support the output format " + Quoted(format),
                "Use simple or json.");
}

ElectionQueue ReadElection(Tool& tool, const std::string& name) {
  const auto listing =
      tool.client().List(Keys::Prefix(name + "/"), {.order = Order::kByCreation}).Wait();
  if (!listing.ok()) tool.Fail(listing.status());
  ElectionQueue queue{.candidates = listing->pairs, .lease = {}};
  if (queue.candidates.empty() || queue.candidates[0].lease == 0) return queue;
  wire::LeaseTimeToLiveRequest request;
  request.set_id(queue.candidates[0].lease);
  queue.lease = tool.Call<wire::LeaseTimeToLiveResponse>("Lease/LeaseTimeToLive", request);
  queue.lease.set_ttl(std::max<std::int64_t>(0, queue.lease.ttl()));
  return queue;
}

void RequireLeader(const std::string& name, const ElectionQueue& queue) {
  if (queue.candidates.empty()) throw Failure(kError, Quoted(name) + " has no candidates");
  if (queue.candidates[0].lease != 0) return;
  throw Failure(kError, fmt::format("the key {} blocks the election, because it has no lease and "
                                    "never expires; delete it or use another name",
                                    Quoted(queue.candidates[0].key)));
}

void PrintElectionJson(const ElectionQueue& queue) {
  using Json = nlohmann::json;
  Json all{{"leader", nullptr}, {"waiting", Json::array()}};
  for (const KeyValue& pair : queue.candidates) {
    const Json candidate{{"value", pair.value}, {"token", pair.create_revision}, {"key", pair.key}};
    if (&pair != queue.candidates.data()) {
      all["waiting"].push_back(candidate);
    } else if (pair.lease != 0) {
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
    if (&pair != queue.candidates.data()) {
      Print(fmt::format("waiting  {}\n", candidate));
    } else if (pair.lease != 0) {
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

int AskToStepDown(Tool& tool, const std::string& name) {
  const bool json = ElectionAsJson(tool);
  const ElectionQueue before = ReadElection(tool, name);
  RequireLeader(name, before);
  const std::string leader = Quoted(before.candidates[0].value);
  const auto limit = std::chrono::ceil<std::chrono::seconds>(
      std::chrono::seconds(before.lease.grantedttl()) + tool.client().timeout());
  Future<std::optional<Candidate>> request = Election(tool.client(), name).StepDown();
  if (!request.WaitFor(std::chrono::seconds(1))) {
    PrintNotice(fmt::format("waiting up to {} s for {} to stop", limit.count(), leader));
  }
  if (!request.WaitFor(limit)) {
    throw Failure(kError, fmt::format("{} still leads; etcd's clients and releases before 0.4.0 "
                                      "ignore the request, so stop that process instead",
                                      leader));
  }
  const absl::StatusOr<std::optional<Candidate>> former = request.Wait();
  if (!former.ok()) tool.Fail(former.status());
  if (!json)
    Print(fmt::format("{} has stepped down\n", *former ? Quoted((*former)->value) : leader));
  const ElectionQueue after = ReadElection(tool, name);
  (json ? PrintElectionJson : PrintElectionText)(after);
  if (after.candidates.empty()) Warn("no other candidate was waiting");
  return kDone;
}

}  // namespace conclave::ctl
