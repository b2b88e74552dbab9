#include "server/membership/peer_features.h"

#include <fmt/format.h>

#include <string>
#include <string_view>
#include <utility>

#include "base/probe.h"
#include "kvstore/errors.h"
#include "server/proto/peer.pb.h"

namespace conclave::server {

namespace {

constexpr Duration kPatience = Seconds(2);
constexpr Duration kAuthUpgradeInterval = Seconds(1);

using PeerFeature = bool (peerpb::FeaturesResponse::*)() const;

std::string NameOf(const etcdserverpb::Member& member) {
  return fmt::format("member {:x} ({})", member.id(),
                     member.name().empty() ? "not started yet" : member.name());
}

// Returns true if a release with read replicas can lack the feature.
bool IsNewerThanReplicas(PeerFeature feature) {
  return feature == &peerpb::FeaturesResponse::tree ||
         feature == &peerpb::FeaturesResponse::raise_revision;
}

std::string_view PurposeOf(PeerFeature feature) {
  if (feature == &peerpb::FeaturesResponse::raise_revision) return "raising the revision";
  return feature == &peerpb::FeaturesResponse::tree ? "ZooKeeper clients" : "authentication";
}

// Returns the error for a member of a release without `feature`.
absl::Status NotSupported(const etcdserverpb::Member& member, PeerFeature feature) {
  if (!IsNewerThanReplicas(feature)) return kv::ErrNotCapable();
  return absl::FailedPreconditionError(
      fmt::format("{} runs a release that does not support {}; upgrade it", NameOf(member),
                  PurposeOf(feature)));
}

// What one member's answer means for all.
absl::Status Judge(const etcdserverpb::Member& member, PeerFeature feature,
                   const absl::StatusOr<std::string>& answer) {
  if (absl::IsUnimplemented(answer.status())) return NotSupported(member, feature);
  if (!answer.ok()) {
    return absl::UnavailableError(
        fmt::format("conclave: cannot verify that {} runs a release that supports "
                    "{}, because it is unreachable; start it, or remove it from the cluster",
                    NameOf(member), PurposeOf(feature)));
  }
  peerpb::FeaturesResponse features;
  const bool knows = features.ParseFromString(*answer) && (features.*feature)();
  return knows ? absl::OkStatus() : NotSupported(member, feature);
}

// The answers of all members; the first that is none of the wanted ones decides.
struct Survey {
  size_t open = 0;
  absl::Status outcome;
  PeerFeatures::Done done;

  void Add(const absl::Status& status) {
    if (outcome.ok()) outcome = status;
    if (--open == 0) done(outcome);
  }
};

void WhenAllSupport(Node& node, PeerCalls& peers, PeerFeature feature, PeerFeatures::Done done) {
  auto survey = std::make_shared<Survey>();
  survey->done = std::move(done);
  survey->open = 1;  // this member, which is the last to answer
  for (const etcdserverpb::Member& member : node.members().Known()) {
    // A replica that is down need not block a feature that it must have.
    const bool is_replica = node.store().roster().replicas.contains(member.id());
    const bool is_known = is_replica && !IsNewerThanReplicas(feature);
    if (is_known || member.id() == node.id().value()) continue;
    ++survey->open;
    peers.CallPeer(raft::NodeId(member.id()), PeerMethod::kFeatures, {}, kPatience,
                   [survey, member, feature](const absl::StatusOr<std::string>& answer) {
                     survey->Add(Judge(member, feature, answer));
                   });
  }
  survey->Add(absl::OkStatus());
}

}  // namespace

PeerFeatures::PeerFeatures(Node* node, PeerCalls* peers) : node_(node), peers_(peers) {
  peers_->SetHandler(PeerMethod::kFeatures, [node](std::string_view, PeerCalls::Answer answer) {
    peerpb::FeaturesResponse features;
    features.set_users(true);
    features.set_auth_upgrade(true);
    features.set_roster(true);
    features.set_tree(true);
    features.set_raise_revision(true);
    features.set_zone(node->options().zone);
    answer(features.SerializeAsString());
  });
  ScheduleAuthUpgrade();
}

PeerFeatures::~PeerFeatures() {
  *alive_ = false;
  peers_->SetHandler(PeerMethod::kFeatures, nullptr);
}

void PeerFeatures::WhenAllKnowUsers(Done done) {
  if (node_->store().auth().revision() > 1) return done(absl::OkStatus());
  WhenAllSupport(*node_, *peers_, &peerpb::FeaturesResponse::users, std::move(done));
}

void PeerFeatures::WhenAllKnowRoster(Done done) {
  WhenAllSupport(*node_, *peers_, &peerpb::FeaturesResponse::roster, std::move(done));
}

void PeerFeatures::WhenAllKnowTree(Done done) {
  WhenAllSupport(*node_, *peers_, &peerpb::FeaturesResponse::tree, std::move(done));
}

void PeerFeatures::WhenAllKnowRaise(Done done) {
  WhenAllSupport(*node_, *peers_, &peerpb::FeaturesResponse::raise_revision, std::move(done));
}

void PeerFeatures::TryAuthUpgrade(absl::AnyInvocable<void()> done) {
  if (node_->store().auth().upgraded()) return done();
  WhenAllSupport(
      *node_, *peers_, &peerpb::FeaturesResponse::auth_upgrade,
      [this, alive = alive_, done = std::move(done)](const absl::Status& status) mutable {
        if (!*alive) return;
        if (!status.ok()) {
          SIM_REACHED("api.auth.upgrade_postponed");
          return done();
        }
        node_->Propose(
            kv::CommandKind::kAuthUpgrade, "",
            [alive, done = std::move(done)](const kv::ApplyResult&) mutable {
              if (*alive) done();
            },
            {}, kv::Principal::Member());
      });
}

void PeerFeatures::ScheduleAuthUpgrade() {
  node_->lane()->RunAt(node_->lane()->Now() + kAuthUpgradeInterval, [this, alive = alive_] {
    if (!*alive) return;
    const kv::AuthStore& auth = node_->store().auth();
    if (auth.upgraded()) return;
    if (!auth.enabled() || !node_->leading()) return ScheduleAuthUpgrade();
    TryAuthUpgrade([this] { ScheduleAuthUpgrade(); });
  });
}

}  // namespace conclave::server
