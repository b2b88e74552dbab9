// Follows compiled schemas along the keys and indexes of a document, to find the places that they
// mark writeOnly (secrets.h). One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <unordered_set>
#include <vector>

#include "client/documents/schema/node.h"
#include "client/documents/schema/pattern.h"
#include "client/documents/schema/schema.h"
#include "client/documents/schema/values.h"
#include "nlohmann/json.hpp"

namespace conclave::config {

struct SecretPlace {
  std::vector<const SchemaNode*> nodes = {};  // all schemas that may apply here
  bool secret = false;                        // it is a secret, or a part of one
  bool named = false;                         // a schema lists its key in `properties`
  std::uint64_t id = 0;                       // a hash of the path, as far as the outermost secret

  // Returns false if there can be no secret here or below.
  bool matters() const { return secret || !nodes.empty(); }
};

// All documents of a finder share one limit on steps. Beyond it, every place is a secret.
class SecretFinder {
 public:
  // The graphs must outlive the finder. With `marks_all` the whole document is a secret.
  SecretFinder(std::vector<const SchemaGraph*> graphs, bool marks_all);

  // Return the place of the whole document, of an object's member, and of a list's item. The key
  // "db.users[0].password" also counts as the nested path that Spring reads it as.
  SecretPlace Root();
  SecretPlace Member(const SecretPlace& object, std::string_view key);
  SecretPlace Item(const SecretPlace& list, std::size_t index);

  std::size_t steps_used() const { return kSchemaStepsMax - steps_.left(); }

 private:
  using Nodes = std::vector<const SchemaNode*>;

  SecretPlace PlainMember(const SecretPlace& object, std::string_view key);
  SecretPlace Below(const SecretPlace& parent, const Nodes& nodes, std::uint64_t step);
  // Adds the schemas that `properties` and `patternProperties` have for the key. Returns true if
  // there is one.
  bool AddDeclared(const SchemaNode& node, std::string_view key, Nodes& to);
  bool IsAlwaysEvaluated(const SchemaNode& node, std::string_view key);
  // Returns the nodes and all that they include for the same value, without repetitions.
  Nodes WithIncluded(Nodes nodes, bool with_branches);
  void AddBranches(const SchemaNode& node, Nodes& to);

  std::vector<const SchemaGraph*> graphs_;
  bool marks_all_;
  Steps steps_ = Steps(kSchemaStepsMax);
  PatternMatcher matcher_;
};

// The secret parts of JSON values, which must stay where they are.
class SecretParts {
 public:
  // Adds the secrets of a whole document.
  void Add(SecretFinder& finder, const nlohmann::json& value) {
    Add(finder, finder.Root(), value, 0);
  }

  // Returns true for a secret, a part of one, and a string or long number that equals such a part.
  bool Hides(const nlohmann::json& part) const;
  // Returns true for a key within a secret, unless the schema names it. Compares addresses.
  bool HidesKey(const std::string* key) const { return keys_.contains(key); }

  // Returns true if there is a secret other than null or an empty string.
  bool found() const { return found_; }
  // Returns the secret strings and numbers, as text.
  const std::set<std::string>& texts() const { return texts_; }

 private:
  void Add(SecretFinder& finder, const SecretPlace& place, const nlohmann::json& value,
           std::size_t depth);

  std::unordered_set<const nlohmann::json*> parts_;
  std::unordered_set<const std::string*> keys_;
  std::set<std::string> texts_;
  bool found_ = false;
};

}  // namespace conclave::config
