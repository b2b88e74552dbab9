// Typed settings that change while a service runs. A value is always valid, and stays available
// when no server answers. If a new document cannot be parsed, violates its schema or fails
// `validate`, the reader rejects it and keeps the previous value.
//
//   struct Limits { int per_second = 0; };
//   NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Limits, per_second)
//
//   auto limits = conclave::Config<Limits>::Open(client, "checkout", {.cache_dir = "cache"});
//   if (!limits.ok()) return Fail(limits.status());
//   Serve(limits->Get()->per_second);  // the current value: keep it for one request
//
// docs/guides/configuration.md explains documents, layers, schemas and rollouts. To change a
// configuration, see conclave/config_store.h.
#pragma once

#include <chrono>
#include <cstdint>
#include <cstring>
#include <exception>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "conclave/abseil_check.h"  // before Abseil

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "conclave/client.h"
#include "nlohmann/json.hpp"

#pragma GCC visibility push(default)
namespace conclave {

namespace config {
class Reader;
}

// The origin of the current value.
enum class ConfigSource {
  kStore,
  // The last good version in cache_dir. Since Open, no server has answered or the stored version
  // was rejected.
  kFile,
  kFallback,  // ConfigOptions::fallback, because there was no usable file either
};

// A stored version that this process has rejected.
struct ConfigRefusal {
  std::int64_t version = 0;   // 0 if the key was written directly, without a publish
  std::int64_t revision = 0;  // the revision of its last change
  std::string reason = {};    // "checkout:3: /limits/max: must be at most 10, but is 12"
};

// The version, origin and freshness of the current value.
struct ConfigState {
  std::int64_t version = 0;   // 0 if the key was written directly, or the value is the fallback
  std::int64_t revision = 0;  // the revision of its last change
  ConfigSource source = ConfigSource::kStore;
  // The time since the value was last known to match the store. It is 0 while the value is up to
  // date, and for the fallback.
  std::chrono::milliseconds age{0};
  std::optional<ConfigRefusal> refused = {};
  // Describes a failure to reach a server, to use the cache file, or to write this instance's
  // report, or another host with the same instance name. Empty if there is none.
  std::string trouble = {};
};

// Why the current value may differ from the stored one. A value is stale after ten seconds without
// a server that has a quorum. It is stale at once if the user may no longer read it, if the stored
// version was rejected or deleted, or if Open has returned the cached version or the fallback.
struct ConfigStaleness {
  // When the value was last known to match the store. For the fallback, when Open returned it.
  std::chrono::time_point<std::chrono::system_clock, std::chrono::milliseconds> since = {};
  std::string reason = {};

  friend bool operator==(const ConfigStaleness&, const ConfigStaleness&) = default;
};

template <typename T>
struct ConfigOptions {
  // The layers to merge into the document, such as {"eu", "host7"}. Later layers win.
  std::vector<std::string> layers = {};
  // This process's name in `conclavectl config status` and rollouts. Defaults to the host name.
  std::string instance = {};
  std::map<std::string, std::string> labels = {};  // a rollout can select instances by label
  // The directory that keeps the last good version, so that Open succeeds when no server answers.
  // If empty, nothing is kept.
  std::string cache_dir = {};
  // The value to use if neither the store nor cache_dir has a usable version.
  std::optional<T> fallback = {};
  // Converts the merged document and layers to T. If empty, nlohmann/json converts them, and a
  // value that does not fit its member is rejected. That check needs to_json or operator== for T,
  // and may call from_json several times for one version.
  std::function<absl::StatusOr<T>(const nlohmann::json&)> parse = {};
  // Checks each converted value. An error rejects the version.
  std::function<absl::Status(const T&)> validate = {};
  // How long Open waits for a server.
  std::chrono::milliseconds start_timeout{3000};
};

namespace internal {

// The type-erased form of ConfigOptions. JSON is passed as text, because a program may use a
// different release of nlohmann/json than the library.
struct ConfigRequest {
  std::string name = {};
  std::vector<std::string> layers = {};
  std::string instance = {};
  std::map<std::string, std::string> labels = {};
  std::string cache_dir = {};
  std::shared_ptr<const void> fallback = {};
  // Converts and validates a JSON text.
  std::function<absl::StatusOr<std::shared_ptr<const void>>(const std::string& json)> accept = {};
  std::chrono::milliseconds start_timeout{3000};
};

// The conversion of JSON to a program's type, and a way to compare two results if there is one.
struct Conversion {
  using Value = std::shared_ptr<const void>;

