#include "server/api/maintenance/probes.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "base/text.h"
#include "fmt/format.h"
#include "kvstore/errors.h"
#include "server/api/maintenance/http_routes.h"
#include "server/membership/leader/autopilot.h"

namespace conclave::server {
namespace {

// Why a check fails; OK if it does not.
using CheckDone = std::function<void(const absl::Status& status)>;

struct Check {
  std::string_view type;  // of the probe that it belongs to
  std::string_view name;
  std::function<void(const ApiContext& context, const CheckDone& done)> run;
};

// That the raft lane has come to answer is what there is to know. A member whose state is wrong or
// not there yet lives: it fetches another one, and would begin anew if it were ended for it.
void CheckAnswers(const ApiContext&, const CheckDone& done) { done(absl::OkStatus()); }

void CheckSerializableRead(const ApiContext& context, const CheckDone& done) {
  if (context.node->sheds_clients()) return done(ErrStalled());
  done(context.node->fenced() ? kv::ErrCorrupt() : absl::OkStatus());
}

// That another member's state is wrong is no reason to keep requests from this one.
void CheckDataCorruption(const ApiContext& context, const CheckDone& done) {
  const kv::Store& store = context.node->store();
  const uint64_t id = context.node->id().value();
  const auto alarms = store.Alarms();
  const bool on =
      std::any_of(alarms.begin(), alarms.end(), [&](const etcdserverpb::AlarmMember& alarm) {
        const bool of_another = alarm.memberid() != 0 && alarm.memberid() != id;
        return alarm.alarm() == etcdserverpb::CORRUPT &&
               !(of_another && store.IsDivergenceAlarmOn(alarm.memberid()));
      });
  const bool corrupt = on || context.node->fenced();
  done(corrupt ? absl::DataLossError("alarm activated: CORRUPT") : absl::OkStatus());
}

void CheckLinearizableRead(const ApiContext& context, const CheckDone& done) {
  if (context.node->role().leader == raft::kNoNode) return done(kv::ErrNoLeader());
  if (context.node->stalled()) return done(ErrStalled());
  context.node->Read(done);
}

void CheckNonLearner(const ApiContext& context, const CheckDone& done) {
  const MemberList& members = context.node->members();
  done(members.IsLearner() && !members.IsReplica()
           ? absl::FailedPreconditionError("not supported for learner")
           : absl::OkStatus());
}

// The member list shows a new voter before Raft counts it. A rolling update that went by the list
// would stop the next member too early.
void CheckMembership(const ApiContext& context, const CheckDone& done) {
  Node& node = *context.node;
  if (node.members().IsForming()) return done(ErrForming(node));
  const bool counts = node.members().IsReplica() || node.core().configuration().IsVoter(node.id());
  done(counts ? absl::OkStatus() : absl::UnavailableError("this member does not vote yet"));
}

// A voter with a full disk stays ready until it stalls, so that clients can delete keys.
void CheckDiskSpace(const ApiContext& context, const CheckDone& done) {
  if (context.node->stalled()) return done(ErrStalled());
  done(context.node->members().IsReplica() && context.node->space().low()
           ? absl::ResourceExhaustedError("the disk of this read replica is nearly full")
           : absl::OkStatus());
}

// Delays only the first readiness. A link that fails later is no reason to send clients away.
Check PeersCheck(PeerCalls* peers) {
  const auto has_passed = std::make_shared<bool>(false);
  return {"readyz", "peers", [peers, has_passed](const ApiContext& context, const CheckDone& done) {
            Node& node = *context.node;
            if (*has_passed || node.members().IsReplica()) return done(absl::OkStatus());
            const bool knows_voters = node.may_serve() && !node.members().IsForming();
            CheckVoterLinks(node, *peers,
                            [has_passed, knows_voters, done](const absl::Status& status) {
                              *has_passed |= knows_voters && status.ok();
                              done(status);
                            });
          }};
}

// Runs checks one after the other and answers when all are done.
class Probe : public std::enable_shared_from_this<Probe> {
 public:
  Probe(const ApiContext& context, const ProbeObserver& observer, std::vector<Check> checks,
        bool verbose, HttpRespond respond)
      : context_(context),
        observer_(observer),
        checks_(std::move(checks)),
        verbose_(verbose),
        respond_(std::move(respond)) {}

  void Run() {
    if (next_ == checks_.size()) return Respond();
    const Check& check = checks_[next_++];
    check.run(context_, [self = shared_from_this(), &check](const absl::Status& status) {
      self->observer_(check.type, check.name, status.ok());
      self->failed_ |= !status.ok();
      self->report_ += status.ok()
                           ? fmt::format("[+]{} ok\n", check.name)
                           : fmt::format("[-]{} failed: {}\n", check.name, MessageOf(status));
      self->Run();
    });
  }

 private:
  void Respond() {
    HttpResponse response{.body = verbose_ || failed_ ? report_ : "",
                          .headers = {{"X-Content-Type-Options", "nosniff"}}};
    if (failed_) response.code = 503;
    response.body += failed_ ? "\n" : "ok\n";
    respond_(std::move(response));
  }

  const ApiContext context_;
  const ProbeObserver observer_;
  const std::vector<Check> checks_;
  const bool verbose_;
  const HttpRespond respond_;
  size_t next_ = 0;
  bool failed_ = false;
  std::string report_;
};

HttpRoute RouteOf(const ApiContext& context, const ProbeObserver& observer, std::string path,
                  std::vector<Check> checks) {
  return {.method = "GET",
          .path = std::move(path),
          .handler = [context, observer, checks = std::move(checks)](const HttpRequest& request,
                                                                     HttpRespond respond) {
            std::vector<Check> wanted = checks;
            bool verbose = false;
            for (const auto& [name, value] : ParseQuery(request.query)) {
              verbose |= name == "verbose";
              if (name != "exclude") continue;
              std::erase_if(wanted, [&](const Check& check) { return check.name == value; });
            }
            std::make_shared<Probe>(context, observer, std::move(wanted), verbose,
                                    std::move(respond))
                ->Run();
          }};
}

}  // namespace

std::vector<HttpRoute> ProbeRoutes(const ApiContext& context, PeerCalls* peers,
                                   ProbeObserver observer) {
  std::vector<Check> checks[] = {
      {{"livez", "serializable_read", CheckAnswers}},
      {{"readyz", "data_corruption", CheckDataCorruption},
       {"readyz", "serializable_read", CheckSerializableRead},
       {"readyz", "linearizable_read", CheckLinearizableRead},
       {"readyz", "non_learner", CheckNonLearner}},
  };
  if (context.autopilot->enabled()) {
    checks[1].push_back({"readyz", "membership", CheckMembership});
    checks[1].push_back({"readyz", "disk_space", CheckDiskSpace});
    checks[1].push_back(PeersCheck(peers));
  }
  std::vector<HttpRoute> routes;
  for (const std::vector<Check>& of_probe : checks) {
    const std::string path = fmt::format("/{}", of_probe.front().type);
    routes.push_back(RouteOf(context, observer, path, of_probe));
    for (const Check& check : of_probe) {
      routes.push_back(RouteOf(context, observer, fmt::format("{}/{}", path, check.name), {check}));
    }
  }
  return routes;
}

HttpRoute ZooKeeperProbeRoute(const ApiContext& context, const ProbeObserver& observer,
                              std::function<absl::Status()> check_serving) {
  const auto run = [check = std::move(check_serving)](const ApiContext&, const CheckDone& done) {
    done(check());
  };
  return RouteOf(context, observer, "/readyz/zookeeper", {Check{"readyz", "zookeeper", run}});
}

}  // namespace conclave::server
