// The Configuration and Rollouts services: read, validate and publish configurations with the
// client library's code (configuration_backend.h). Parsing and validation run in the background.
#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "client/documents/check/merged.h"
#include "client/documents/schema/secrets.h"
#include "client/documents/store/background.h"
#include "client/documents/store/controller.h"
#include "client/documents/store/history.h"
#include "client/documents/store/preview.h"
#include "client/documents/store/publisher.h"
#include "client/documents/store/queries.h"
#include "client/documents/store/rollout_state.h"
#include "client/documents/store/tally.h"
#include "client/documents/text/document.h"
#include "client/documents/text/overrides.h"
#include "fmt/format.h"
#include "kvstore/errors.h"
#include "kvstore/restored_revision.h"
#include "server/api/common/service.h"
#include "server/api/configuration/configuration_backend.h"
#include "server/api/configuration/configuration_methods.h"
#include "server/api/configuration/rollout_backend.h"
#include "server/api/configuration/rollout_handover.h"

namespace conclavepb {

// AddUnary finds these functions by the request's namespace. The keys are authorized later.
inline conclave::server::Policy PolicyOf(const ConfigurationResumeRequest&) {
  return {.access = conclave::server::Access::kUser};
}
inline conclave::server::Policy PolicyOf(const ConfigurationRolloutStatusRequest&) {
  return {.access = conclave::server::Access::kUser};
}
// These look only at the request, as Check does.
inline conclave::server::Policy PolicyOf(const ConfigurationUnmaskRequest&) {
  return {.access = conclave::server::Access::kUser, .learner = true, .fenced = true};
}
inline conclave::server::Policy PolicyOf(const ConfigurationEditRequest&) {
  return {.access = conclave::server::Access::kUser, .learner = true, .fenced = true};
}
inline conclave::server::Policy PolicyOf(const ConfigurationFlagsRequest&) {
  return {.access = conclave::server::Access::kUser, .learner = true, .fenced = true};
}

}  // namespace conclavepb

