// Maintenance/Downgrade (etcd-v3-behaviour.md section 10.5). In etcd it prepares the data for an
// older release. Members of several releases serve together here as they are, so the request is
// judged as etcd judges it, and then there is nothing to prepare, to wait for or to cancel.
#include <charconv>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>

#include "absl/status/status.h"
#include "server/api/common/service.h"

namespace conclave::server {

namespace {

using etcdserverpb::DowngradeRequest;
using etcdserverpb::DowngradeResponse;

absl::Status WrongFormat() {
  return absl::InvalidArgumentError("etcdserver: wrong downgrade target version format");
}
absl::Status InvalidTarget() {
  return absl::InvalidArgumentError("etcdserver: invalid downgrade target version");
}

struct MinorVersion {
  int major = 0;
  int minor = 0;
};

// Takes a number without leading zeros off the front.
std::optional<int> TakeNumber(std::string_view& text) {
  int number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  const auto digits = static_cast<size_t>(end - text.data());
  if (error != std::errc() || text[0] == '-' || (text[0] == '0' && digits > 1)) return {};
  text.remove_prefix(digits);
  return number;
}

bool TakeDot(std::string_view& text) {
  if (!text.starts_with('.')) return false;
  text.remove_prefix(1);
  return true;
}

// Of "x.y" or "x.y.z", where z may be followed by what a pre-release or a build is called.
std::optional<MinorVersion> ParseVersion(std::string_view text) {
  const std::optional<int> major = TakeNumber(text);
  if (!major || !TakeDot(text)) return {};
  const std::optional<int> minor = TakeNumber(text);
  if (!minor) return {};
  const MinorVersion version{.major = *major, .minor = *minor};
  if (text.empty()) return version;
  if (!TakeDot(text) || !TakeNumber(text)) return {};
  const bool named = text.size() > 1 && (text[0] == '-' || text[0] == '+');
  if (!text.empty() && !named) return {};
  return version;
}

absl::Status CheckTarget(const MinorVersion& cluster, std::string_view target) {
  const std::optional<MinorVersion> version = ParseVersion(target);
  if (!version) return WrongFormat();
  if (version->major == cluster.major && version->minor == cluster.minor - 1) {
    return absl::OkStatus();
  }
  return InvalidTarget();
}

void Downgrade(const ApiContext& context, const CallRef& call, DowngradeRequest& request,
               std::string_view) {
  const MinorVersion cluster =
      ParseVersion(context.options->reported_version).value_or(MinorVersion());
  switch (request.action()) {
    case DowngradeRequest::VALIDATE:
    case DowngradeRequest::ENABLE:
      if (absl::Status status = CheckTarget(cluster, request.version()); !status.ok()) {
        return call->Finish(status);
      }
      break;
    case DowngradeRequest::CANCEL:
      break;
    default:
      return call->Finish(absl::UnknownError("etcdserver: unknown method"));
  }
  DowngradeResponse response;
  context.node->FillHeader(response.mutable_header());
  response.mutable_header()->set_revision(context.node->store().revision());
  response.set_version(std::to_string(cluster.major) + "." + std::to_string(cluster.minor));
  call->Reply(response);
}

}  // namespace

void AddDowngrade(DispatchTable& table, const ApiContext& context) {
  AddUnary<DowngradeRequest>(table, "/etcdserverpb.Maintenance/Downgrade", context, Downgrade);
}

}  // namespace conclave::server
