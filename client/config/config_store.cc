// The handle of conclave/config_store.h: each call becomes an operation on the lane.
#include "conclave/config_store.h"

#include <functional>
#include <type_traits>
#include <utility>

#include "client/config/conductor.h"
#include "client/config/core_backend.h"
#include "client/core/key_calls.h"
#include "client/core/runtime.h"
#include "client/documents/keys.h"
#include "client/documents/store/history.h"
#include "client/documents/store/publisher.h"
#include "client/documents/store/reading.h"

namespace conclave {

using core::Core;

namespace {

using config::Backend;

// Awaits `make(backend)`, and returns `convert` of its value.
template <typename Result, typename Make, typename Convert>
Co<Result> RunWithBackend(config::CoreBackend backend, Make make, Convert convert) {
  auto operation = make(backend);
  auto value = co_await operation;
  if (!value.ok()) co_return value.status();
  co_return convert(*std::move(value));
}

template <typename T, typename Make, typename Convert = std::identity>
Future<T> StartWithBackend(const Client& client, Make make, Convert convert = {}) {
  using Result = std::conditional_t<std::is_void_v<T>, absl::Status, absl::StatusOr<T>>;
  return client.runtime()->Run<T>([make = std::move(make), convert, timeout = client.timeout()](
                                      Core& core, internal::PendingBase::Impl* pending) {
    return RunWithBackend<Result>(config::CoreBackend(&core, timeout, core::AsideFor(pending)),
                                  make, convert);
  });
}

Co<absl::StatusOr<ConfigDetails>> ReadDetailsOf(Backend& backend, std::string name) {
  if (absl::Status status = config::CheckName(name); !status.ok()) co_return status;
  Co<absl::StatusOr<config::Reading>> read = config::ReadAllLayers(backend, name);
  const absl::StatusOr<config::Reading> reading = co_await read;
  if (!reading.ok()) co_return reading.status();
  co_return config::DetailsOf(*reading);
}

Co<absl::StatusOr<std::map<std::string, std::int64_t>>> NoDocument(std::string name) {
  co_return absl::NotFoundError("there is no document " + name);
}

// These return what StartWithBackend starts.
auto DetailsCall(std::string_view name) {
  return [name = std::string(name)](Backend& backend) { return ReadDetailsOf(backend, name); };
}
auto PublishCall(ConfigUpdate update) {
  return
      [update = std::move(update)](Backend& backend) { return config::Publish(backend, update); };
}
auto RollbackCall(std::string_view name, std::int64_t version, ConfigChange change) {
  return [name = std::string(name), version, change = std::move(change)](Backend& backend) {
    return config::Rollback(backend, name, version, change);
  };
}
auto HistoryCall(std::string_view name, std::int64_t limit) {
  return [name = std::string(name), limit](Backend& backend) {
    return config::History(backend, name, limit);
  };
}

Co<absl::StatusOr<std::vector<ConfigInstance>>> ReadInstances(Core& core, std::string name,
                                                              Duration timeout) {
  if (absl::Status status = config::CheckName(name); !status.ok()) co_return status;
  Co<absl::StatusOr<Listing>> list =
      core::List(core, Keys::Prefix(config::ReportsPrefix(name)), {}, timeout);
  const absl::StatusOr<Listing> listing = co_await list;
  if (!listing.ok()) co_return listing.status();
  std::vector<ConfigInstance> instances;
  for (const KeyValue& pair : listing->pairs) {
    instances.push_back(config::ReportOf(name, pair));
  }
  co_return instances;
}

}  // namespace

Future<ConfigContents> ConfigStore::Read(std::string_view name) const {
  return StartWithBackend<ConfigContents>(client_, DetailsCall(name),
                                          [](const ConfigContents& contents) { return contents; });
}

Future<ConfigDetails> ConfigStore::ReadDetails(std::string_view name) const {
  return StartWithBackend<ConfigDetails>(client_, DetailsCall(name));
}

Future<std::vector<ConfigResult>> ConfigStore::Apply(ConfigUpdate update) const {
  return StartWithBackend<std::vector<ConfigResult>>(client_, PublishCall(std::move(update)));
}

Future<std::map<std::string, std::int64_t>> ConfigStore::Publish(
    std::map<std::string, std::optional<std::string>> texts, ConfigChange change) const {
  // Only Apply deletes a document.
  for (const auto& [name, text] : texts) {
    if (text.has_value() || name.find('@') != std::string::npos) continue;
    return StartWithBackend<std::map<std::string, std::int64_t>>(
        client_, [missing = name](Backend&) { return NoDocument(missing); });
  }
  return StartWithBackend<std::map<std::string, std::int64_t>>(
      client_, PublishCall({.texts = std::move(texts), .change = std::move(change)}),
      [](const std::vector<ConfigResult>& results) {
        std::map<std::string, std::int64_t> versions;
        for (const ConfigResult& result : results) versions[result.name] = result.version;
        return versions;
      });
}

Future<ConfigResult> ConfigStore::Restore(std::string_view name, std::int64_t version,
                                          ConfigChange change) const {
  return StartWithBackend<ConfigResult>(client_, RollbackCall(name, version, std::move(change)));
}

Future<std::int64_t> ConfigStore::Rollback(std::string_view name, std::int64_t version,
                                           ConfigChange change) const {
  return StartWithBackend<std::int64_t>(client_, RollbackCall(name, version, std::move(change)),
                                        [](const ConfigResult& result) { return result.version; });
}

Future<std::vector<ConfigLogEntry>> ConfigStore::Log(std::string_view name,
                                                     std::int64_t limit) const {
  return StartWithBackend<std::vector<ConfigLogEntry>>(client_, HistoryCall(name, limit));
}

Future<std::vector<ConfigVersion>> ConfigStore::History(std::string_view name,
                                                        std::int64_t limit) const {
  return StartWithBackend<std::vector<ConfigVersion>>(
      client_, HistoryCall(name, limit), [](const std::vector<ConfigLogEntry>& entries) {
        return std::vector<ConfigVersion>(entries.begin(), entries.end());
      });
}

Future<std::vector<ConfigInstance>> ConfigStore::Instances(std::string_view name) const {
  return client_.runtime()->Run<std::vector<ConfigInstance>>(
      [name = std::string(name), timeout = client_.timeout()](Core& core) {
        return ReadInstances(core, name, timeout);
      });
}

Future<void> ConfigStore::SetSchema(std::string_view name,
                                    std::optional<std::string> schema) const {
  return StartWithBackend<void>(client_,
                                PublishCall({.schemas = {{std::string(name), std::move(schema)}}}),
                                [](const std::vector<ConfigResult>&) { return absl::OkStatus(); });
}

Future<std::string> ConfigStore::Conduct(std::string_view name, Progress progress) const {
  return RunRollout(name, {.progress = std::move(progress)});
}

Future<std::string> ConfigStore::RunRollout(std::string_view name,
                                            ConfigRolloutOptions options) const {
  return client_.runtime()->Run<std::string>(
      [name = std::string(name), options = client_.runtime()->Keep(std::move(options))](
          Core& core, internal::PendingBase::Impl* pending) {
        return config::Conduct(core, core::AsideFor(pending), name, options);
      });
}

}  // namespace conclave
