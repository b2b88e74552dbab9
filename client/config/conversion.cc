// Checks how a program's type took a document (internal::Conversion in conclave/config.h).
//
// nlohmann/json narrows numbers with static_cast and has no hook for members, so the conversion is
// tested from outside. A value is changed in a copy of the document, the copy is converted, and the
// results are compared. A cast shows a pattern that deliberate conversions do not: 300 gives the
// same result as 44, and 301 the same as 45. If the type has to_json, its output rules out nearly
// all values without a test.
#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <limits>
#include <set>

#include "client/documents/text/fault.h"
#include "conclave/config.h"

namespace conclave::internal {
namespace {

using nlohmann::json;

// The tests of one document convert this many bytes, or make this many conversions if that is more.
constexpr std::size_t kProbeBytesMax = std::size_t{8} << 20;
constexpr std::size_t kProbesMin = 48;
// Larger lists and objects are bisected in the search for an error.
constexpr std::size_t kLinearSearchMax = 32;

// Returns the results that a cast of an integer to a narrower type can have, and with `other_sign`
// also to a type of the same width.
std::vector<json> WrappedValues(const json& number, bool other_sign) {
  const auto exact = number.get<long double>();
  std::vector<json> results;
  for (const int width : {8, 16, 32, 64}) {
    const long double count = std::ldexp(1.0L, width);
    if (!other_sign && exact >= -count / 2 && exact < count) break;
    const std::uint64_t high = number.get<std::uint64_t>() << (64 - width);
    for (const json& result :
         {json(static_cast<std::int64_t>(high) >> (64 - width)), json(high >> (64 - width))}) {
      if (result.get<long double>() != exact) results.push_back(result);
    }
  }
  return results;
}

json FlipLowestBit(const json& number) {
  if (number.is_number_unsigned()) return number.get<std::uint64_t>() ^ 1U;
  return number.get<std::int64_t>() ^ 1;
}

class ConversionProbe {
 public:
  ConversionProbe(const std::string& text, const Conversion& conversion)
      : conversion_(conversion),
        document_(json::parse(text)),
        probes_left_(std::max(kProbesMin, kProbeBytesMax / (text.size() + 1))) {}

  // Returns "POINTER: cause" for the first value that `value` does not hold, or an empty string.
  std::string FindLoss(const Conversion::Value& value) {
    original_ = {value, conversion_.to_json ? conversion_.to_json(value.get()) : ""};
    if (conversion_.to_json) {
      if (original_.text.empty()) return "";
      Collect(json::parse(original_.text), "");
    }
    return Visit(document_, json::json_pointer(), "");
  }

  // Returns the JSON pointer to the cause of an error of the conversion, if it can be found.
  std::optional<std::string> FindError(const std::string& error) {
    return Search(document_, json::json_pointer(), error);
  }

 private:
  struct Outcome {
    absl::StatusOr<Conversion::Value> value = absl::ResourceExhaustedError("not converted");
    std::string text = {};  // from to_json
  };

  // Converts the document with `replacement` in the place of `node`.
  Outcome With(json& node, json replacement) {
    if (probes_left_ == 0) return {};
    --probes_left_;
    node.swap(replacement);
    Outcome outcome{.value = conversion_.convert(document_.dump())};
    node.swap(replacement);
    if (outcome.value.ok() && conversion_.to_json) {
      outcome.text = conversion_.to_json(outcome.value->get());
    }
    return outcome;
  }

  bool Same(const Outcome& a, const Outcome& b) const {
    if (!a.value.ok() || !b.value.ok()) return false;
    return conversion_.to_json ? a.text == b.text
                               : conversion_.equal(a.value->get(), b.value->get());
  }
  bool Keeps(json& node, json replacement) {
    return Same(original_, With(node, std::move(replacement)));
  }
  bool Changes(json& node, json replacement) {
    return probes_left_ > 0 && !Keeps(node, std::move(replacement));
  }

  // A place is a path without the indexes of lists, because a set changes the order of its items.
  void Collect(const json& node, const std::string& place) {
    if (!node.is_structured()) {
      written_[place].insert(node.dump());
      return;
    }
    for (const auto& item : node.items()) {
      Collect(item.value(), place + "/" + (node.is_object() ? item.key() : ""));
    }
  }
  bool IsWritten(const std::string& place, const json& value) const {
    const auto found = written_.find(place);
    return found != written_.end() && found->second.contains(value.dump());
  }
  bool MayHold(const std::string& place, const json& value) const {
    return !conversion_.to_json || IsWritten(place, value);
  }

