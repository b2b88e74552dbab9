// Compiles a schema into a graph of nodes, or says which keyword is invalid. Only the subschemas
// that can apply to a value are compiled. One thread; used once.
#pragma once

#include <cstddef>
#include <deque>
#include <map>
#include <string>
#include <string_view>
#include <unordered_map>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/documents/schema/index.h"
#include "client/documents/schema/node.h"
#include "nlohmann/json.hpp"

namespace conclave::config {

class SchemaCompiler {
 public:
  explicit SchemaCompiler(SchemaGraph& graph) : graph_(graph) {}

  // Fills the graph. Its nodes refer to parts of the schema, which must stay where it is.
  absl::Status Compile(const nlohmann::json& schema);

 private:
  struct Task {
    SchemaNode* node;
    SchemaPlace place;
    int nesting;
  };
  // One keyword of the schema that is being compiled. Its value has the right shape.
  struct Keyword {
    const std::string& name;
    const nlohmann::json& value;
    SchemaPlace place;  // of the value
    const Task& task;
    SchemaNode& node;
  };
  using Read = absl::Status (SchemaCompiler::*)(const Keyword&);
  static const std::map<std::string_view, Read>& Readers();

  absl::Status CompileNode(const Task& task);
  // Returns the node of a schema, which is compiled later.
  const SchemaNode* NodeOf(const SchemaPlace& place, int nesting);
  const SchemaNode* NodeOf(const Keyword& keyword, const SchemaPlace& place);
  // Returns null if the resource has no dynamic anchors.
  const DynamicAnchors* AnchorsOf(const SchemaResource& resource);
  // Returns the $vocabulary of the resource's own metaschema, or null if that was not supplied.
  // InvalidArgument: it requires a vocabulary that is not known.
  absl::StatusOr<const nlohmann::json*> VocabulariesOf(const SchemaResource& resource);

  absl::Status ReadReference(const Keyword& keyword);
  absl::Status ReadType(const Keyword& keyword);
  absl::Status ReadEnum(const Keyword& keyword);
  absl::Status ReadConst(const Keyword& keyword);
  absl::Status ReadBound(const Keyword& keyword);
  absl::Status ReadSize(const Keyword& keyword);
  absl::Status ReadPattern(const Keyword& keyword);
  absl::Status ReadUniqueItems(const Keyword& keyword);
  absl::Status ReadRequired(const Keyword& keyword);
  absl::Status ReadDependencies(const Keyword& keyword);
  absl::Status ReadMembers(const Keyword& keyword);
  absl::Status ReadMemberPatterns(const Keyword& keyword);
  absl::Status ReadItems(const Keyword& keyword);
  absl::Status ReadSchema(const Keyword& keyword);
  absl::Status ReadSchemas(const Keyword& keyword);

  absl::Status AddPattern(const std::string& text, const Path* path, const Pattern** pattern);
  // Returns how many references follow each other from the node on, for one and the same value.
  // InvalidArgument if they have no end, or are too many with those before it.
  absl::StatusOr<int> CountReferences(const SchemaNode* node, int before);

  SchemaGraph& graph_;
  SchemaIndex index_;
  std::deque<Task> tasks_;
  std::unordered_map<const nlohmann::json*, const SchemaNode*> known_;
  std::unordered_map<const SchemaResource*, const DynamicAnchors*> anchors_;
  std::unordered_map<const SchemaResource*, const nlohmann::json*> vocabularies_;  // by metaschema
  std::size_t patterns_size_ = 0;
  std::unordered_map<const SchemaNode*, int> references_;
  std::unordered_map<const SchemaNode*, const Path*> places_;
};

}  // namespace conclave::config
