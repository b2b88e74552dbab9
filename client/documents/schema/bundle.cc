#include "client/documents/schema/bundle.h"

#include <algorithm>
#include <cstddef>
#include <deque>
#include <map>
#include <string_view>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <vector>

#include "base/text.h"
#include "client/documents/schema/index.h"
#include "client/documents/schema/uri.h"
#include "client/documents/text/fault.h"
#include "fmt/format.h"

namespace conclave::config {
namespace {

using nlohmann::json;

constexpr std::size_t kBundledFilesMax = 1000;
constexpr std::string_view kFileRoot = "file:///";

class Bundler {
 public:
  explicit Bundler(const SchemaLoader& load) : load_(load) {}

  absl::StatusOr<json> Bundle(SchemaFile file) {
    const std::string uri = UriOfFile(file.path);
    if (absl::Status status = AddFile(std::move(file), uri, kAnyDraft); !status.ok()) return status;
    const SchemaResource& root = *by_path_.begin()->second;
    for (Reach(root.root); !pending_.empty(); pending_.pop_front()) {
      if (absl::Status status = Follow(pending_.front()); !status.ok()) return status;
    }
    WriteUris();
    json& bundle = files_.front().value;
    if (files_.size() == 1) return std::move(bundle);
    const char* const keyword = (root.draft & kDraftsTo7) != 0 ? "definitions" : "$defs";
    json& definitions = bundle[keyword];
    if (!definitions.is_null() && !definitions.is_object()) {
      return Error(files_.front(), fmt::format("/{0}: {0} must be an object", keyword));
    }
    for (std::size_t i = 1; i < files_.size(); ++i) {
      const json& value = files_[i].value;
      const std::string& id = *TextOfKeyword(value, IdKeyword(DraftOfSchema(value, kAnyDraft)));
      const std::string name = id.substr(id.rfind('/') + 1);
      std::string key = name;
      for (int n = 2; definitions.contains(key); ++n) key = fmt::format("{}-{}", name, n);
      definitions[key] = std::move(files_[i].value);
    }
    return std::move(bundle);
  }

 private:
  static absl::Status Error(const SchemaFile& file, std::string_view message) {
    return absl::InvalidArgumentError(fmt::format("{}: {}", Escaped(file.path), message));
  }

  // Gives the file an explicit draft and an absolute URI, because it inherits both once embedded.
  absl::Status AddFile(SchemaFile added, const std::string& uri, Draft inherited) {
    if (const auto known = by_path_.find(added.path); known != by_path_.end()) {
      index_.Alias(uri, known->second);
      return absl::OkStatus();
    }
    if (files_.size() == kBundledFilesMax) {
      return Error(added, fmt::format("a schema may have at most {} files", kBundledFilesMax));
    }
    SchemaFile& file = files_.emplace_back(std::move(added));
    json& value = file.value;
    if (value.is_boolean()) value = json{{"allOf", json::array({value})}};
    if (!value.is_object()) {
      return Error(file, "a schema must be an object, true or false, but is " + Shown(value));
    }
    if (files_.size() > 1 && TextOfKeyword(value, "$schema") == nullptr) {
      value["$schema"] = UriOfDraft(inherited);
    }
    json& id = value[IdKeyword(DraftOfSchema(value, inherited))];
    const std::string declared = id.is_string() ? id.get<std::string>() : "";
    std::string absolute = ResolveUri(uri, declared);
    if (index_.Find(absolute) != nullptr) absolute = uri;  // a copied $id
    if (!FragmentOf(declared).empty()) absolute += fmt::format("#{}", FragmentOf(declared));
    id = absolute;
    uris_.emplace_back(&id, absolute);
    const absl::StatusOr<SchemaPlace> root = index_.Add(value, uri, inherited);
    if (!root.ok()) return Error(file, MessageOf(root.status()));
    by_path_[file.path] = root->resource;
    by_document_[&value] = &file;
    return absl::OkStatus();
  }

