// Feature flags, which switch a running service's behaviour for all users, selected users or a
// percentage of them. Names and reasons follow OpenFeature, and documents use flagd's format.
//
//   auto flags = conclave::Flags::Open(client);
//   if (!flags.ok()) return Fail(flags.status());
//   if (flags->GetBooleanValue("new-checkout", false, {.targeting_key = user})) ShowNewCheckout();
//
// Any thread may evaluate flags, and evaluation does no I/O. On any error it returns the caller's
// fallback, and the details give the cause. docs/guides/feature-flags.md explains the documents.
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

#include "conclave/abseil_check.h"  // before Abseil

#include "absl/status/statusor.h"
#include "conclave/client.h"

#pragma GCC visibility push(default)
namespace conclave {

namespace flags {
class FlagSource;
}

struct ConfigState;  // conclave/config.h

// A JSON value.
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
    // Unsigned values that do not fit in std::int64_t are stored as double.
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

  // Compares types as well as values, so 1 and 1.0 differ.
  friend bool operator==(const FlagValue&, const FlagValue&) = default;

 private:
  std::variant<std::monostate, bool, std::int64_t, double, std::string, List, Structure> value_;
};

// The user or request that a flag is evaluated for.
struct EvaluationContext {
  // A stable identifier, such as a user ID. A percentage split always puts a key in the same group.
  std::string targeting_key = {};
  FlagValue::Structure attributes = {};  // {{"country", "de"}, {"age", 42}}
};

// The result of an evaluation, with the reason for it.
template <typename T>
struct EvaluationDetails {
  T value = {};
  std::string variant = {};      // empty if the value is the caller's fallback
  std::string_view reason = {};  // "STATIC", "DEFAULT", "TARGETING_MATCH", "DISABLED" or "ERROR"
  std::string_view error_code =
      {};  // "FLAG_NOT_FOUND", "TYPE_MISMATCH", "GENERAL"; empty: no error
  std::string error_message = {};
  FlagValue::Structure metadata = {};  // the document's metadata, overridden by the flag's
};

struct FlagOptions {
  // These four fields work as in ConfigOptions (conclave/config.h).
  std::vector<std::string> layers = {};
  std::string instance = {};
  std::map<std::string, std::string> labels = {};
  std::string cache_dir = {};
  // The document to use if neither the store nor cache_dir has a usable version. If empty, Open
  // fails in that case. With R"({"flags": {}})", every evaluation returns the caller's fallback
  // until a server answers.
  std::string fallback = {};
  // Called on the callback thread with the names of the flags whose definitions have changed.
  std::function<void(const std::vector<std::string>& flags)> on_change = {};
};

// A handle to a set of flags. Copies share the set.
class Flags {
 public:
  // Reads the configuration `name` and follows it. Blocks until a server has answered, or for three
  // seconds. Fails as Config::Open does.
  static absl::StatusOr<Flags> Open(const Client& client, std::string name = "flags",
                                    FlagOptions options = {});
  // Returns fixed flags that need no server, for tests. InvalidArgument: a flag cannot be
  // evaluated. The message has its JSON pointer.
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
  // A whole number can be read as an integer or as a double, whether it is written as 1 or 1.0.
  EvaluationDetails<std::int64_t> GetIntegerDetails(std::string_view flag, std::int64_t fallback,
                                                    const EvaluationContext& context = {}) const;
  EvaluationDetails<double> GetDoubleDetails(std::string_view flag, double fallback,
                                             const EvaluationContext& context = {}) const;
  EvaluationDetails<FlagValue> GetObjectDetails(std::string_view flag, FlagValue fallback,
                                                const EvaluationContext& context = {}) const;

  // Returns the version, source and age, as Config::state does. FromJson's source is kFallback.
  ConfigState state() const;
  // Reports a failure, as Config::ReportFailing does. After FromJson, does nothing.
  void ReportFailing(std::string_view reason) const;

 private:
  explicit Flags(std::shared_ptr<const flags::FlagSource> source) : source_(std::move(source)) {}

  std::shared_ptr<const flags::FlagSource> source_;
};

}  // namespace conclave
#pragma GCC visibility pop