  std::string Visit(json& node, const json::json_pointer& pointer, const std::string& place) {
    if (!node.is_structured()) {
      const std::string cause = IsWritten(place, node) ? "" : CheckNumber(node, place);
      if (cause.empty() || pointer.empty()) return cause;
      return config::Escaped(pointer.to_string()) + ": " + cause;
    }
    for (const auto& item : node.items()) {
      std::string loss = Visit(item.value(), pointer / item.key(),
                               place + "/" + (node.is_object() ? item.key() : ""));
      if (!loss.empty()) return loss;
    }
    return "";
  }

  std::string CheckNumber(json& node, const std::string& place) {
    if (node.is_boolean()) {
      const int number = node.get<bool>() ? 1 : 0;
      const bool is_cast = (MayHold(place, number) || MayHold(place, 1.0 * number)) &&
                           Keeps(node, number) && !Same(With(node, 1), With(node, 2)) &&
                           With(node, 2).value.ok();
      return is_cast ? "must be a number, but is " + node.dump() : "";
    }
    if (node.is_number_integer()) return CheckWrap(node, node, place);
    if (!node.is_number_float()) return "";
    const auto number = node.get<double>();
    if (std::string cause = CheckFloatRange(node, place); !cause.empty()) return cause;
    if (std::string cause = CheckIntegerRange(node, place); !cause.empty()) return cause;
    if (std::abs(number) >= 0x1p63) return "";
    const auto whole = static_cast<std::int64_t>(number);
    if (std::string cause = CheckWrap(node, whole, place); !cause.empty()) return cause;
    // A cast gives one result from the whole number to just below the next. Rounding, a clamp and
    // the precision of a float do not.
    const double sign = std::copysign(1.0, number);
    const bool is_cut =
        std::trunc(number) != number && MayHold(place, whole) && Keeps(node, whole) &&
        Keeps(node, std::trunc(number) + sign * 0.99) && Changes(node, std::trunc(number) + sign) &&
        (whole == 0 || Changes(node, std::trunc(number) - sign * 0.01)) && IsReadAsInteger(node);
    return is_cut ? "must be a whole number, but is " + node.dump() : "";
  }

  // A program may keep the fraction of a number although its to_json drops it. It then reads a
  // floating-point number, which cannot tell 2^53 from the next integer.
  bool IsReadAsInteger(json& node) {
    const Outcome even = With(node, std::int64_t{1} << 53);
    const Outcome odd = With(node, (std::int64_t{1} << 53) + 1);
    return probes_left_ > 0 && (even.value.ok() || odd.value.ok()) && !Same(even, odd);
  }

  std::string CheckWrap(json& node, const json& whole, const std::string& place) {
    const json neighbour = FlipLowestBit(whole);
    // Equal results cannot tell whether a member holds -1 or 4294967295.
    for (const json& wrapped : WrappedValues(whole, static_cast<bool>(conversion_.to_json))) {
      if (!MayHold(place, wrapped) || !Keeps(node, wrapped)) continue;
      const Outcome next = With(node, neighbour);
      if (Same(next, original_)) return "";  // clamped, or not read at all
      const Outcome expected = With(node, FlipLowestBit(wrapped));
      const bool both_fail = !next.value.ok() && next.value.status() == expected.value.status();
      if (Same(next, expected) || (both_fail && probes_left_ > 0)) {
        return fmt::format("{} is out of range for its type; it would become {}", node.dump(),
                           wrapped.dump());
      }
    }
    return "";
  }

  // A float turns a large number into infinity, which to_json writes as null, and a tiny one to 0.
  std::string CheckFloatRange(json& node, const std::string& place) {
    using Limits = std::numeric_limits<float>;
    const double size = std::abs(node.get<double>());
    const double sign = std::copysign(1.0, node.get<double>());
    const bool overflows = size > Limits::max() && MayHold(place, nullptr) &&
                           Keeps(node, sign * (size > 1e100 ? 1e50 : 1e200)) &&
                           Changes(node, sign * Limits::max());
    const bool underflows = size != 0 && size < Limits::denorm_min() &&
                            MayHold(place, sign * 0.0) && Keeps(node, sign * 0.0) &&
                            Changes(node, sign * Limits::min());
    return overflows || underflows ? node.dump() + " is out of range for a float" : "";
  }