  void Reach(const SchemaPlace& place) {
    const bool ours = by_document_.contains(place.resource->document);  // not a metaschema
    if (ours && reached_.insert(place.schema).second) pending_.push_back(place);
  }

  // Loads the document that a reference names, unless it is known or cannot be found.
  absl::Status Load(const SchemaResource& from, std::string_view reference) {
    const std::string uri = ResolveUri(from.uri, reference);
    if (index_.Find(uri) != nullptr) return absl::OkStatus();
    const SchemaFile& referrer = *by_document_.at(from.document);
    std::optional<SchemaFile> file = load_({.uri = uri,
                                            .written = std::string(WithoutFragment(reference)),
                                            .referrer = referrer.path,
                                            .base = by_path_.at(referrer.path)->uri});
    return file.has_value() ? AddFile(*std::move(file), uri, from.draft) : absl::OkStatus();
  }

  absl::Status Follow(const SchemaPlace& place) {
    const SchemaResource& resource = *place.resource;
    if (entered_.insert(&resource).second) {
      for (const auto& [name, anchor] : resource.dynamic_anchors) Reach(anchor);
      if (resource.dialect != nullptr && HasScheme(*resource.dialect)) {
        if (absl::Status status = Load(resource, *resource.dialect); !status.ok()) return status;
      }
    }
    for (const SchemaPlace& part : index_.Subschemas(place, SchemaIndex::Which::kApplied)) {
      Reach(part);
    }
    for (const char* keyword : {"$ref", "$dynamicRef", "$recursiveRef"}) {
      const std::string* const reference = TextOfKeyword(*place.schema, keyword);
      if (reference == nullptr || FindKeyword(keyword, resource.draft) == nullptr) continue;
      if (absl::Status status = Load(resource, *reference); !status.ok()) return status;
      const absl::StatusOr<SchemaPlace> target = index_.Resolve(resource, *reference);
      if (!target.ok()) {
        return Error(*by_document_.at(resource.document),
                     fmt::format("{0}/{1}: {1} {2}", Escaped(PointerOf(place.path)), keyword,
                                 MessageOf(target.status())));
      }
      Reach(*target);
      const std::size_t size = WithoutFragment(*reference).size();
      if (size == 0) continue;
      const SchemaResource& named = *index_.Find(ResolveUri(resource.uri, *reference));
      uris_.emplace_back(&place.schema->at(keyword), named.uri + reference->substr(size));
    }
    return absl::OkStatus();
  }

  // Writes the absolute URIs into the files, without the folder that all local files share.
  void WriteUris() {
    std::optional<std::string> shared;
    for (const auto& [value, uri] : uris_) {
      if (!uri.starts_with(kFileRoot)) continue;
      const std::string_view document = WithoutFragment(uri);
      if (!shared.has_value()) shared = document;
      shared->erase(std::ranges::mismatch(*shared, document).in1, shared->end());
      shared->resize(shared->rfind('/') + 1);
    }
    for (auto& [value, uri] : uris_) {
      if (uri.starts_with(kFileRoot)) uri.replace(0, shared->size(), kFileRoot);
      *const_cast<json*>(value) = uri;  // a part of files_, which the index returns as const
    }
  }

  const SchemaLoader& load_;
  std::deque<SchemaFile> files_;  // the first is the root
  SchemaIndex index_;
  std::map<std::string, const SchemaResource*> by_path_;
  std::unordered_map<const json*, const SchemaFile*> by_document_;
  std::unordered_set<const json*> reached_;
  std::unordered_set<const SchemaResource*> entered_;
  std::deque<SchemaPlace> pending_;
  std::vector<std::pair<const json*, std::string>> uris_;  // the new values of $id and $ref
};

}  // namespace

absl::StatusOr<json> BundleSchema(SchemaFile root, const SchemaLoader& load) {
  return Bundler(load).Bundle(std::move(root));
}

}  // namespace conclave::config
