#include "client/ctl/config/fingerprints.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <functional>
#include <string_view>

#include "absl/strings/ascii.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "client/documents/json_text.h"
#include "client/documents/text/document.h"
#include "client/documents/text/format.h"

namespace conclave::ctl {
namespace {

constexpr std::uint64_t kOrderPlace = 2;  // of the whole value, with the order of its items
constexpr std::uint64_t kRootPlace = 3;
constexpr std::size_t kProfilesComparedMax = 16;

using PlaceVisitor =
    std::function<void(std::uint64_t place, std::uint64_t value, const std::string& pointer)>;

std::uint64_t HashWithin(std::uint64_t parent, std::string_view text) {
  return std::hash<std::string>()(std::to_string(parent).append("/").append(text));
}

// 1.0 equals 1.
std::string CanonicalScalar(const nlohmann::json& value) {
  if (!value.is_number_float()) return config::JsonText(value);
  const double number = value.get<double>();
  return std::trunc(number) == number ? fmt::format("{:.0f}", number) : value.dump();
}

std::string IdentityOfItem(const nlohmann::json& item, std::size_t index) {
  if (item.is_primitive()) return "=" + CanonicalScalar(item);
  for (const char* const key : {"name", "id"}) {
    if (item.contains(key) && item[key].is_primitive()) return ":" + CanonicalScalar(item[key]);
  }
  return fmt::format("#{}", index);
}

void VisitPlaces(const nlohmann::json& value, std::uint64_t place, std::string& pointer,
                 const PlaceVisitor& visit) {
  visit(place, HashWithin(0, value.is_primitive() ? CanonicalScalar(value) : value.type_name()),
        pointer);
  if (value.is_primitive()) return;
  const std::size_t size = pointer.size();
  std::size_t index = 0;
  for (auto part = value.begin(); part != value.end(); ++part, ++index) {
    if (value.is_object()) {
      pointer += "/" + absl::StrReplaceAll(part.key(), {{"~", "~0"}, {"/", "~1"}});
    } else if (!part->is_primitive()) {
      pointer += fmt::format("/{}", index);
    }
    const std::string step = value.is_object() ? "." + part.key() : IdentityOfItem(*part, index);
    VisitPlaces(*part, HashWithin(place, step), pointer, visit);
    pointer.resize(size);
  }
}

nlohmann::json LinesAsList(const std::string& text) {
  nlohmann::json lines = nlohmann::json::array();
  for (const absl::string_view line : absl::StrSplit(text, '\n', absl::SkipWhitespace())) {
    lines.push_back(std::string(absl::StripAsciiWhitespace(line)));
  }
  return lines;
}

void VisitText(const ConfigTexts& texts, const std::string& document, const std::string& format,
               const PlaceVisitor& visit) {
  const auto found = texts.find(document);
  if (found == texts.end()) return;
  const std::string& text = found->second;
  std::string pointer;
  const auto visit_value = [&](const nlohmann::json& value, std::uint64_t root) {
    visit(kOrderPlace, HashWithin(root, config::JsonText(value)), pointer);
    VisitPlaces(value, root, pointer, visit);
  };
  visit(Fingerprints::kLayout, HashWithin(0, text), pointer);
  const auto parsed = config::ParseDocument(document, text, format);
  if (!parsed.ok() || format == config::kTextFormat) {
    return visit_value(LinesAsList(text), kRootPlace);
  }
  visit_value(parsed->value, kRootPlace);
  for (std::size_t i = 0; i < std::min(parsed->profiles.size(), kProfilesComparedMax); ++i) {
    const std::string& profile = parsed->profiles[i];
    const auto active = config::ParseDocument(document, text, format, {profile});
    if (active.ok()) visit_value(active->value, HashWithin(kRootPlace, "@" + profile));
  }
}

}  // namespace

Fingerprints::Fingerprints(const ConfigTexts& texts, const std::string& document,
                           const std::string& format) {
  // Equal items share a place, and the sum counts them.
  VisitText(texts, document, format,
            [this](std::uint64_t place, std::uint64_t value, const std::string&) {
              values_[place] += value;
            });
}

std::uint64_t Fingerprints::At(std::uint64_t place) const {
  const auto found = values_.find(place);
  return found == values_.end() ? 0 : found->second;
}

std::vector<ValueChange> Fingerprints::ChangesTo(const Fingerprints& after) const {
  std::vector<ValueChange> changes;
  const auto compare = [&](std::uint64_t place) {
    if (At(place) != after.At(place)) changes.push_back({place, At(place), after.At(place)});
  };
  for (const auto& [place, value] : values_) {
    if (place >= kRootPlace) compare(place);
  }
  for (const auto& [place, value] : after.values_) {
    if (place >= kRootPlace && !values_.contains(place)) compare(place);
  }
  if (changes.empty()) compare(kOrderPlace);
  if (changes.empty()) compare(kLayout);
  return changes;
}

std::set<std::string> PointersOfPlaces(const ConfigTexts& texts, const std::string& document,
                                       const std::string& format,
                                       const std::set<std::uint64_t>& places) {
  constexpr std::size_t kPointersMax = 100;
  std::set<std::string> pointers;
  VisitText(texts, document, format,
            [&](std::uint64_t place, std::uint64_t, const std::string& pointer) {
              if (pointer.empty() || pointers.size() == kPointersMax) return;
              if (places.contains(place)) pointers.insert(pointer);
            });
  return pointers;
}

}  // namespace conclave::ctl
