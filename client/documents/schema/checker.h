// Judges a value by a compiled schema: first whether it fits, then, if not, why. One thread; each
// check has a checker of its own.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "client/documents/schema/node.h"
#include "client/documents/schema/path.h"
#include "client/documents/schema/pattern.h"
#include "client/documents/schema/schema.h"
#include "client/documents/schema/secret_finder.h"
#include "client/documents/schema/values.h"
#include "nlohmann/json.hpp"

namespace conclave::config {

class SchemaChecker {
 public:
  // As Schema::Check.
  std::vector<SchemaFault> Check(const SchemaGraph& graph, const nlohmann::json& value,
                                 bool show_secrets);
  // Returns the steps that Check has used.
  std::size_t used() const { return used_; }

 private:
  // The resources with dynamic anchors that the check has entered, from the innermost outwards.
  struct Scope {
    const DynamicAnchors* anchors;
    const Scope* outer;
  };
  // For each item or member of a value, by position, whether a keyword has evaluated it.
  using Evaluated = std::vector<bool>;

  // What is under way: one value and one schema for it.
  struct Part {
    const SchemaNode& schema;
    const nlohmann::json& value;
    const Path* path;
    int depth;  // of the value
    int nesting;
    const Scope* scope;
    // Null unless unevaluatedItems or unevaluatedProperties applies to this value.
    Evaluated* evaluated;
    // Null if only the answer matters, and then the first fault ends the check.
    std::vector<SchemaFault>* faults;
  };

  bool Fits(const Part& part);
  bool FitsKeywords(const Part& part);
  bool FitsUnevaluated(const Part& part, const SchemaNode* rest);
  bool FitsValue(const Part& part);
  bool FitsNumber(const Part& part);
  bool FitsText(const Part& part);
  bool FitsList(const Part& part);
  bool FitsContains(const Part& part);
  bool FitsUniqueItems(const Part& part);
  bool FitsObject(const Part& part);
  bool FitsDependencies(const Part& part);
  bool FitsKey(const Part& part, const std::string& key);
  bool FitsMember(const Part& part, const std::string& key, const nlohmann::json& value,
                  std::size_t position);
  // Checks a member that only additionalProperties or unevaluatedProperties applies to.
  bool FitsOtherMember(const Part& part, const SchemaNode* schema, const std::string& key,
                       const nlohmann::json& value);
  bool FitsOthers(const Part& part);
  bool FitsChoice(const Part& part, const std::vector<const SchemaNode*>& choices, bool only_one);

  // The same value by another schema, or a part of it.
  bool FitsAlso(const Part& part, const SchemaNode* schema);
  // Like FitsAlso, for a schema that may fail: then it has evaluated nothing.
  bool FitsBranch(const Part& part, const SchemaNode* schema);
  bool FitsWithin(const Part& part, const SchemaNode* schema, const nlohmann::json& value,
                  const Path& path);
  const SchemaNode* TargetOf(const Part& part, const DynamicReference& reference);
  // False, with the fault if somebody wants to know.
  bool Refuse(const Part& part, const std::string& message);
  bool IsSecret(const Part& part) const;
  // Return the value, what has the wrong type, and the pointer for a message, without secrets.
  std::string ShownValue(const Part& part) const;
  std::string ShownMismatch(const Part& part) const;
  std::string ShownPointer(const Path* path) const;
  bool FitsSize(const Part& part, std::size_t size, const SizeRange& range, const char* unit);
  // Whether the part must not be looked at further.
  static bool IsDecided(const Part& part, bool fits);

  Steps steps_ = Steps(0);
  std::size_t used_ = 0;
  PatternMatcher matcher_;
  std::optional<SecretParts> secrets_;  // set while faults are collected, if they must be masked
  bool too_deep_ = false;
};

}  // namespace conclave::config
