// Feature flags: what a service does for all its users, for some or for a share of them, changed
// while it runs. Names and reasons are OpenFeature's, documents have flagd's format.
//
//   auto flags = conclave::Flags::Open(client);
//   if (!flags.ok()) return Fail(flags.status());
//   if (flags->GetBooleanValue("new-checkout", false, {.targeting_key = user})) ShowNewCheckout();
//
// Flags are evaluated in memory, on any thread, and that cannot fail: whatever is wrong, the
// caller's fallback comes back, and the details say why. feature-flags.md explains documents.
#pragma once

#include <concepts>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "absl/status/statusor.h"
#include "conclave/client.h"

#pragma GCC visibility push(default)
namespace conclave {

namespace flags {
class FlagSource;
}

struct ConfigState;  // conclave/config.h

// A value of JSON.
class FlagValue {
 public:
  using List = std::vector<FlagValue>;
  using Structure = std::map<std::string, FlagValue, std::less<>>;

  FlagValue() = default;  // null
  template <std::same_as<bool> T>
  FlagValue(T boolean) : value_(boolean) {}
  template <std::integral T>
  requires(!std::same_as<T, bool>) FlagValue(T integer)
      : value_(static_cast<std::int64_t>(integer)) {
    // The largest of std::uint64_t have no place in std::int64_t.
    if (integer > 0 && static_cast<std::int64_t>(integer) < 0) {
      value_ = static_cast<double>(integer);
    }
  }
  template <std::floating_point T>
  FlagValue(T number) : value_(static_cast<double>(number)) {}
  FlagValue(std::string text) : value_(std::move(text)) {}
  FlagValue(std::string_view text) : value_(std::string(text)) {}
  FlagValue(const char* text) : value_(std::string(text)) {}
  FlagValue(List list) : value_(std::move(list)) {}
  FlagValue(Structure structure) : value_(std::move(structure)) {}

  // Returns true for JSON's null.
  bool IsNull() const { return std::holds_alternative<std::monostate>(value_); }
  // Returns the value, or null if it has another type. T is bool, std::int64_t, double,
  // std::string, List or Structure.
  template <typename T>
  const T* As() const {
    return std::get_if<T>(&value_);
  }
  // Returns a member of a structure, or a null value if there is none.
  const FlagValue& operator[](std::string_view name) const;
  // Returns the value as JSON text.
  std::string ToJson() const;

  // 1 and 1.0 differ.
  friend bool operator==(const FlagValue&, const FlagValue&) = default;

 private:
  std::variant<std::monostate, bool, std::int64_t, double, std::string, List, Structure> value_;
};

// For whom a flag is evaluated.
struct EvaluationContext {
  // Who it is, such as a user's id: a share of all keys stays the same keys.
  std::string targeting_key = {};
  FlagValue::Structure attributes = {};  // {{"country", "de"}, {"age", 42}}
};

template <typename T>
struct EvaluationDetails {
  T value = {};
  std::string variant = {};      // empty: the value is the caller's fallback
  std::string_view reason = {};  // "STATIC", "DEFAULT", "TARGETING_MATCH", "DISABLED" or "ERROR"
  std::string_view error_code =
      {};  // "FLAG_NOT_FOUND", "TYPE_MISMATCH", "GENERAL"; empty: no error
  std::string error_message = {};
  FlagValue::Structure metadata = {};  // of the document, and over it the flag's
};

struct FlagOptions {
  // As for Config (conclave/config.h).
  std::vector<std::string> layers = {};
  std::string instance = {};
  std::map<std::string, std::string> labels = {};
  std::string cache_dir = {};
  // A document for a start without servers and without a file; empty: Open fails then. With
  // R"({"flags": {}})" every evaluation returns its own fallback until a server answers.
  std::string fallback = {};
  // Told which flags have another definition now, on the client's callback thread.
  std::function<void(const std::vector<std::string>& flags)> on_change = {};
};

// A handle: copies share the flags.
class Flags {
 public:
  // Reads the configuration `name` and follows it. Blocks until a server has answered, or for three
  // seconds. Fails as Config::Open does.
  static absl::StatusOr<Flags> Open(const Client& client, std::string name = "flags",
                                    FlagOptions options = {});
  // Returns fixed flags that need no server, for tests. InvalidArgument: a flag cannot be
  // evaluated. The text has its JSON pointer.
  static absl::StatusOr<Flags> FromJson(std::string_view document);

  // Return the flag's value, or `fallback` if it is missing, disabled or of another type. They run
  // on the calling thread, without I/O.
  bool GetBooleanValue(std::string_view flag, bool fallback,
                       const EvaluationContext& context = {}) const;
  std::string GetStringValue(std::string_view flag, std::string_view fallback,
                             const EvaluationContext& context = {}) const;
  std::int64_t GetIntegerValue(std::string_view flag, std::int64_t fallback,
                               const EvaluationContext& context = {}) const;
  double GetDoubleValue(std::string_view flag, double fallback,
                        const EvaluationContext& context = {}) const;
  FlagValue GetObjectValue(std::string_view flag, FlagValue fallback,
                           const EvaluationContext& context = {}) const;

  // Return the same value with its variant, the reason and any error.
  EvaluationDetails<bool> GetBooleanDetails(std::string_view flag, bool fallback,
                                            const EvaluationContext& context = {}) const;
  EvaluationDetails<std::string> GetStringDetails(std::string_view flag, std::string_view fallback,
                                                  const EvaluationContext& context = {}) const;
  // A whole number is an integer and a double, however it is written.
  EvaluationDetails<std::int64_t> GetIntegerDetails(std::string_view flag, std::int64_t fallback,
                                                    const EvaluationContext& context = {}) const;
  EvaluationDetails<double> GetDoubleDetails(std::string_view flag, double fallback,
                                             const EvaluationContext& context = {}) const;
  EvaluationDetails<FlagValue> GetObjectDetails(std::string_view flag, FlagValue fallback,
                                                const EvaluationContext& context = {}) const;

  // These work as Config's do. They do nothing for flags made by FromJson.
  ConfigState state() const;
  void ReportFailing(std::string_view reason) const;

 private:
  explicit Flags(std::shared_ptr<const flags::FlagSource> source) : source_(std::move(source)) {}

  std::shared_ptr<const flags::FlagSource> source_;
};

}  // namespace conclave
#pragma GCC visibility pop
