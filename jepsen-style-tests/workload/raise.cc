// Clients raise the revision while others read, write, watch and compact. They ask for revisions
// that are far ahead, barely ahead or already reached, and then use the skipped ones.
#include <algorithm>
#include <string>
#include <vector>

#include "base/check.h"
#include "jepsen-style-tests/checker/raise_rules.h"
#include "jepsen-style-tests/workload/all_workloads.h"
#include "kvstore/proto/raise_marker.h"
#include "kvstore/proto/revision.pb.h"

namespace conclave::sim {

namespace {

// The event log has a slot for each revision, so unit tests cover long jumps.
constexpr uint64_t kJumpMax = 300;
constexpr Duration kRaisePauseMax = Seconds(2);

class Raise : public SimulatedWorkload {
 public:
  Raise(World* world, History* history, Random drawn)
      : SimulatedWorkload("raise", world, history, drawn), cluster_(world) {}

  void Start() override {
    history().AddSharedKeys(kv::kRaiseMarkerKey);
    SpawnClients(&Raise::Client);
  }
  bool Enough() const override { return raised_ || LacksAMember(); }
  std::vector<checker::Report> Check() override {
    const checker::Report report = checker::CheckRaises(raises_, history().kv(), world().events());
    if (report.verdict == checker::Verdict::kInvalid && LacksAMember()) return {};
    return {report};
  }

 private:
  // A raise needs an answer from every member, so none succeeds while one is down for good.
  bool LacksAMember() const {
    const raft::Configuration& members = world().configuration();
    return cluster_->Members().size() < members.voters.size() + members.learners.size();
  }

  Co<void> Client(Session& session) {
    while (loading()) {
      co_await session.SleepUpTo(kRaisePauseMax);
      const int64_t requested = DrawRevision(session.random());
      co_await RaiseTo(session, requested);
      co_await session.Put("raise/token", session.UniqueValue());
      // The revision oracle checks that a skipped revision reads like the one before it.
      etcdserverpb::RangeRequest past;
      past.set_key("raise/token");
      past.set_revision(requested - static_cast<int64_t>(session.random().Below(kJumpMax / 10)));
      if (past.revision() > 0) co_await session.Range(past);
    }
  }

  int64_t DrawRevision(Random& random) {
    const auto ahead = static_cast<int64_t>(random.Below(random.OneIn(2) ? kJumpMax : 8));
    return std::max<int64_t>(1, history().revision_seen() + ahead - 2);
  }

  Co<void> RaiseTo(Session& session, int64_t requested) {
    conclavepb::RaiseRevisionRequest request;
    request.set_revision(requested);
    const Answer<std::string> answer =
        co_await session.Stand("/conclavepb.Revision/Raise", request.SerializeAsString());
    conclavepb::RaiseRevisionResponse response;
    if (answer.ok()) CHECK(response.ParseFromString(answer.response));
    raises_.push_back({.called_ns = answer.called_ns,
                       .returned_ns = answer.returned_ns,
                       .outcome = answer.outcome,
                       .requested = requested,
                       .previous = response.previous_revision(),
                       .revision = response.header().revision()});
    history().SeeRevision(response.header().revision());
    raised_ = raised_ || response.header().revision() > response.previous_revision();
  }

  World* const cluster_;  // Enough is const, and World::Members is not
  std::vector<checker::RaiseOperation> raises_;
  bool raised_ = false;
};

}  // namespace

std::unique_ptr<Workload> MakeRaise(World* world, History* history, Random random) {
  return std::make_unique<Raise>(world, history, random);
}

}  // namespace conclave::sim