  std::function<absl::StatusOr<Value>(const std::string& json)> convert = {};
  std::function<std::string(const void* value)> to_json = {};  // returns an empty string on failure
  std::function<bool(const void* a, const void* b)> equal = {};
};

// Converts `text`. InvalidArgument names the key of a value that does not fit its member.
absl::StatusOr<Conversion::Value> ConvertChecked(const std::string& text, Conversion conversion);

// Containers and tuples declare operator== even if their items have none.
template <typename T>
inline constexpr bool kHasOwnEquality = requires(const T& a) {
  a == a ? 1 : 0;
}
&&!requires { typename T::value_type; }
&&!requires { std::tuple_size<T>::value; };

template <typename T>
Conversion ConversionTo() {
  Conversion conversion;
  conversion.convert = [](const std::string& text) -> absl::StatusOr<Conversion::Value> {
    try {
      const nlohmann::json json = nlohmann::json::parse(text);
      return std::make_shared<const T>(json.get<T>());
    } catch (const std::exception& error) {  // tidy: allow(exceptions) nlohmann/json throws
      return absl::InvalidArgumentError(error.what());
    }
  };
  if constexpr (std::is_constructible_v<nlohmann::json, const T&>) {
    conversion.to_json = [](const void* value) -> std::string {
      try {
        return nlohmann::json(*static_cast<const T*>(value)).dump();
      } catch (const std::exception&) {  // tidy: allow(exceptions) nlohmann/json throws
        return "";
      }
    };
  } else if constexpr (kHasOwnEquality<T>) {
    conversion.equal = [](const void* a, const void* b) {
      return static_cast<bool>(*static_cast<const T*>(a) == *static_cast<const T*>(b));
    };
  } else if constexpr (std::has_unique_object_representations_v<T>) {
    conversion.equal = [](const void* a, const void* b) {
      return std::memcmp(a, b, sizeof(T)) == 0;
    };
  }
  return conversion;
}

class ConfigHandle {
 public:
  static Future<ConfigHandle> Open(const Client& client, ConfigRequest request);
  ConfigHandle(std::shared_ptr<config::Reader> reader, Client client);
  ConfigHandle(ConfigHandle&& other) noexcept;
  ConfigHandle& operator=(ConfigHandle&& other) noexcept;
  ~ConfigHandle();

  std::shared_ptr<const void> Get() const;
  ConfigState state() const;
  using Changed = std::function<void(const std::shared_ptr<const void>& before,
                                     const std::shared_ptr<const void>& now)>;
  void OnChange(const Changed& changed) const;
  std::optional<ConfigStaleness> staleness() const;
  using StalenessChanged = std::function<void(const std::optional<ConfigStaleness>& now)>;
  void OnStaleness(const StalenessChanged& changed) const;
  void ReportFailing(std::string_view reason) const;

 private:
  std::optional<Client> client_;
  std::shared_ptr<config::Reader> reader_;
};

}  // namespace internal

// A configuration that follows the store. Movable. Any thread may call its functions.
// Destroy it before the process exits. Otherwise an exit within ten seconds of a change counts as a
// crash that the new version caused.
//
// A child of fork keeps the value that it inherits and gets no updates, so it is stale from the
// fork on, and no callback runs. Create the Client after the fork, or call exec.
template <typename T>
class Config {
 public:
  // Returns the configuration. Blocks until a server answers, for start_timeout at most. `parse`
  // and `validate` run on this thread for the first value, and later on the callback thread.
  // Unavailable: no server answered, and there is neither a usable file nor a fallback.
  // FailedPrecondition: the document does not exist or was rejected.
  // PermissionDenied: the user may not read a key, which the message names.
  static absl::StatusOr<Config> Open(const Client& client, std::string name,
                                     ConfigOptions<T> options = {}) {
    absl::StatusOr<internal::ConfigHandle> handle =
        internal::ConfigHandle::Open(client, RequestOf(std::move(name), std::move(options))).Wait();
    if (!handle.ok()) return handle.status();
    return Config(*std::move(handle));
  }

