// Settings that change while a service runs. They are typed, always valid, and there even if no
// server answers: a document that cannot be read, breaks its schema or fails `validate` is refused,
// and the old value stays.
//
//   struct Limits { int per_second = 0; };
//   NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Limits, per_second)
//
//   auto limits = conclave::Config<Limits>::Open(client, "checkout", {.cache_dir = "cache"});
//   if (!limits.ok()) return Fail(limits.status());
//   Serve(limits->Get()->per_second);  // the value of this moment: keep it for one request
//
// configuration.md explains documents, layers, schemas and roll-outs; conclave/config_store.h
// changes them.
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

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "conclave/client.h"
#include "nlohmann/json.hpp"

#pragma GCC visibility push(default)
namespace conclave {

namespace config {
class Reader;
}

enum class ConfigSource {
  kStore,
  // The last good one in cache_dir: since the start no server has answered, or what it has is
  // refused.
  kFile,
  kFallback,  // ConfigOptions::fallback: nor was there a file
};

// What the store holds and this process does not use.
struct ConfigRefusal {
  std::int64_t version = 0;   // 0: it was put by hand
  std::int64_t revision = 0;  // of its last change
  std::string reason = {};    // "checkout:3: /limits/max: must be at most 10, but is 12"
};

struct ConfigState {
  std::int64_t version = 0;   // 0: the document was put by hand, or comes from no store
  std::int64_t revision = 0;  // of its last change
  ConfigSource source = ConfigSource::kStore;
  // How long ago the store last had it. 0 while it has.
  std::chrono::milliseconds age{0};
  std::optional<ConfigRefusal> refused = {};
  // Why no server, or no file, could be asked; empty if all is well.
  std::string trouble = {};
};

template <typename T>
struct ConfigOptions {
  // Overlays that this process takes, later ones over earlier ones: "eu", "host7".
  std::vector<std::string> layers = {};
  // Who this process is, for `conclavectl config status` and roll-outs; empty: the host's name.
  std::string instance = {};
  std::map<std::string, std::string> labels = {};  // roll-outs can be for some labels only
  // Where the last good texts are kept for a start without servers; empty: nowhere.
  std::string cache_dir = {};
  std::optional<T> fallback = {};
  // Converts the JSON of document and layers. Empty: nlohmann/json converts it to T, and a value
  // that does not fit its member is rejected. That check needs to_json or operator== for T, and may
  // call from_json several times for one version.
  std::function<absl::StatusOr<T>(const nlohmann::json&)> parse = {};
  std::function<absl::Status(const T&)> validate = {};
  // How long Open waits for a server.
  std::chrono::milliseconds start_timeout{3000};
};

namespace internal {

// The part of Config that knows no T. JSON crosses as text, for a program may have another release
// of nlohmann/json than the library.
struct ConfigRequest {
  std::string name = {};
  std::vector<std::string> layers = {};
  std::string instance = {};
  std::map<std::string, std::string> labels = {};
  std::string cache_dir = {};
  std::shared_ptr<const void> fallback = {};
  // The value of a JSON text, or why it is none.
  std::function<absl::StatusOr<std::shared_ptr<const void>>(const std::string& json)> accept = {};
  std::chrono::milliseconds start_timeout{3000};
};

// The conversion of JSON to a program's type, and a way to compare two results if there is one.
struct Conversion {
  using Value = std::shared_ptr<const void>;

  std::function<absl::StatusOr<Value>(const std::string& json)> convert = {};
  std::function<std::string(const void* value)> to_json = {};  // empty text: it failed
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
    } catch (const std::exception& error) {  // tidy: allow(exceptions) nlohmann/json reports so
      return absl::InvalidArgumentError(error.what());
    }
  };
  if constexpr (std::is_constructible_v<nlohmann::json, const T&>) {
    conversion.to_json = [](const void* value) -> std::string {
      try {
        return nlohmann::json(*static_cast<const T*>(value)).dump();
      } catch (const std::exception&) {  // tidy: allow(exceptions) nlohmann/json reports so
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
  void ReportFailing(std::string_view reason) const;

 private:
  std::optional<Client> client_;
  std::shared_ptr<config::Reader> reader_;
};

}  // namespace internal

// Movable. Its functions may be called on any thread. The last step of an orderly end is to destroy
// it: who dies within ten seconds of a change counts as killed by it.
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

  // Calls `changed` on the client's callback thread for each new value, and at once if there has
  // been one since Open. A second function takes the place of the first.
  void OnChange(std::function<void(const T& before, const T& now)> changed) const {
    handle_.OnChange([changed = std::move(changed)](const std::shared_ptr<const void>& before,
                                                    const std::shared_ptr<const void>& now) {
      changed(*static_cast<const T*>(before.get()), *static_cast<const T*>(now.get()));
    });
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
      } catch (const std::exception& error) {  // tidy: allow(exceptions) nlohmann/json reports so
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
