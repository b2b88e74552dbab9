#include "jepsen-style-tests/tools/chaos/clients/real_site.h"

#include <algorithm>
#include <string_view>

#include "jepsen-style-tests/tools/chaos/clients/zookeeper_call.h"
#include "jepsen-style-tests/workload/zookeeper/frames.h"

namespace conclave::chaos {

using checker::Outcome;

std::shared_ptr<sim::OpenCall> RealSite::Begin(sim::End client, size_t position,
                                               const sim::CallRequest& request,
                                               sim::CallEvents events) {
  if (request.path == sim::zk::kConnectPath) {
    return BeginZooKeeperCall(
        servers_.zookeeper.at(position), servers_.lane, std::move(events),
        {.sent = [this] { limit_.Called(); },
         .ended = [this](Outcome outcome, int64_t took_ns) { meter_.Count(outcome, took_ns); }});
  }
  limit_.Called();
  Members::Counted counted;
  // How long a watch lasts says nothing of how fast the servers are.
  if (!request.path.ends_with("/Watch")) {
    counted = [this, called_ns = NowNs()](Outcome outcome) {
      meter_.Count(outcome, NowNs() - called_ns);
      if (outcome != Outcome::kOk) ++failures_;
    };
    if (!recorded_prefix_.empty() && request.request_id.empty()) {
      RecordWritesOf(client, request, events);
    }
  }
  return servers_.members.Begin(position, request, std::move(events), std::move(counted));
}

void RealSite::CountLibraryCall(const CallRecord& call) {
  limit_.Called();
  const Outcome outcome = call.status.ok()            ? Outcome::kOk
                          : MayBeApplied(call.status) ? Outcome::kInfo
                                                      : Outcome::kFail;
  meter_.Count(outcome, call.duration.count());
}

void RealSite::RecordWritesOf(sim::End client, const sim::CallRequest& request,
                              sim::CallEvents& events) {
  events.message = [this, client, path = request.path, message = request.message,
                    called_ns = NowNs(), before = acked_revision_,
                    deliver = std::move(events.message)](std::string_view response) {
    for (AckedWrite& write : AckedWritesOf(path, message, response)) {
      if (write.kind != AckedWrite::Kind::kRevoke && !write.key.starts_with(recorded_prefix_)) {
        continue;
      }
      write.revision_before = before;
      write.process = client;
      write.called_ns = called_ns;
      write.returned_ns = NowNs();
      acked_revision_ = std::max(acked_revision_, write.revision);
      writes_.push_back(std::move(write));
    }
    deliver(response);
  };
}

}  // namespace conclave::chaos
