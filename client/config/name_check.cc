#include "client/config/name_check.h"

#include <algorithm>
#include <set>
#include <utility>

#include "client/core/key_calls.h"
#include "client/core/patience.h"
#include "client/documents/json_text.h"

namespace conclave::config {
namespace {

constexpr std::int64_t kCheckedReportsMax = 32;

std::string HostOf(const std::string& report, const std::string& instance) {
  const nlohmann::json object = nlohmann::json::parse(report, nullptr, /*allow_exceptions=*/false);
  const auto host = object.find("host");
  return host != object.end() && host->is_string() ? host->get<std::string>() : instance;
}

Co<void> CheckUntilAlone(core::Core& core, std::string prefix, ReportOrigin origin, Duration ttl,
                         std::function<void(bool)> on_result) {
  wire::RangeRequest request;
  request.set_key(prefix);
  request.set_range_end(Keys::Prefix(prefix).end());
  request.set_limit(kCheckedReportsMax);
  std::set<std::string> earlier;
  std::uint64_t earlier_term = 0;
  // The first pause spares the servers this read for processes that exit soon.
  for (Duration pause = ttl / 2;; pause = 2 * ttl) {
    co_await core.Sleep(pause);
    Co<absl::StatusOr<wire::RangeResponse>> read =
        core::ReadRange(core, request, core::kRepeatedCall);
    const absl::StatusOr<wire::RangeResponse> found = co_await read;
    if (absl::IsPermissionDenied(found.status())) co_return;
    if (!found.ok()) continue;
    std::set<std::string> others;
    for (const wire::KeyValue& pair : found->kvs()) {
      // The prefix of the instance "web" also covers the instance "web/1".
      const bool same_name = pair.key().find('/', prefix.size()) == std::string::npos;
      if (!same_name || core.report_keys().contains(pair.key())) continue;
      if (HostOf(pair.value(), origin.instance) != origin.host) others.insert(pair.key());
    }
    const bool outlasted = std::ranges::any_of(
        others, [&earlier](const std::string& key) { return earlier.contains(key); });
    if (!outlasted || found->header().raft_term() == earlier_term) on_result(outlasted);
    if (others.empty()) co_return;
    earlier = std::move(others);
    earlier_term = found->header().raft_term();
  }
}

}  // namespace

std::string WithHost(std::string report, const ReportOrigin& origin) {
  if (origin.host == origin.instance) return report;
  nlohmann::json object = nlohmann::json::parse(report);
  object["host"] = origin.host;
  return JsonText(object);
}

NameCheck::NameCheck(core::Core* core, std::string prefix, ReportOrigin origin, std::string own_key,
                     Duration ttl, std::function<void(bool shared)> on_result)
    : core_(core->weak_from_this()), own_key_(std::move(own_key)) {
  core->report_keys().insert(own_key_);
  run_ = core->Start(
      CheckUntilAlone(*core, std::move(prefix), std::move(origin), ttl, std::move(on_result)));
}

NameCheck::~NameCheck() {
  const std::shared_ptr<core::Core> core = core_.lock();
  if (core == nullptr) return;
  core->Stop(run_);
  core->report_keys().erase(own_key_);
}

}  // namespace conclave::config
