// One value of a document and its layers, and what is wrong with it: what readers take, and what
// publishers and servers check. Pure functions, any thread.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "client/documents/texts.h"
#include "nlohmann/json.hpp"

namespace conclave::config {

// Of a document and its layers together: a transaction holds them twice, and etcd takes 1.5 MiB.
inline constexpr std::size_t kTextsMax = 500'000;

struct Fault {
  std::string document = {};  // the text that it is in: "checkout", "checkout@eu"
  std::size_t line = 0;       // 0: of no single line, or the message names it
  std::string pointer = {};   // RFC 6901; "" for all of the document
  std::string message = {};
};
// Its line, wherever that is named; 0 if it has none.
std::size_t LineOf(const Fault& fault);
// "checkout@eu:3: /limits/max: must be at most 10, but is 12".
std::string TextOf(const Fault& fault);
// One a line.
std::string TextOf(const std::vector<Fault>& faults);

struct Merged {
  nlohmann::json value = {};
  std::vector<Fault> faults = {};    // if there are any, the value is of no use
  std::vector<Fault> warnings = {};  // likely mistakes in flags
};

// Readers cannot know what a document is for. Who publishes one with flags in flagd's format is
// told what its readers would refuse.
enum class Checks { kSchema, kSchemaAndFlags };

// Layers change the document in their order, as JSON merge patches (RFC 7396); what comes of it
// must be as the schema wants it.
Merged Merge(const Texts& texts, Checks checks = Checks::kSchema);

// Why the text is no schema; none if it is one. The document is "the schema".
std::optional<Fault> FaultOfSchema(const std::string& text);

}  // namespace conclave::config
