#include "server/api/maintenance/member_statuses.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "base/text.h"
#include "kvstore/errors.h"
#include "server/api/common/service.h"

namespace conclave::server {

namespace {

// A page that shows all members asks again soon; who has not answered by then counts as silent.
constexpr Duration kPatience = Seconds(1);

// One line as Protobuf's text form prints an alarm.
std::string AlarmText(const etcdserverpb::AlarmMember& alarm) {
  return "memberID:" + std::to_string(alarm.memberid()) +
         " alarm:" + etcdserverpb::AlarmType_Name(alarm.alarm()) + " ";
}

// The answers as they come in.
struct Survey {
  size_t open = 0;
  conclavepb::MembersStatusResponse response;
  MemberStatuses::Done done;

  void Note(int index, const absl::StatusOr<std::string>& answer) {
    conclavepb::MemberStatus& of = *response.mutable_members(index);
    if (answer.status() == kv::ErrNoLeader() || answer.status() == kv::ErrTimeout()) {
      of.set_error("unreachable");  // PeerCalls reports a missing connection as ErrNoLeader
    } else if (!answer.ok()) {
      of.set_error(std::string(MessageOf(answer.status())));
    } else if (!of.mutable_status()->ParseFromString(*answer)) {
      of.clear_status();
      of.set_error("malformed response");
    }
    Close();
  }
  void Close() {
    if (--open == 0) done(response);
  }
};

}  // namespace

MemberStatuses::MemberStatuses(const ApiOptions* options, Node* node, PeerCalls* peers)
    : options_(options), node_(node), peers_(peers) {
  peers_->SetHandler(PeerMethod::kStatus, [this](std::string_view, PeerCalls::Answer answer) {
    answer(Own().SerializeAsString());
  });
}

MemberStatuses::~MemberStatuses() { peers_->SetHandler(PeerMethod::kStatus, nullptr); }

etcdserverpb::StatusResponse MemberStatuses::Own() const {
  const raft::CoreStatus raft = node_->core().Status();
  kv::Store& store = node_->store();
  etcdserverpb::StatusResponse response;
  node_->FillHeader(response.mutable_header());
  response.mutable_header()->set_revision(store.revision());
  response.set_version(options_->reported_version);
  response.set_storageversion(WithoutPatch(options_->reported_version));
  const uint64_t size = store.SizeBytes();
  response.set_dbsize(static_cast<int64_t>(size));
  // Tools show the difference as what a defragmentation would give back.
  response.set_dbsizeinuse(static_cast<int64_t>(std::min(size, store.KeptBytes())));
  response.set_dbsizequota(options_->quota_bytes);
  response.set_leader(node_->role().leader.value());
  response.set_raftindex(raft.commit.value());
  response.set_raftappliedindex(raft.applied.value());
  response.set_raftterm(raft.term.value());
  response.set_islearner(node_->members().IsLearner());
  response.mutable_downgradeinfo();
  if (node_->role().leader == raft::kNoNode) {
    response.add_errors(std::string(kv::ErrNoLeader().message()));
  }
  if (node_->members().IsReplica() && node_->space().low()) {
    response.add_errors("conclave: the disk of this read replica is nearly full");
  }
  if (node_->stalled()) response.add_errors(std::string(ErrStalled().message()));
  for (const etcdserverpb::AlarmMember& alarm : store.Alarms()) {
    response.add_errors(AlarmText(alarm));
  }
  return response;
}

void MemberStatuses::AskAll(Done done) const {
  const auto survey = std::make_shared<Survey>();
  survey->done = std::move(done);
  survey->open = 1;  // until all are asked
  node_->FillHeader(survey->response.mutable_header());
  survey->response.mutable_header()->set_revision(node_->store().revision());
  for (etcdserverpb::Member& member : node_->members().Known()) {
    const raft::NodeId id(member.id());
    const int index = survey->response.members_size();
    conclavepb::MemberStatus& of = *survey->response.add_members();
    *of.mutable_member() = std::move(member);
    if (id == node_->id()) {
      *of.mutable_status() = Own();
      continue;
    }
    ++survey->open;
    peers_->CallPeer(id, PeerMethod::kStatus, {}, kPatience,
                     [survey, index](const absl::StatusOr<std::string>& answer) {
                       survey->Note(index, answer);
                     });
  }
  survey->Close();
}

void AddMembersService(DispatchTable& table, const ApiContext& context) {
  AddUnary<conclavepb::MembersStatusRequest>(
      table, "/conclavepb.Members/Status", context,
      [](const ApiContext& its, const CallRef& call, conclavepb::MembersStatusRequest&,
         std::string_view) {
        its.member_statuses->AskAll(
            [call](const conclavepb::MembersStatusResponse& response) { call->Reply(response); });
      });
}

}  // namespace conclave::server
