// Which endpoints a command asks one by one: those of --endpoints, or all of the cluster. One
// thread.
#pragma once

#include <string>
#include <vector>

#include "client/ctl/tool.h"

namespace conclave::ctl {

class EndpointChoice {
 public:
  void AddFlags(Flags& flags) {
    flags.Switch("--cluster", cluster_, "use all members of the cluster, not only --endpoints");
  }

  std::vector<std::string> Endpoints(Tool& tool) const {
    if (!cluster_) return EndpointsOf(tool.options());
    wire::MemberListRequest request;
    request.set_linearizable(true);
    const auto members =
        Tool::CallOn<wire::MemberListResponse>(tool.client(), "Cluster/MemberList", request);
    if (!members.ok()) {
      tool.Fail(members.status(), kError,
                "failed to fetch endpoints from etcd cluster member list: {}");
    }
    std::vector<std::string> endpoints;
    for (const wire::Member& member : members->members()) {
      endpoints.insert(endpoints.end(), member.clienturls().begin(), member.clienturls().end());
    }
    return endpoints;
  }

 private:
  bool cluster_ = false;
};

}  // namespace conclave::ctl
