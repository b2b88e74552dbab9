// The handle of conclave/flags.h: the present flags, and their values as C++ has them.
#include "conclave/flags.h"

#include <chrono>
#include <cmath>
#include <optional>
#include <utility>

#include "client/documents/flags/flag_set.h"
#include "conclave/config.h"
#include "nlohmann/json.hpp"

namespace conclave {

namespace flags {

// The document of the moment: one that the store has, or one for good.
class FlagSource {
 public:
  explicit FlagSource(FlagSet fixed) : fixed_(std::make_shared<const FlagSet>(std::move(fixed))) {}
  explicit FlagSource(Config<FlagSet> config) : config_(std::move(config)) {}

  std::shared_ptr<const FlagSet> Get() const { return config_ ? config_->Get() : fixed_; }
  const std::optional<Config<FlagSet>>& config() const { return config_; }

 private:
  std::shared_ptr<const FlagSet> fixed_;
  std::optional<Config<FlagSet>> config_;
};

}  // namespace flags

using flags::FlagSet;
using flags::FlagSource;
using flags::Resolution;

namespace {

absl::StatusOr<FlagSet> ParseText(std::string_view document) {
  const auto json = nlohmann::json::parse(document, nullptr, /*allow_exceptions=*/false);
  if (json.is_discarded()) return absl::InvalidArgumentError("the flags are not JSON");
  return FlagSet::Parse(json);
}

// The value as a T, if nothing of it is lost.
template <typename T>
std::optional<T> As(const FlagValue& value) {
  const T* const same = value.As<T>();
  return same != nullptr ? std::optional(*same) : std::nullopt;
}
template <>
std::optional<std::int64_t> As(const FlagValue& value) {
  // The limits of variants are far within those of the type.
  const double* const number = value.As<double>();
  if (number != nullptr && std::trunc(*number) == *number)
    return static_cast<std::int64_t>(*number);
  const auto* const integer = value.As<std::int64_t>();
  return integer != nullptr ? std::optional(*integer) : std::nullopt;
}
template <>
std::optional<double> As(const FlagValue& value) {
  const auto* const integer = value.As<std::int64_t>();
  if (integer != nullptr) return static_cast<double>(*integer);
  const auto* const number = value.As<double>();
  return number != nullptr ? std::optional(*number) : std::nullopt;
}
template <>
std::optional<FlagValue> As(const FlagValue& value) {
  return value.As<FlagValue::Structure>() != nullptr ? std::optional(value) : std::nullopt;
}

std::int64_t UnixSeconds() {
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  return std::chrono::floor<std::chrono::seconds>(now).count();
}

Resolution Resolve(const FlagSet& set, std::string_view flag, const EvaluationContext& context) {
  return set.Evaluate({.flag = flag, .context = context, .unix_seconds = UnixSeconds});
}

template <typename T>
T ValueIn(const FlagSet& set, std::string_view flag, T fallback, const EvaluationContext& context) {
  const Resolution resolution = Resolve(set, flag, context);
  if (resolution.value == nullptr) return fallback;
  return As<T>(*resolution.value).value_or(std::move(fallback));
}

template <typename T>
EvaluationDetails<T> DetailsIn(const FlagSet& set, std::string_view flag, T fallback,
                               const EvaluationContext& context) {
  Resolution resolution = Resolve(set, flag, context);
  EvaluationDetails<T> details{.value = std::move(fallback),
                               .reason = resolution.reason,
                               .error_code = resolution.error_code,
                               .error_message = std::move(resolution.error_message)};
  details.metadata = set.MetadataOf(resolution);
  if (resolution.value == nullptr) return details;
  if (std::optional<T> value = As<T>(*resolution.value)) {
    details.value = *std::move(value);
    details.variant = resolution.variant;
  } else {
    details.reason = "ERROR";
    details.error_code = "TYPE_MISMATCH";
    details.error_message = "the flag has values of another type, such as ";
    details.error_message += resolution.value->ToJson();
  }
  return details;
}

}  // namespace

absl::StatusOr<Flags> Flags::Open(const Client& client, std::string name, FlagOptions options) {
  ConfigOptions<FlagSet> config_options{.layers = std::move(options.layers),
                                        .instance = std::move(options.instance),
                                        .labels = std::move(options.labels),
                                        .cache_dir = std::move(options.cache_dir),
                                        .parse = FlagSet::Parse};
  if (!options.fallback.empty()) {
    absl::StatusOr<FlagSet> fallback = ParseText(options.fallback);
    if (!fallback.ok()) return fallback.status();
    config_options.fallback = *std::move(fallback);
  }
  auto config = Config<FlagSet>::Open(client, std::move(name), std::move(config_options));
  if (!config.ok()) return config.status();
  if (options.on_change) {
    config->OnChange(
        [tell = std::move(options.on_change)](const FlagSet& before, const FlagSet& now) {
          const std::vector<std::string> changes = FlagSet::Changes(before, now);
          if (!changes.empty()) tell(changes);
        });
  }
  return Flags(std::make_shared<const FlagSource>(*std::move(config)));
}

absl::StatusOr<Flags> Flags::FromJson(std::string_view document) {
  absl::StatusOr<FlagSet> set = ParseText(document);
  if (!set.ok()) return set.status();
  return Flags(std::make_shared<const FlagSource>(*std::move(set)));
}

ConfigState Flags::state() const {
  return source_->config() ? source_->config()->state()
                           : ConfigState{.source = ConfigSource::kFallback};
}

void Flags::ReportFailing(std::string_view reason) const {
  if (source_->config()) source_->config()->ReportFailing(reason);
}

bool Flags::GetBooleanValue(std::string_view flag, bool fallback,
                            const EvaluationContext& context) const {
  return ValueIn(*source_->Get(), flag, fallback, context);
}
std::string Flags::GetStringValue(std::string_view flag, std::string_view fallback,
                                  const EvaluationContext& context) const {
  return ValueIn(*source_->Get(), flag, std::string(fallback), context);
}
std::int64_t Flags::GetIntegerValue(std::string_view flag, std::int64_t fallback,
                                    const EvaluationContext& context) const {
  return ValueIn(*source_->Get(), flag, fallback, context);
}
double Flags::GetDoubleValue(std::string_view flag, double fallback,
                             const EvaluationContext& context) const {
  return ValueIn(*source_->Get(), flag, fallback, context);
}
FlagValue Flags::GetObjectValue(std::string_view flag, FlagValue fallback,
                                const EvaluationContext& context) const {
  return ValueIn(*source_->Get(), flag, std::move(fallback), context);
}

EvaluationDetails<bool> Flags::GetBooleanDetails(std::string_view flag, bool fallback,
                                                 const EvaluationContext& context) const {
  return DetailsIn(*source_->Get(), flag, fallback, context);
}
EvaluationDetails<std::string> Flags::GetStringDetails(std::string_view flag,
                                                       std::string_view fallback,
                                                       const EvaluationContext& context) const {
  return DetailsIn(*source_->Get(), flag, std::string(fallback), context);
}
EvaluationDetails<std::int64_t> Flags::GetIntegerDetails(std::string_view flag,
                                                         std::int64_t fallback,
                                                         const EvaluationContext& context) const {
  return DetailsIn(*source_->Get(), flag, fallback, context);
}
EvaluationDetails<double> Flags::GetDoubleDetails(std::string_view flag, double fallback,
                                                  const EvaluationContext& context) const {
  return DetailsIn(*source_->Get(), flag, fallback, context);
}
EvaluationDetails<FlagValue> Flags::GetObjectDetails(std::string_view flag, FlagValue fallback,
                                                     const EvaluationContext& context) const {
  return DetailsIn(*source_->Get(), flag, std::move(fallback), context);
}

}  // namespace conclave