  // A decimal that is too large for an integer type becomes one of a few values, by processor.
  std::string CheckIntegerRange(json& node, const std::string& place) {
    const auto number = node.get<double>();
    if (std::abs(number) < 0x1p31) return "";
    for (const json& result :
         {json(INT32_MIN), json(INT32_MAX), json(UINT32_MAX), json(INT64_MIN), json(INT64_MAX),
          json(std::uint64_t{1} << 63), json(UINT64_MAX), json(0)}) {
      // A floating-point member rounds a neighbour of the number to the number itself.
      const double ratio = result.get<double>() / number;
      if (std::abs((conversion_.to_json ? ratio : std::abs(ratio)) - 1) < 1e-6) continue;
      if (!MayHold(place, result)) continue;
      // An integer of the same sign wraps around in a cast, but stays at the limit of a clamp.
      const std::int64_t large = (number < 0 ? -1 : 1) * ((std::int64_t{1} << 62) + 5);
      if (Keeps(node, result) && Changes(node, large)) {
        return node.dump() + " is out of range for its type";
      }
    }
    return "";
  }

  std::string ErrorWith(json& node, json replacement) {
    return std::string(With(node, std::move(replacement)).value.status().message());
  }

  // An error that ends with the type of the node must follow a change of that type.
  bool CausesError(json& node, const std::string& error) {
    constexpr std::string_view kBefore = "key '";
    constexpr std::string_view kAfter = "' not found";
    if (error.starts_with(kBefore) && error.ends_with(kAfter)) {
      const std::string key =
          error.substr(kBefore.size(), error.size() - kBefore.size() - kAfter.size());
      if (!node.is_object() || node.contains(key)) return false;
      json completed = node;
      completed[key] = nullptr;
      return ErrorWith(node, std::move(completed)) != error && probes_left_ > 0;
    }
    const std::string_view type = node.type_name();
    if (!error.ends_with(type)) return false;
    const std::string start = error.substr(0, error.size() - type.size());
    for (const json& other : {json::array(), json(""), json(false)}) {
      if (other.type() != node.type() && ErrorWith(node, other) == start + other.type_name()) {
        return true;
      }
    }
    return false;
  }

  // Drops the last items of a large list or object, as far as the error stays.
  void Shorten(json& node, const std::string& error) {
    const auto first = [&node](std::size_t count) {
      return json(node.cbegin(), std::next(node.cbegin(), static_cast<std::ptrdiff_t>(count)));
    };
    std::size_t low = 0;
    std::size_t high = node.size();
    while (low < high) {
      const std::size_t middle = low == 0 && high == node.size() ? 0 : (low + high) / 2;
      if (ErrorWith(node, first(middle)) == error) {
        high = middle;
      } else {
        low = middle + 1;
      }
    }
    node = first(high);
  }

  std::optional<std::string> Search(json& node, const json::json_pointer& pointer,
                                    const std::string& error) {
    if (probes_left_ == 0) return std::nullopt;
    if (CausesError(node, error)) return pointer.to_string();
    if (!node.is_structured()) return std::nullopt;
    const bool large = node.size() > kLinearSearchMax;
    if (large) Shorten(node, error);
    std::vector<std::pair<std::string, json*>> items;
    for (const auto& item : node.items()) items.emplace_back(item.key(), &item.value());
    if (large) std::reverse(items.begin(), items.end());
    for (const auto& [key, item] : items) {
      if (std::optional<std::string> found = Search(*item, pointer / key, error)) return found;
    }
    return std::nullopt;
  }

  const Conversion& conversion_;
  json document_;
  std::size_t probes_left_;
  Outcome original_;
  std::map<std::string, std::set<std::string>> written_;  // the scalars of to_json, by place
};

}  // namespace

absl::StatusOr<Conversion::Value> ConvertChecked(const std::string& text, Conversion conversion) {
  // Drops the "[json.exception.type_error.302] " that nlohmann/json puts before its messages.
  conversion.convert = [convert = std::move(conversion.convert)](
                           const std::string& each) -> absl::StatusOr<Conversion::Value> {
    absl::StatusOr<Conversion::Value> value = convert(each);
    const std::string error(value.status().message());
    if (!error.starts_with("[json.exception.")) return value;
    return absl::InvalidArgumentError(error.substr(error.find(' ') + 1));
  };
  absl::StatusOr<Conversion::Value> value = conversion.convert(text);
  if (value.ok()) {
    if (!conversion.to_json && !conversion.equal) return value;
    const std::string loss = ConversionProbe(text, conversion).FindLoss(*value);
    if (loss.empty()) return value;
    return absl::InvalidArgumentError(loss);
  }
  const std::string error(value.status().message());
  const std::string pointer = ConversionProbe(text, conversion).FindError(error).value_or("");
  if (pointer.empty()) return value;
  return absl::InvalidArgumentError(config::Escaped(pointer) + ": " + error);
}

}  // namespace conclave::internal