namespace conclave::server {

namespace {

using conclavepb::ConfigurationCheckRequest;
using conclavepb::ConfigurationCheckResponse;
using conclavepb::ConfigurationGetRequest;
using conclavepb::ConfigurationGetResponse;
using conclavepb::ConfigurationHistoryRequest;
using conclavepb::ConfigurationHistoryResponse;
using conclavepb::ConfigurationInstancesRequest;
using conclavepb::ConfigurationInstancesResponse;
using conclavepb::ConfigurationListRequest;
using conclavepb::ConfigurationListResponse;
using conclavepb::ConfigurationPublishRequest;
using conclavepb::ConfigurationPublishResponse;
using conclavepb::ConfigurationResumeRequest;
using conclavepb::ConfigurationResumeResponse;
using conclavepb::ConfigurationRollbackRequest;
using conclavepb::ConfigurationRollbackResponse;
using conclavepb::ConfigurationRolloutStatusRequest;
using conclavepb::ConfigurationRolloutStatusResponse;
using config::Backend;

// A publish checks each layer alone, within a bound on its work. A merge has no such bound.
constexpr int kMergedLayersMax = 100;
constexpr int kTextsPerCallMax = 4096;
// The name of a configuration is copied for each of its layers.
constexpr size_t kNameBytesMax = 1024;
// Calls in progress on one member. Each holds texts in memory.
constexpr int kReadsMax = 64;
constexpr int kWritesMax = 16;

absl::Status CheckLayerCount(int layers) {
  if (layers <= kMergedLayersMax) return absl::OkStatus();
  return absl::InvalidArgumentError(
      fmt::format("there are {} layers; at most {} are merged", layers, kMergedLayersMax));
}

absl::Status CheckNameSize(const std::string& name) {
  if (name.size() <= kNameBytesMax) return absl::OkStatus();
  return absl::InvalidArgumentError(
      fmt::format("a name has {} bytes; the limit is {}", name.size(), kNameBytesMax));
}

absl::Status CheckTextCount(int texts) {
  if (texts <= kTextsPerCallMax) return absl::OkStatus();
  return absl::InvalidArgumentError(
      fmt::format("the request has {} texts; the limit is {}", texts, kTextsPerCallMax));
}

// ---- Check. ----

size_t SizeOf(const ConfigurationCheckRequest& request) {
  size_t size = request.name().size() + request.document().size() + request.schema().size();
  for (const conclavepb::ConfigurationLayer& layer : request.layers()) {
    size += layer.name().size() + layer.text().size();
  }
  return size;
}

// Warns of the changes to the document that a layer overrides, as `conclavectl config set` does.
void WarnOfOverrides(const ConfigurationCheckRequest& request,
                     ConfigurationCheckResponse& response) {
  constexpr size_t kWarningsMax = 10;
  const std::string& name = request.name();
  std::map<std::string, std::string> layers;
  for (const auto& layer : request.layers()) layers[name + "@" + layer.name()] = layer.text();
  if (layers.empty() || request.previous_document() == request.document()) return;
  const auto before = config::ParseDocument(name, request.previous_document(), response.format());
  const auto after = config::ParseDocument(name, request.document(), response.format());
  if (!before.ok() || !after.ok()) return;
  const config::LayerPatches patches(layers, response.format());
  config::Secrets secrets;
  if (request.has_schema() && !request.show_secrets()) secrets.AddSchema(request.schema());
  for (const std::string& pointer :
       patches.OverriddenChanges(before->value, after->value, kWarningsMax)) {
    // The keys within a secret are secret too.
    const bool hidden = secrets.Covers(std::string_view(pointer).substr(0, pointer.rfind('/')));
    *response.add_warnings() = ToMessage(config::Fault{
        .document = name,
        .line = after->LineOf(pointer),
        .message = config::OverrideWarning(hidden ? "a part of a secret" : pointer,
                                           config::ShortList(patches.Overriding(pointer)))});
  }
}

// On any thread.
absl::StatusOr<ConfigurationCheckResponse> CheckTexts(const ConfigurationCheckRequest& request) {
  ConfigurationCheckResponse response;
  config::Texts texts{
      .name = request.name(), .document = request.document(), .format = request.format()};
  if (request.has_schema()) {
    if (std::optional<config::Fault> fault = config::FaultOfSchema(request.schema())) {
      fault->document.clear();
      *response.add_faults() = ToMessage(*fault);
    } else {
      texts.schema = request.schema();
    }
  }
  if (!request.has_document()) return response;
  for (const conclavepb::ConfigurationLayer& layer : request.layers()) {
    texts.layers.emplace_back(layer.name(), layer.text());
  }
  const std::set<std::string> unchanged(request.unchanged().begin(), request.unchanged().end());
  const absl::StatusOr<config::Preview> preview = config::PreviewTexts(
      std::move(texts), unchanged, !request.skip_value(), request.show_secrets());
  if (!preview.ok()) return preview.status();
  const config::Findings& findings = preview->findings;
  for (const config::Fault& fault : findings.faults) *response.add_faults() = ToMessage(fault);
  for (const config::Fault& fault : findings.warnings) *response.add_warnings() = ToMessage(fault);
  response.set_format(preview->format);
  if (!response.faults().empty()) return response;
  response.set_value(preview->value);
  if (request.has_previous_document()) WarnOfOverrides(request, response);
  return response;
}

Co<absl::StatusOr<ConfigurationCheckResponse>> Check(Backend& backend,
                                                     ConfigurationCheckRequest request) {
  // With its schema, which may be as long again.
  constexpr size_t kBytesMax = 2 * config::kTextsMax;
  if (const size_t size = SizeOf(request); size > kBytesMax) {
    co_return absl::InvalidArgumentError(
        fmt::format("the texts have {} bytes; at most {} are checked", size, kBytesMax));
  }
  if (absl::Status status = CheckNameSize(request.name()); !status.ok()) co_return status;
  const absl::Status count = request.skip_value() ? CheckTextCount(request.layers_size())
                                                  : CheckLayerCount(request.layers_size());
  if (!count.ok()) co_return count;
  auto check = config::InBackground<ConfigurationCheckResponse>(
      backend, [texts = std::move(request)] { return CheckTexts(texts); });
  absl::StatusOr<ConfigurationCheckResponse> response = co_await check;
  co_return response;
}

// ---- Reading. ----

// On any thread.
absl::StatusOr<ConfigurationGetResponse> Describe(const config::Reading& reading,
                                                  const ConfigurationGetRequest& request) {
  if (!reading.document.has_value() && !request.allow_missing()) {
    return absl::NotFoundError("there is no document " + reading.name);
  }
  if (!reading.document.has_value()) return ToMessage(reading, {});
  const absl::StatusOr<config::Preview> preview =
      request.skip_value()
          ? config::Preview{}
          : config::PreviewStored(reading, {request.layers().begin(), request.layers().end()});
  if (!preview.ok()) return preview.status();
  ConfigurationGetResponse response = ToMessage(reading, *preview);
  response.set_feature_flags(HoldsFlags(reading.name, reading.document->value, response.format()));
  return response;
}

Co<absl::StatusOr<ConfigurationGetResponse>> Get(Backend& backend,
                                                 ConfigurationGetRequest request) {
  if (absl::Status status = config::CheckName(request.name()); !status.ok()) co_return status;
  if (absl::Status status = CheckLayerCount(request.layers_size()); !status.ok()) co_return status;
  if (absl::Status status = CheckNameSize(request.name()); !status.ok()) co_return status;
  const std::set<std::string> distinct(request.layers().begin(), request.layers().end());
  if (distinct.size() != static_cast<size_t>(request.layers_size())) {
    co_return absl::InvalidArgumentError("layers names a layer twice");
  }
  if (request.skip_value() && request.layers_size() > 0) {
    co_return absl::InvalidArgumentError("layers have no effect with skip_value");
  }
  auto read = config::ReadAllLayers(backend, request.name());
  absl::StatusOr<config::Reading> reading = co_await read;
  if (!reading.ok()) co_return reading.status();
  auto describe = config::InBackground<ConfigurationGetResponse>(
      backend, [found = *std::move(reading), request] { return Describe(found, request); });
  absl::StatusOr<ConfigurationGetResponse> response = co_await describe;
  co_return response;
}

Co<absl::StatusOr<ConfigurationListResponse>> List(Backend& backend,
                                                   ConfigurationListRequest request) {
  auto read = config::ReadSummaries(backend, request.prefix());
  const absl::StatusOr<config::Summaries> summaries = co_await read;
  if (!summaries.ok()) co_return summaries.status();
  co_return ToMessage(*summaries);
}

Co<absl::StatusOr<ConfigurationHistoryResponse>> History(Backend& backend,
                                                         ConfigurationHistoryRequest request) {
  if (absl::Status status = config::CheckName(request.name()); !status.ok()) co_return status;
  if (request.before() < 0) co_return absl::InvalidArgumentError("before must not be negative");
  if (request.limit() < 0 || request.limit() > config::kLogPageMax) {
    co_return absl::InvalidArgumentError(fmt::format(
        "limit must be between 0 and {}; use `before` for older versions", config::kLogPageMax));
  }
  auto read = config::ReadLogPage(backend, request.name(), request.before(),
                                  request.limit() == 0 ? config::kLogPageMax : request.limit());
  const absl::StatusOr<config::LogPage> page = co_await read;
  if (!page.ok()) co_return page.status();
  ConfigurationHistoryResponse response;
  for (const ConfigLogEntry& entry : page->entries) {
    *response.add_versions() = ToMessage(entry, !request.skip_documents());
  }
  response.set_more(page->more);
  co_return response;
}

Co<absl::StatusOr<ConfigurationInstancesResponse>> Instances(
    Backend& backend, ConfigurationInstancesRequest request) {
  auto read = config::ReadReports(backend, request.name());
  const absl::StatusOr<config::Reports> reports = co_await read;
  if (!reports.ok()) co_return reports.status();
  co_return ToMessage(*reports);
}

Co<absl::StatusOr<ConfigurationRolloutStatusResponse>> RolloutStatus(
    CallerBackend& backend, ConfigurationRolloutStatusRequest request) {
  if (absl::Status status = CheckNameSize(request.key_prefix()); !status.ok()) co_return status;
  RolloutBackend in_namespace(backend.context(), backend.principal(), request.key_prefix());
  Backend& reader = request.key_prefix().empty() ? static_cast<Backend&>(backend) : in_namespace;
  auto read = config::ReadRolloutState(reader, request.name());
  absl::StatusOr<config::RolloutState> state = co_await read;
  if (!state.ok()) co_return state.status();
  if (kv::PrecedesRestore(backend.context().node->store(), state->mod_revision)) {
    state = config::RolloutState{.stopped = config::kStoppedByRestore, .note = state->note};
  }
  ConfigurationRolloutStatusResponse response;
  response.set_controller(state->controller);
  response.set_handed_over(state->handed_over);
  response.set_member(state->member);
  response.set_user(state->user);
  response.set_stopped(state->stopped);
  response.set_note(state->note);
  if (state->bake_seconds_left) response.set_bake_seconds_left(*state->bake_seconds_left);
  if (state->seconds_left) response.set_seconds_left(*state->seconds_left);
  co_return response;
}

// ---- Writing. ----

Co<absl::StatusOr<ConfigurationResumeResponse>> Resume(CallerBackend& backend,
                                                       ConfigurationResumeRequest request) {
  if (absl::Status status = CheckNameSize(request.name()); !status.ok()) co_return status;
  if (absl::Status status = CheckNameSize(request.key_prefix()); !status.ok()) co_return status;
  auto hand_over =
      HandOverRollout(backend.context(), backend.principal(), std::move(request), std::nullopt);
  const absl::StatusOr<bool> running = co_await hand_over;
  if (!running.ok()) co_return running.status();
  ConfigurationResumeResponse response;
  response.set_running(*running);
  co_return response;
}

// Hands the rollout that a publish has begun over to the cluster. Returns a warning if it does not
// run there.
Co<std::string> StartRollout(CallerBackend& backend, const ConfigResult& result) {
  ConfigurationResumeRequest request;
  request.set_name(result.name);
  request.set_version(result.version);
  auto hand_over = HandOverRollout(backend.context(), backend.principal(), request, result.after);
  const absl::StatusOr<bool> running = co_await hand_over;
  if (running.value_or(false)) co_return "";
  const std::string cause = running.ok()
                                ? "the leader has not taken it over, and may run an earlier release"
                                : std::string(running.status().message());
  co_return config::ValidUtf8(fmt::format(
      "{}: the rollout of version {} advances only while `conclavectl config conduct` runs: {}",
      result.name, result.version, cause));
}

// Removes the texts that are the same before and after.
void KeepChangedTexts(ConfigResult& result) {
  for (auto text = result.before.begin(); text != result.before.end();) {
    const auto after = result.after.find(text->first);
    if (after == result.after.end() || after->second != text->second) {
      ++text;
      continue;
    }
    result.after.erase(after);
    text = result.before.erase(text);
  }
}

Co<absl::StatusOr<ConfigurationPublishResponse>> Publish(CallerBackend& backend,
                                                         ConfigurationPublishRequest request) {
  const absl::Status count = CheckTextCount(request.texts_size() + request.delete_texts_size());
  if (!count.ok()) co_return count;
  absl::StatusOr<ConfigUpdate> update = UpdateOf(request);
  if (!update.ok()) co_return update.status();
  for (const auto& text : update->texts) {
    if (absl::Status status = CheckNameSize(text.first); !status.ok()) co_return status;
  }
  auto publish = config::Publish(backend, *std::move(update));
  absl::StatusOr<std::vector<ConfigResult>> results = co_await publish;
  if (!results.ok()) co_return results.status();
  ConfigurationPublishResponse response;
  for (ConfigResult& result : *results) {
    const bool staged = request.has_rollout() && result.changed;
    if (staged && !request.dry_run()) {
      Co<std::string> start = StartRollout(backend, result);
      std::string warning = co_await start;
      if (!warning.empty()) result.warnings.push_back(std::move(warning));
    }
    KeepChangedTexts(result);
    conclavepb::ConfigurationResult& added = *response.add_results();
    added = ToMessage(result, request.dry_run());
    added.set_staged(staged);
  }
  co_return response;
}

Co<absl::StatusOr<ConfigurationRollbackResponse>> Rollback(Backend& backend,
                                                           ConfigurationRollbackRequest request) {
  if (request.version() != 0 && request.abandon() != 0) {
    co_return absl::InvalidArgumentError("set either version or abandon, not both");
  }
  ConfigChange change{
      .author = request.author(), .reason = request.reason(), .based_on = request.based_on()};
  auto rollback = config::Rollback(backend, request.name(), request.version(), std::move(change),
                                   {.dry_run = request.dry_run(), .abandon = request.abandon()});
  const absl::StatusOr<ConfigResult> result = co_await rollback;
  if (!result.ok()) co_return result.status();
  ConfigurationRollbackResponse response;
  *response.mutable_result() = ToMessage(*result, request.dry_run());
  co_return response;
}

// ---- What all methods share. ----

// Takes one of a limited number of places for its lifetime.
class Slot {
 public:
  explicit Slot(std::shared_ptr<int> free) : free_(std::move(free)) { --*free_; }
  ~Slot() { ++*free_; }
  Slot(const Slot&) = delete;
  Slot& operator=(const Slot&) = delete;

