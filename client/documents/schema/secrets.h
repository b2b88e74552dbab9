// Finds and masks secrets: the values that a schema marks with "writeOnly": true. Masked texts are
// for people to read, and are not valid documents. Immutable once built, any thread.
//
// Only its place makes a value a secret, so layers and invalid documents are masked too. A mark in
// any branch of anyOf, oneOf or if counts. Whatever cannot be examined is masked as a whole.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/documents/schema/schema.h"
#include "nlohmann/json.hpp"

namespace conclave::config {

inline constexpr std::string_view kSecretMask = "<masked secret>";
inline constexpr std::string_view kChangedSecretMask = "<masked secret, changed>";
inline constexpr std::string_view kSecretMaskStart = "<masked secret";  // of both

class SecretFinder;

class Secrets {
 public:
  // Marks nothing, as for --show-secrets.
  Secrets() = default;
  // Takes the text of a schema, if there is one.
  explicit Secrets(const std::optional<std::string>& schema) { AddSchema(schema); }
  explicit Secrets(const Schema& schema);

  // Also masks what this schema marks. An invalid schema that mentions writeOnly marks everything.
  void AddSchema(const std::optional<std::string>& schema);

  // Returns true if no schema marks anything. The other functions then mask nothing.
  bool empty() const { return schemas_.empty() && !marks_all_; }

  // Returns true if the value holds a secret other than null or an empty string.
  bool FoundIn(const nlohmann::json& value) const;
  // Returns true if the JSON pointer names a secret, or a part of one.
  bool Covers(std::string_view pointer) const;

  // Returns the value with the string kSecretMask for each secret. Equal strings and numbers
  // elsewhere are masked too, because a YAML alias copies them. That includes the secrets of
  // `sources`, the values of the texts from which `value` was merged.
  nlohmann::json MaskValue(const nlohmann::json& value,
                           const std::vector<nlohmann::json>& sources = {}) const;

  // Returns the text of a document or layer with kSecretMask for each line of a secret. `name` and
  // `format` are as for ParseDocument. A text that cannot be parsed becomes one line that says so.
  std::string MaskText(std::string_view name, std::string_view text, std::string_view format) const;

  // Masks two versions of a configuration in place, for a diff. Both hold texts by name. A secret
  // that differs becomes kChangedSecretMask in `after`, and texts that differ still differ.
  void MaskChange(std::map<std::string, std::string>& before, std::string_view before_format,
                  std::map<std::string, std::string>& after, std::string_view after_format) const;

  // Masks the secrets of `value` wherever they appear in free text, such as the error of another
  // program. A secret of fewer than four bytes is found only in double quotes.
  std::string MaskCopies(std::string text, const nlohmann::json& value) const;
  void MaskCopies(const std::vector<std::string*>& texts, const nlohmann::json& value) const;

  // Returns an error of ParseDocument without the parts that quote the document.
  std::string MaskSyntaxError(std::string_view message) const;

  // Returns a finder for the schemas, which must not outlive this object.
  SecretFinder Finder() const;

 private:
  std::vector<Schema> schemas_;  // each marks something
  bool marks_all_ = false;
};

}  // namespace conclave::config
