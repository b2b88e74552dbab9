#include "client/documents/store/rollout_state.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "client/documents/json_text.h"
#include "client/documents/keys.h"
#include "client/documents/store/background.h"

namespace conclave::config {
namespace {

// Controllers of earlier releases leave the value empty.
Announcement AnnouncementOf(const KeyValue& pair) {
  const auto object = nlohmann::json::parse(pair.value, nullptr, /*allow_exceptions=*/false);
  const auto text = [&](const char* field) {
    return object.contains(field) && object[field].is_string() ? object[field].get<std::string>()
                                                               : std::string();
  };
  const auto number = [&](const char* field) {
    const bool valid = object.contains(field) && object[field].is_number_integer();
    return valid ? object[field].get<std::int64_t>() : 0;
  };
  return {.member = text("member"),
          .user = text("user"),
          .percent = static_cast<int>(std::clamp<std::int64_t>(number("percent"), 0, 100)),
          .bake_ends_ms = number("bake_ends_ms")};
}

}  // namespace

std::string ClusterControllerKey(std::string_view name) {
  return ConductorsName(name) + "/cluster";
}

std::string ToJson(const Announcement& announcement) {
  nlohmann::json object = nlohmann::json::object();
  if (!announcement.member.empty()) object["member"] = announcement.member;
  if (!announcement.user.empty()) object["user"] = announcement.user;
  if (announcement.bake_ends_ms != 0) {
    object["percent"] = announcement.percent;
    object["bake_ends_ms"] = announcement.bake_ends_ms;
  }
  return JsonText(object);
}

Txn ReadElectionTxn(std::string_view name) {
  Txn txn;
  txn.Then(
      GetOp(Keys::Prefix(ConductorsName(name) + "/"), {.limit = 1, .order = Order::kByCreation}));
  txn.Then(GetOp(ClusterControllerKey(name)));
  return txn;
}

RolloutState StateOfRollout(const Stage& stage, const TxnResult& election, std::int64_t now_ms) {
  const std::vector<KeyValue>& elected = std::get<Listing>(election.results.at(0)).pairs;
  const std::vector<KeyValue>& cluster = std::get<Listing>(election.results.at(1)).pairs;
  if (elected.empty()) return {.stopped = stage.stopped, .note = stage.note};
  RolloutState state{.controller = "client", .handed_over = !cluster.empty(), .note = stage.note};
  if (state.handed_over) {
    if (cluster.front().key == elected.front().key) state.controller = "cluster";
    Announcement of_cluster = AnnouncementOf(cluster.front());
    state.member = std::move(of_cluster.member);
    state.user = std::move(of_cluster.user);
  }
  const Announcement announced = AnnouncementOf(elected.front());
  if (announced.bake_ends_ms <= 0 || announced.percent != stage.percent) return state;
  // The clocks of the controller and the caller may differ.
  const std::int64_t bake_s = std::max(stage.bake_s, 0);
  const std::int64_t left_ms =
      std::clamp<std::int64_t>(announced.bake_ends_ms - now_ms, 0, 1000 * bake_s);
  const auto later = std::ranges::count_if(stage.steps, [&](int s) { return s > stage.percent; });
  state.bake_seconds_left = (left_ms + 999) / 1000;
  state.seconds_left = *state.bake_seconds_left + later * bake_s;
  return state;
}

Co<absl::StatusOr<RolloutState>> ReadRolloutState(Backend& backend, std::string name) {
  if (absl::Status status = CheckName(name); !status.ok()) co_return status;
  Txn txn = ReadElectionTxn(name);
  txn.Then(GetOp(StageKey(name)));
  Co<absl::StatusOr<TxnResult>> read = backend.Commit(std::move(txn), Backend::Retry::kSafe);
  absl::StatusOr<TxnResult> result = co_await read;
  if (!result.ok()) co_return result.status();
  Co<absl::StatusOr<RolloutState>> parse = InBackground<RolloutState>(
      backend,
      [name, found = *std::move(result),
       now_ms = backend.WallMilliseconds()]() -> absl::StatusOr<RolloutState> {
        const std::vector<KeyValue>& pairs = std::get<Listing>(found.results.back()).pairs;
        if (pairs.empty()) {
          return absl::FailedPreconditionError("no version of " + name + " is being rolled out");
        }
        const absl::StatusOr<Stage> stage = ParseStage(pairs.front().value);
        if (!stage.ok()) return stage.status();
        RolloutState state = StateOfRollout(*stage, found, now_ms);
        state.mod_revision = pairs.front().mod_revision;
        for (const KeyValue& elected : std::get<Listing>(found.results.front()).pairs) {
          state.mod_revision = std::max(state.mod_revision, elected.mod_revision);
        }
        return state;
      });
  absl::StatusOr<RolloutState> parsed = co_await parse;
  co_return parsed;
}

}  // namespace conclave::config