 private:
  const std::shared_ptr<int> free_;
};

template <typename Response>
Co<void> Respond(Node* node, CallRef call, CallerBackend& backend, std::shared_ptr<int> free,
                 Co<absl::StatusOr<Response>> method) {
  const Slot slot(std::move(free));
  absl::StatusOr<Response> response = co_await method;
  if (!response.ok()) co_return call->Finish(response.status());
  node->FillHeader(response->mutable_header());
  response->mutable_header()->set_revision(backend.revision() != 0 ? backend.revision()
                                                                   : node->store().revision());
  call->Reply(*response);
}

// Returns true if the request is to change a document that its caller may write. It only chooses
// the place of the call: the transaction is authorized later.
template <typename Request>
bool CountsAsWrite(const ApiContext& context, Call& call, const Request& request) {
  std::string document;
  if constexpr (std::is_same_v<Request, ConfigurationRollbackRequest>) {
    if (!request.dry_run()) document = request.name();
  } else if constexpr (std::is_same_v<Request, ConfigurationPublishRequest>) {
    if (!request.dry_run() && !request.texts().empty()) document = request.texts().begin()->first;
  }
  if (document.empty()) return false;
  etcdserverpb::PutRequest put;
  put.set_key(config::DocumentKey(document));
  return JudgeRequest(context, call, put).ok();
}

// `reads` and `writes` count the calls that may still start. Further calls get ErrTooManyRequests.
template <typename Request, typename Response, typename MethodBackend>
void AddMethod(DispatchTable& table, const ApiContext& api, const std::string& name,
               Co<absl::StatusOr<Response>> (*method)(MethodBackend&, Request),
               const std::shared_ptr<int>& reads, const std::shared_ptr<int>& writes) {
  AddUnary<Request>(
      table, "/conclavepb." + name, api,
      [method, reads, writes](const ApiContext& context, const CallRef& call, Request& request,
                              std::string_view) {
        const std::shared_ptr<int> free = CountsAsWrite(context, *call, request) ? writes : reads;
        if (*free == 0) return call->Finish(kv::ErrTooManyRequests());
        RunWithConfigBackend(context, call,
                             [node = context.node, call, method, free,
                              request = std::move(request)](CallerBackend& backend) mutable {
                               return Respond<Response>(node, call, backend, free,
                                                        method(backend, std::move(request)));
                             });
      });
}

}  // namespace

void AddConfigurationService(DispatchTable& table, const ApiContext& context) {
  // Counted apart, so that many reads leave places for an emergency change.
  const auto reads = std::make_shared<int>(kReadsMax);
  const auto writes = std::make_shared<int>(kWritesMax);
  AddMethod(table, context, "Configuration/Check", Check, reads, writes);
  AddMethod(table, context, "Configuration/Mask", MaskConfiguration, reads, writes);
  AddMethod(table, context, "Configuration/Unmask", UnmaskConfiguration, reads, writes);
  AddMethod(table, context, "Configuration/Edit", EditConfiguration, reads, writes);
  AddMethod(table, context, "Configuration/Flags", ListFlags, reads, writes);
  AddMethod(table, context, "Configuration/Get", Get, reads, writes);
  AddMethod(table, context, "Configuration/List", List, reads, writes);
  AddMethod(table, context, "Configuration/History", History, reads, writes);
  AddMethod(table, context, "Configuration/Instances", Instances, reads, writes);
  AddMethod(table, context, "Configuration/Publish", Publish, reads, writes);
  AddMethod(table, context, "Configuration/Rollback", Rollback, reads, writes);
  AddMethod(table, context, "Rollouts/Resume", Resume, reads, writes);
  AddMethod(table, context, "Rollouts/Status", RolloutStatus, reads, writes);
}

}  // namespace conclave::server
