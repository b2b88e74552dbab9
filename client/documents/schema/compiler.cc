#include "client/documents/schema/compiler.h"

#include <algorithm>
#include <cstdint>
#include <limits>
#include <utility>
#include <vector>

#include "base/text.h"
#include "client/documents/schema/uri.h"
#include "client/documents/schema/values.h"
#include "client/documents/text/fault.h"
#include "fmt/format.h"

namespace conclave::config {
namespace {

using nlohmann::json;

constexpr int kReferencesMax = 64;  // that lead from one to the next
constexpr std::size_t kPatternsMax = 4096;
constexpr std::size_t kPatternsSizeMax = std::size_t{32} << 20;

std::string UriOfVocabulary(const KeywordRule& rule, Draft draft) {
  const std::string_view uri = UriOfDraft(draft);
  return fmt::format("{}/vocab/{}", uri.substr(0, uri.rfind('/')), VocabularyOf(rule, draft));
}

bool IsInVocabularies(const KeywordRule& rule, const json& vocabularies) {
  return rule.vocabulary == "core" || vocabularies.contains(UriOfVocabulary(rule, kDraft2019)) ||
         vocabularies.contains(UriOfVocabulary(rule, kDraft2020));
}

std::vector<const std::string*> KeysOfList(const json& list) {
  std::vector<const std::string*> keys;
  for (const json& key : list) keys.push_back(key.get_ptr<const std::string*>());
  return keys;
}

}  // namespace

const std::map<std::string_view, SchemaCompiler::Read>& SchemaCompiler::Readers() {
  using C = SchemaCompiler;
  static const auto* const readers = new std::map<std::string_view, Read>{
      {"$dynamicRef", &C::ReadReference},
      {"$recursiveRef", &C::ReadReference},
      {"$ref", &C::ReadReference},
      {"additionalItems", &C::ReadItems},
      {"additionalProperties", &C::ReadSchema},
      {"allOf", &C::ReadSchemas},
      {"anyOf", &C::ReadSchemas},
      {"const", &C::ReadConst},
      {"contains", &C::ReadSchema},
      {"dependencies", &C::ReadDependencies},
      {"dependentRequired", &C::ReadDependencies},
      {"dependentSchemas", &C::ReadDependencies},
      {"else", &C::ReadSchema},
      {"enum", &C::ReadEnum},
      {"exclusiveMaximum", &C::ReadBound},
      {"exclusiveMinimum", &C::ReadBound},
      {"if", &C::ReadSchema},
      {"items", &C::ReadItems},
      {"maxContains", &C::ReadSize},
      {"maxItems", &C::ReadSize},
      {"maxLength", &C::ReadSize},
      {"maxProperties", &C::ReadSize},
      {"maximum", &C::ReadBound},
      {"minContains", &C::ReadSize},
      {"minItems", &C::ReadSize},
      {"minLength", &C::ReadSize},
      {"minProperties", &C::ReadSize},
      {"minimum", &C::ReadBound},
      {"multipleOf", &C::ReadBound},
      {"not", &C::ReadSchema},
      {"oneOf", &C::ReadSchemas},
      {"pattern", &C::ReadPattern},
      {"patternProperties", &C::ReadMemberPatterns},
      {"prefixItems", &C::ReadSchemas},
      {"properties", &C::ReadMembers},
      {"propertyNames", &C::ReadSchema},
      {"required", &C::ReadRequired},
      {"then", &C::ReadSchema},
      {"type", &C::ReadType},
      {"unevaluatedItems", &C::ReadSchema},
      {"unevaluatedProperties", &C::ReadSchema},
      {"uniqueItems", &C::ReadUniqueItems},
  };
  return *readers;
}

absl::Status SchemaCompiler::Compile(const json& schema) {
  const absl::StatusOr<SchemaPlace> root = index_.Add(schema, "", kAnyDraft);
  if (!root.ok()) return root.status();
  NodeOf(*root, 0);
  for (; !tasks_.empty(); tasks_.pop_front()) {
    if (absl::Status status = CompileNode(tasks_.front()); !status.ok()) return status;
  }
  for (const SchemaNode& node : graph_.nodes) {
    const absl::StatusOr<int> count = CountReferences(&node, 0);
    if (!count.ok()) return count.status();
  }
  return absl::OkStatus();
}

const SchemaNode* SchemaCompiler::NodeOf(const SchemaPlace& place, int nesting) {
  const auto [known, is_new] = known_.emplace(place.schema, nullptr);
  if (is_new) {
    SchemaNode* const node = &graph_.nodes.emplace_back();
    known->second = node;
    places_[node] = place.path;
    tasks_.push_back({.node = node, .place = place, .nesting = nesting});
  }
  return known->second;
}

const SchemaNode* SchemaCompiler::NodeOf(const Keyword& keyword, const SchemaPlace& place) {
  return NodeOf(place, keyword.task.nesting + 1);
}

const DynamicAnchors* SchemaCompiler::AnchorsOf(const SchemaResource& resource) {
  if (resource.dynamic_anchors.empty()) return nullptr;
  const auto [known, is_new] = anchors_.emplace(&resource, nullptr);
  if (is_new) {
    DynamicAnchors& anchors = graph_.anchors.emplace_back();
    for (const auto& [name, place] : resource.dynamic_anchors) anchors[name] = NodeOf(place, 0);
    known->second = &anchors;
  }
  return known->second;
}

absl::StatusOr<const json*> SchemaCompiler::VocabulariesOf(const SchemaResource& resource) {
  const SchemaResource* const metaschema =
      resource.dialect == nullptr ? nullptr
                                  : index_.Find(ResolveUri(resource.uri, *resource.dialect));
  const auto [known, is_new] = vocabularies_.emplace(metaschema, nullptr);
  if (!is_new || metaschema == nullptr) return known->second;
  const auto listed = metaschema->root.schema->find("$vocabulary");
  if (listed == metaschema->root.schema->end() || !listed->is_object()) return known->second;
  for (const auto& entry : listed->get_ref<const json::object_t&>()) {
    if (entry.second != true) continue;
    const bool supported = std::ranges::any_of(KeywordRules(), [&](const KeywordRule& rule) {
      return entry.first == UriOfVocabulary(rule, kDraft2019) ||
             entry.first == UriOfVocabulary(rule, kDraft2020);
    });
    if (supported) continue;
    return SchemaErrorAt(
        resource.root.path,
        fmt::format("requires the vocabulary {}, which is not supported", Quoted(entry.first)));
  }
  return known->second = &*listed;
}

absl::Status SchemaCompiler::CompileNode(const Task& task) {
  const json& schema = *task.place.schema;
  const SchemaResource& resource = *task.place.resource;
  if (task.nesting > kSchemasMax) {
    return SchemaErrorAt(task.place.path,
                         fmt::format("is nested in more than {} schemas", kSchemasMax));
  }
  if (schema.is_boolean()) {
    task.node->accepts_nothing = !schema.get<bool>();
    return absl::OkStatus();
  }
  if (!schema.is_object()) {
    return SchemaErrorAt(task.place.path,
                         fmt::format("must be an object, true or false, but is {}", Shown(schema)));
  }
  const absl::StatusOr<const json*> vocabularies = VocabulariesOf(resource);
  if (!vocabularies.ok()) return vocabularies.status();
  task.node->draft = resource.draft;
  task.node->anchors = AnchorsOf(resource);
  // The mark changes no validation, so it counts in every draft, and also next to a $ref.
  const auto mark = schema.find("writeOnly");
  task.node->write_only = mark != schema.end() && *mark == true;
  graph_.has_secrets = graph_.has_secrets || task.node->write_only;
  const bool only_reference = IsOnlyReference(task.place);
  for (const auto& [name, value] : schema.get_ref<const json::object_t&>()) {
    const KeywordRule* const rule = FindKeyword(name, resource.draft);
    if (rule == nullptr || !rule->validates || (only_reference && name != "$ref")) continue;
    if (*vocabularies != nullptr && !IsInVocabularies(*rule, **vocabularies)) continue;
    const SchemaPlace place = index_.Below(task.place, name, value);
    if (const std::string error = ShapeError(*rule, value); !error.empty()) {
      return SchemaErrorAt(place.path, error);
    }
    absl::Status status = (this->*Readers().at(name))(
        {.name = name, .value = value, .place = place, .task = task, .node = *task.node});
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

absl::StatusOr<int> SchemaCompiler::CountReferences(const SchemaNode* node, int before) {
  constexpr int kUnderWay = -1;
  const auto [known, is_new] = references_.emplace(node, kUnderWay);
  if (!is_new && known->second == kUnderWay) {
    return SchemaErrorAt(places_[node], "$ref forms a cycle that leads back to this schema");
  }
  const auto check = [&](int count) -> absl::StatusOr<int> {
    if (before + count <= kReferencesMax) return count;
    return SchemaErrorAt(places_[node],
                         fmt::format("a chain of $ref is longer than {}", kReferencesMax));
  };
  if (!is_new || before > kReferencesMax) return check(is_new ? 0 : known->second);
  std::vector<const SchemaNode*> parts = {node->reference, node->excluded, node->condition,
                                          node->when_true, node->when_false};
  for (const auto* list : {&node->all_of, &node->any_of, &node->one_of}) {
    parts.insert(parts.end(), list->begin(), list->end());
  }
  int most = 0;
  for (const SchemaNode* part : parts) {
    if (part == nullptr) continue;
    const int step = part == node->reference ? 1 : 0;
    const absl::StatusOr<int> count = CountReferences(part, before + step);
    if (!count.ok()) return count.status();
    most = std::max(most, *count + step);
  }
  references_[node] = most;
  return check(most);
}

// ---- Keywords about schemas. ----

absl::Status SchemaCompiler::ReadReference(const Keyword& keyword) {
  const auto& text = keyword.value.get_ref<const std::string&>();
  const absl::StatusOr<SchemaPlace> target = index_.Resolve(*keyword.place.resource, text);
  if (!target.ok()) {
    return SchemaErrorAt(keyword.place.path,
                         fmt::format("{} {}", keyword.name, MessageOf(target.status())));
  }
  const SchemaNode* const node = NodeOf(*target, 0);
  if (keyword.name == "$ref") {
    keyword.node.reference = node;
    return absl::OkStatus();
  }
  // A reference is dynamic only if its static target has the dynamic anchor.
  DynamicReference reference = {.target = node};
  const auto& anchors = target->resource->dynamic_anchors;
  const auto anchor = anchors.find(PercentDecoded(FragmentOf(text)));
  if (anchor != anchors.end() && anchor->first.empty() == (keyword.name == "$recursiveRef")) {
    reference.anchor = anchor->first;
  }
  keyword.node.dynamic_references.push_back(reference);
  return absl::OkStatus();
}

absl::Status SchemaCompiler::ReadSchema(const Keyword& keyword) {
  static const auto* const fields =
      new std::map<std::string_view, const SchemaNode * SchemaNode::*>{
          {"additionalProperties", &SchemaNode::other_members},
          {"contains", &SchemaNode::contained},
          {"else", &SchemaNode::when_false},
          {"if", &SchemaNode::condition},
          {"not", &SchemaNode::excluded},
          {"propertyNames", &SchemaNode::keys},
          {"then", &SchemaNode::when_true},
          {"unevaluatedItems", &SchemaNode::unevaluated_items},
          {"unevaluatedProperties", &SchemaNode::unevaluated_members},
      };
  keyword.node.*fields->at(keyword.name) = NodeOf(keyword, keyword.place);
  return absl::OkStatus();
}

absl::Status SchemaCompiler::ReadSchemas(const Keyword& keyword) {
  SchemaNode& node = keyword.node;
  std::vector<const SchemaNode*>& nodes = keyword.name == "allOf"   ? node.all_of
                                          : keyword.name == "anyOf" ? node.any_of
                                          : keyword.name == "oneOf" ? node.one_of
                                                                    : node.first_items;
  if (!nodes.empty()) {
    return SchemaErrorAt(keyword.place.path, "prefixItems and a list in items exclude each other");
  }
  for (std::size_t i = 0; i < keyword.value.size(); ++i) {
    nodes.push_back(NodeOf(keyword, index_.Below(keyword.place, i)));
  }
  return absl::OkStatus();
}

absl::Status SchemaCompiler::ReadItems(const Keyword& keyword) {
  const json& schema = *keyword.task.place.schema;
  const bool listed = schema.contains("items") && schema["items"].is_array();
  if (keyword.name == "items" && listed) return ReadSchemas(keyword);
  // additionalItems applies only after a list of schemas.
  if (keyword.name == "items" || listed) keyword.node.items = NodeOf(keyword, keyword.place);
  return absl::OkStatus();
}

absl::Status SchemaCompiler::ReadDependencies(const Keyword& keyword) {
  for (const auto& [key, value] : keyword.value.get_ref<const json::object_t&>()) {
    Dependency dependency = {.key = &key};
    if (value.is_array() && keyword.name != "dependentSchemas") {
      dependency.required = KeysOfList(value);
    } else {
      dependency.schema = NodeOf(keyword, index_.Below(keyword.place, key, value));
    }
    keyword.node.dependencies.push_back(std::move(dependency));
  }
  return absl::OkStatus();
}

absl::Status SchemaCompiler::ReadMembers(const Keyword& keyword) {
  for (const auto& [name, schema] : keyword.value.get_ref<const json::object_t&>()) {
    keyword.node.members[name] = NodeOf(keyword, index_.Below(keyword.place, name, schema));
  }
  return absl::OkStatus();
}

absl::Status SchemaCompiler::ReadMemberPatterns(const Keyword& keyword) {
  for (const auto& [text, schema] : keyword.value.get_ref<const json::object_t&>()) {
    const SchemaPlace place = index_.Below(keyword.place, text, schema);
    const Pattern* pattern = nullptr;
    if (absl::Status status = AddPattern(text, place.path, &pattern); !status.ok()) return status;
    keyword.node.member_patterns.emplace_back(pattern, NodeOf(keyword, place));
  }
  return absl::OkStatus();
}

// ---- Keywords about values. ----

absl::Status SchemaCompiler::ReadType(const Keyword& keyword) {
  keyword.node.types = 0;
  // Iterating over a string yields the string itself.
  for (const json& name : keyword.value) keyword.node.types |= TypesOfName(name);
  return absl::OkStatus();
}

absl::Status SchemaCompiler::ReadEnum(const Keyword& keyword) {
  keyword.node.allowed = &keyword.value;
  Steps steps(std::numeric_limits<std::size_t>::max());
  for (const json& value : keyword.value) {
    keyword.node.allowed_set.emplace(HashOf(value, &steps), &value);
  }
  return absl::OkStatus();
}

absl::Status SchemaCompiler::ReadConst(const Keyword& keyword) {
  keyword.node.constant = &keyword.value;
  return absl::OkStatus();
}

absl::Status SchemaCompiler::ReadBound(const Keyword& keyword) {
  static const auto* const fields = new std::map<std::string_view, const json * SchemaNode::*>{
      {"exclusiveMaximum", &SchemaNode::below}, {"exclusiveMinimum", &SchemaNode::above},
      {"maximum", &SchemaNode::maximum},        {"minimum", &SchemaNode::minimum},
      {"multipleOf", &SchemaNode::multiple_of},
  };
  const json* bound = &keyword.value;
  if (bound->is_boolean()) {  // draft 4: it makes the other bound exclusive
    const json& schema = *keyword.task.place.schema;
    const auto other = schema.find(keyword.name == "exclusiveMaximum" ? "maximum" : "minimum");
    bound = bound->get<bool>() && other != schema.end() ? &*other : nullptr;
  }
  keyword.node.*fields->at(keyword.name) = bound;
  return absl::OkStatus();
}

absl::Status SchemaCompiler::ReadSize(const Keyword& keyword) {
  constexpr auto kMost = std::numeric_limits<std::uint64_t>::max();
  const bool huge = CompareNumbers(keyword.value, json(kMost)) >= 0;
  SchemaNode& node = keyword.node;
  SizeRange& range = keyword.name.ends_with("Length")     ? node.length
                     : keyword.name.ends_with("Items")    ? node.items_count
                     : keyword.name.ends_with("Contains") ? node.contained_count
                                                          : node.members_count;
  (keyword.name.starts_with("min") ? range.least : range.most) =
      huge ? kMost : keyword.value.get<std::uint64_t>();
  return absl::OkStatus();
}

absl::Status SchemaCompiler::AddPattern(const std::string& text, const Path* path,
                                        const Pattern** pattern) {
  auto known = graph_.patterns.find(text);
  if (known == graph_.patterns.end()) {
    absl::StatusOr<Pattern> compiled = Pattern::Compile(text);
    if (!compiled.ok()) {
      return SchemaErrorAt(path, fmt::format("the pattern {} cannot be used: {}", Quoted(text),
                                             Escaped(MessageOf(compiled.status()))));
    }
    patterns_size_ += compiled->size();
    if (graph_.patterns.size() == kPatternsMax || patterns_size_ > kPatternsSizeMax) {
      return SchemaErrorAt(path, "the patterns of this schema are too large together");
    }
    known = graph_.patterns.emplace(text, *std::move(compiled)).first;
  }
  *pattern = &known->second;
  return absl::OkStatus();
}

absl::Status SchemaCompiler::ReadPattern(const Keyword& keyword) {
  keyword.node.pattern_text = keyword.value.get_ptr<const std::string*>();
  return AddPattern(*keyword.node.pattern_text, keyword.place.path, &keyword.node.pattern);
}

absl::Status SchemaCompiler::ReadUniqueItems(const Keyword& keyword) {
  keyword.node.unique_items = keyword.value.get<bool>();
  return absl::OkStatus();
}

absl::Status SchemaCompiler::ReadRequired(const Keyword& keyword) {
  keyword.node.required = KeysOfList(keyword.value);
  return absl::OkStatus();
}

}  // namespace conclave::config