  // Returns the current value, which is never null and never changes. Does no I/O.
  std::shared_ptr<const T> Get() const { return std::static_pointer_cast<const T>(handle_.Get()); }
  // Returns the value's version, source and age, and the last problem. Does no I/O.
  ConfigState state() const { return handle_.state(); }
  // Returns since when and why the value is stale, or nothing while it is current. Does no I/O.
  std::optional<ConfigStaleness> staleness() const { return handle_.staleness(); }

  // Calls `changed` on the client's callback thread for each new value, and at once if there has
  // been one since Open. A second function takes the place of the first.
  void OnChange(std::function<void(const T& before, const T& now)> changed) const {
    handle_.OnChange([changed = std::move(changed)](const std::shared_ptr<const void>& before,
                                                    const std::shared_ptr<const void>& now) {
      changed(*static_cast<const T*>(before.get()), *static_cast<const T*>(now.get()));
    });
  }

  // Calls `changed` on the client's callback thread when the result of staleness() changes, and at
  // once if the value is stale. A second function takes the place of the first.
  void OnStaleness(std::function<void(const std::optional<ConfigStaleness>& now)> changed) const {
    handle_.OnStaleness(changed);
  }

  // Reports to operators and to a rollout that this value works badly. Does not block or fail.
  void ReportFailing(std::string_view reason) const { handle_.ReportFailing(reason); }

  // For the library.
  explicit Config(internal::ConfigHandle handle) : handle_(std::move(handle)) {}
  static internal::ConfigRequest RequestOf(std::string name, ConfigOptions<T> options) {
    internal::ConfigRequest request{.name = std::move(name),
                                    .layers = std::move(options.layers),
                                    .instance = std::move(options.instance),
                                    .labels = std::move(options.labels),
                                    .cache_dir = std::move(options.cache_dir),
                                    .start_timeout = options.start_timeout};
    if (options.fallback.has_value()) {
      request.fallback = std::make_shared<const T>(*std::move(options.fallback));
    }
    request.accept = [parse = std::move(options.parse), validate = std::move(options.validate)](
                         const std::string& text) -> absl::StatusOr<std::shared_ptr<const void>> {
      try {
        absl::StatusOr<std::shared_ptr<const void>> value = Parse(parse, text);
        if (!value.ok() || !validate) return value;
        absl::Status valid = validate(*static_cast<const T*>(value->get()));
        if (!valid.ok()) return valid;
        return value;
      } catch (const std::exception& error) {  // tidy: allow(exceptions) nlohmann/json throws
        return absl::InvalidArgumentError(error.what());
      }
    };
    return request;
  }

 private:
  static absl::StatusOr<std::shared_ptr<const void>> Parse(
      const std::function<absl::StatusOr<T>(const nlohmann::json&)>& parse,
      const std::string& text) {
    if (parse) {
      absl::StatusOr<T> value = parse(nlohmann::json::parse(text));
      if (!value.ok()) return value.status();
      return std::make_shared<const T>(*std::move(value));
    }
    if constexpr (std::is_same_v<T, nlohmann::json>) {
      return std::make_shared<const T>(nlohmann::json::parse(text));
    } else if constexpr (requires(const nlohmann::json& json) { json.get<T>(); }) {
      return internal::ConvertChecked(text, internal::ConversionTo<T>());
    } else {
      return absl::FailedPreconditionError(
          "nlohmann/json cannot convert to this type: set ConfigOptions::parse");
    }
  }

  internal::ConfigHandle handle_;
};

}  // namespace conclave
#pragma GCC visibility pop
