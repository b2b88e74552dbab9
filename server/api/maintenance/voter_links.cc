#include "server/api/maintenance/probes.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "base/text.h"
#include "fmt/format.h"
#include "kvstore/proto/diagnosis.pb.h"

namespace conclave::server {
namespace {

struct LinkSurvey {
  void OnVitals(uint64_t voter, const absl::StatusOr<std::string>& response) {
    conclavepb::MemberVitals vitals;
    if (response.ok() && vitals.ParseFromString(*response)) {
      live.insert(voter);
      live.insert(vitals.connected_peers().begin(), vitals.connected_peers().end());
      if (std::ranges::count(vitals.connected_peers(), own_id) != 0) linked.insert(voter);
    } else if (absl::IsUnimplemented(response.status())) {
      linked.insert(voter);  // an earlier release, which accepts a member at any address
    }
    FinishOne();
  }

  void FinishOne() {
    if (--pending > 0) return;
    for (const uint64_t id : voters) {
      const bool is_needed = live.contains(id) || linked.size() <= voters.size() / 2;
      if (!is_needed || linked.contains(id)) continue;
      return done(absl::UnavailableError(fmt::format(
          "this member and voter {} are not connected in both directions yet; their logs have the "
          "cause, such as an old address in a DNS cache",
          HexId(id))));
    }
    done(absl::OkStatus());
  }

  uint64_t own_id = 0;
  std::set<uint64_t> voters;
  std::set<uint64_t> live;
  std::set<uint64_t> linked;
  size_t pending = 1;  // until all calls have started
  std::function<void(const absl::Status&)> done;
};

}  // namespace

void CheckVoterLinks(Node& node, PeerCalls& peers, std::function<void(const absl::Status&)> done) {
  const auto survey = std::make_shared<LinkSurvey>();
  survey->own_id = node.id().value();
  survey->done = std::move(done);
  for (const raft::NodeId voter : node.core().configuration().voters) {
    survey->voters.insert(voter.value());
    if (voter == node.id()) {
      survey->linked.insert(voter.value());
      continue;
    }
    ++survey->pending;
    peers.CallPeer(voter, PeerMethod::kVitals, {}, Seconds(1),
                   [survey, voter](const absl::StatusOr<std::string>& response) {
                     survey->OnVitals(voter.value(), response);
                   });
  }
  survey->FinishOne();
}

}  // namespace conclave::server
