// A document of feature flags in flagd's format, checked and compiled. A document with a flag that
// cannot be evaluated is rejected as a whole. Immutable, any thread.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "client/documents/flags/rule.h"
#include "nlohmann/json.hpp"

namespace conclave::flags {

// What became of a flag. It points into the FlagSet.
struct Resolution {
  const FlagValue* value = nullptr;  // null: the caller's fallback
  std::string_view variant = {};
  std::string_view reason = {};      // OpenFeature's
  std::string_view error_code = {};  // empty: no error
  std::string error_message = {};
  const FlagValue::Structure* metadata = nullptr;  // the flag's own; null: there is no such flag
};

class FlagSet {
 public:
  // InvalidArgument: what cannot be evaluated, "POINTER: CAUSE".
  static absl::StatusOr<FlagSet> Parse(const nlohmann::json& document);

  Resolution Evaluate(const Subject& subject) const;

  // Returns the metadata of the document, and over it the flag's. A missing flag has none.
  FlagValue::Structure MetadataOf(const Resolution& resolution) const;
  const FlagValue::Structure& metadata() const { return metadata_; }

  // Returns the names of all flags in ascending order. They point into the FlagSet.
  std::vector<std::string_view> Names() const;
  std::size_t size() const { return flags_.size(); }
  // The flags that are new in `now`, gone from it, or may give other values, in the order of their
  // names.
  static std::vector<std::string> Changes(const FlagSet& before, const FlagSet& now);

 private:
  struct Flag {
    bool enabled = true;
    std::map<std::string, FlagValue, std::less<>> variants = {};
    std::string default_variant = {};  // empty: the caller's fallback
    RulePtr targeting = {};            // null: always the default variant
    FlagValue::Structure metadata = {};
    std::size_t definition = 0;  // its hash, with what the flags share
  };

  static absl::StatusOr<Flag> ParseFlag(const nlohmann::json& json, const class Place& place,
                                        class RuleCompiler* compiler, class ResultNames* results);

  std::map<std::string, Flag, std::less<>> flags_;
  FlagValue::Structure metadata_;
};

}  // namespace conclave::flags
