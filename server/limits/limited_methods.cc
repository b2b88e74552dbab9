#include "server/limits/limited_methods.h"

#include <algorithm>

#include "fmt/format.h"
#include "fmt/ranges.h"
#include "google/protobuf/descriptor.h"
#include "kvstore/proto/config_check.pb.h"
#include "kvstore/proto/diagnosis.pb.h"
#include "kvstore/proto/election.pb.h"
#include "kvstore/proto/features.pb.h"
#include "kvstore/proto/flag_evaluation.pb.h"
#include "kvstore/proto/health.pb.h"
#include "kvstore/proto/lock.pb.h"
#include "kvstore/proto/member_status.pb.h"
#include "kvstore/proto/revision.pb.h"
#include "kvstore/proto/rollout.pb.h"
#include "kvstore/proto/roster.pb.h"
#include "kvstore/proto/rpc.pb.h"
#include "kvstore/proto/usage.pb.h"

namespace conclave::server {
namespace {

struct KnownMethod {
  std::string package;         // "etcdserverpb"
  std::string service;         // "KV"
  std::string name;            // "Put"
  std::string_view why_never;  // empty if it may be limited

  std::string Path() const { return fmt::format("/{}.{}/{}", package, service, name); }
};

std::string_view WhyNever(std::string_view service, std::string_view method) {
  if (service == "Lease")
    return "rejecting keepalives would expire leases and delete their keys and locks";
  if (service == "Cluster" || service == "Roster")
    return "membership changes must work during an overload";
  if (service == "Members" || service == "Diagnosis") return "it is needed to diagnose an overload";
  if (service == "Health") return "a rejected health probe would take the member out of service";
  if ((service == "Auth" && method == "AuthStatus") ||
      (service == "Maintenance" && (method == "Status" || method == "Alarm"))) {
    return "it is needed to diagnose an overload";
  }
  return "";
}

std::vector<KnownMethod> KnownMethods() {
  std::vector<KnownMethod> methods;
  for (const google::protobuf::FileDescriptor* file :
       {etcdserverpb::RangeRequest::descriptor()->file(),
        v3lockpb::LockRequest::descriptor()->file(),
        v3electionpb::CampaignRequest::descriptor()->file(),
        conclavepb::ConfigurationCheckRequest::descriptor()->file(),
        conclavepb::ConfigurationResumeRequest::descriptor()->file(),
        conclavepb::DiagnosisRequest::descriptor()->file(),
        conclavepb::UsageRequest::descriptor()->file(),
        conclavepb::FeaturesRequest::descriptor()->file(),
        conclavepb::FlagsEvaluateRequest::descriptor()->file(),
        conclavepb::MembersStatusRequest::descriptor()->file(),
        conclavepb::RaiseRevisionRequest::descriptor()->file(),
        conclavepb::RosterRequest::descriptor()->file(),
        grpc::health::v1::HealthCheckRequest::descriptor()->file()}) {
    for (int i = 0; i < file->service_count(); ++i) {
      const google::protobuf::ServiceDescriptor& service = *file->service(i);
      for (int j = 0; j < service.method_count(); ++j) {
        const std::string name(service.method(j)->name());
        methods.push_back({.package = std::string(file->package()),
                           .service = std::string(service.name()),
                           .name = name,
                           .why_never = WhyNever(service.name(), name)});
      }
    }
  }
  for (const std::string_view path : {kZooKeeperConnect, kZooKeeperRead, kZooKeeperWrite}) {
    methods.push_back(
        {"zookeeper", "ZooKeeper", std::string(path.substr(path.rfind('/') + 1)), ""});
  }
  return methods;
}

absl::Status NoSuchMethod(std::string_view service, const std::vector<std::string>& of_service) {
  if (!of_service.empty()) {
    return absl::InvalidArgumentError(
        fmt::format("unknown method: {} has {}", service, fmt::join(of_service, ", ")));
  }
  return absl::InvalidArgumentError(
      "unknown service: expected a service such as KV, or a method such as KV/Put");
}

}  // namespace

std::vector<std::string> AllLimitedMethods() {
  std::vector<std::string> paths;
  for (const KnownMethod& method : KnownMethods()) {
    if (method.why_never.empty()) paths.push_back(method.Path());
  }
  std::sort(paths.begin(), paths.end());
  return paths;
}

absl::StatusOr<std::vector<std::string>> LimitedMethodsOf(std::string_view name) {
  if (name.starts_with('/')) name.remove_prefix(1);
  const size_t slash = std::min(name.find('/'), name.size());
  const std::string_view service = name.substr(0, slash);
  const std::string_view wanted = name.substr(std::min(slash + 1, name.size()));
  const bool whole_service = slash == name.size() || wanted == "*";
  std::vector<std::string> paths;
  std::vector<std::string> of_service;
  std::string_view why_never;
  for (const KnownMethod& method : KnownMethods()) {
    if (service != method.service &&
        service != fmt::format("{}.{}", method.package, method.service)) {
      continue;
    }
    of_service.push_back(method.name);
    if (!whole_service && wanted != method.name) continue;
    if (method.why_never.empty()) {
      paths.push_back(method.Path());
    } else {
      why_never = method.why_never;
    }
  }
  if (!paths.empty()) return paths;
  if (why_never.empty()) return NoSuchMethod(service, of_service);
  return absl::InvalidArgumentError(fmt::format("it is never limited: {}", why_never));
}

}  // namespace conclave::server
