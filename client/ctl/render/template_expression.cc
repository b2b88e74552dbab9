#include "client/ctl/render/template_expression.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace conclave::ctl {
namespace {

using nlohmann::json;

constexpr std::string_view kRelations[] = {"==", "!=", "<", "<=", ">", ">="};

// Returns the number that the text spells as in JSON, or null.
json SpelledNumber(std::string_view text) {
  if (text.empty() || text.find_first_not_of("+-.0123456789eE \t\r\n") != std::string_view::npos)
    return {};
  const json number = json::parse(text, nullptr, /*allow_exceptions=*/false);
  return number.is_number() ? number : json();
}

json AsNumber(const json& value) {
  if (value.is_string()) return SpelledNumber(value.get_ref<const std::string&>());
  return value.is_number() ? value : json();
}

json AsBoolean(const json& value) {
  if (!value.is_string()) return value;
  const std::optional<bool> spelled = SpelledBoolean(value.get_ref<const std::string&>());
  return spelled ? json(*spelled) : json();
}

class ExpressionParser {
 public:
  explicit ExpressionParser(std::string_view text) : rest_(text) { Advance(); }

  TemplateOperand Operand() {
    TemplateOperand operand;
    if (json literal = Literal(); !literal.is_null()) {
      operand.literal = std::move(literal);
    } else if (token_.empty() || token_.find_first_of("|=!<>\"'()") == 0) {
      Expected("a name, a number or a string in double quotes");
    } else {
      operand.name = Advance();
    }
    while (Take("|")) {
      const absl::StatusOr<const TemplateFilter*> filter = FindTemplateFilter(Advance());
      status_.Update(filter.status());
      if (!filter.ok()) break;
      operand.calls.push_back({.filter = *filter});
      if (!(*filter)->takes_argument) continue;
      operand.calls.back().argument = Literal();
      if (operand.calls.back().argument.is_null()) {
        Expected(fmt::format("the argument of {}, such as \",\"", (*filter)->name));
      }
    }
    return operand;
  }

  TemplateCondition Condition() {
    TemplateCondition condition;
    do {
      condition.emplace_back();
      do {
        condition.back().push_back(Comparison());
      } while (Take("and"));
    } while (Take("or"));
    return condition;
  }

  // Returns the first error, which may be that a part of the text is left.
  absl::Status Finish() {
    if (!token_.empty()) Expected("the end of the tag");
    return status_;
  }

 private:
  TemplateComparison Comparison() {
    TemplateComparison comparison;
    comparison.negated = Take("not");
    comparison.left = Operand();
    if (std::ranges::count(kRelations, token_) == 0) return comparison;
    comparison.relation = Advance();
    comparison.right = Operand();
    return comparison;
  }

  // Returns null, and stays at the token, if that is no literal.
  json Literal() {
    json value = SpelledNumber(token_);
    if (token_.starts_with('"') || token_ == "true" || token_ == "false") {
      value = json::parse(token_, nullptr, /*allow_exceptions=*/false);
    }
    if (value.is_null() || value.is_discarded()) return {};
    Advance();
    return value;
  }

  bool Take(std::string_view token) {
    if (!status_.ok() || token_ != token) return false;
    Advance();
    return true;
  }

  // Moves to the next token, and returns the previous one.
  std::string_view Advance() {
    rest_.remove_prefix(std::min(rest_.size(), rest_.find_first_not_of(" \t\r\n")));
    std::size_t size = 1;
    if (rest_.starts_with('"')) {
      while (size < rest_.size() && rest_[size] != '"') size += rest_[size] == '\\' ? 2 : 1;
      ++size;
    } else if (!rest_.starts_with('|')) {
      size = rest_.find_first_not_of("=!<>");
      if (size == 0) size = rest_.find_first_of(" \t\r\n|=!<>\"");
    }
    const std::string_view token = rest_.substr(0, size);
    rest_.remove_prefix(token.size());
    return std::exchange(token_, token);
  }

  void Expected(std::string_view what) {
    status_.Update(absl::InvalidArgumentError(
        token_.empty() ? fmt::format("lacks {}", what)
                       : fmt::format("has {} in place of {}", token_, what)));
  }

  std::string_view rest_;
  std::string_view token_;  // empty at the end
  absl::Status status_;
};

}  // namespace

absl::StatusOr<TemplateOperand> ParseTemplateOperand(std::string_view text) {
  ExpressionParser parser(text);
  TemplateOperand operand = parser.Operand();
  if (absl::Status status = parser.Finish(); !status.ok()) return status;
  return operand;
}

absl::StatusOr<TemplateCondition> ParseTemplateCondition(std::string_view text) {
  ExpressionParser parser(text);
  TemplateCondition condition = parser.Condition();
  if (absl::Status status = parser.Finish(); !status.ok()) return status;
  return condition;
}

bool IsTruthy(const nlohmann::json& value) {
  if (value.is_boolean()) return value.get<bool>();
  if (value.is_number()) return value != 0;
  if (!value.is_string()) return !value.empty();
  const auto& text = value.get_ref<const std::string&>();
  return SpelledBoolean(text).value_or(!text.empty());
}

absl::StatusOr<bool> CompareValues(const nlohmann::json& left, std::string_view relation,
                                   const nlohmann::json& right) {
  if (left.is_structured() || right.is_structured()) {
    return absl::InvalidArgumentError("cannot compare a list or an object; use | length");
  }
  if (relation == "==" || relation == "!=") {
    bool equal = left == right;
    if (left.type() != right.type() && !left.is_null() && !right.is_null()) {
      equal = left.is_boolean() || right.is_boolean() ? AsBoolean(left) == AsBoolean(right)
                                                      : AsNumber(left) == AsNumber(right);
    }
    return equal == (relation == "==");
  }
  const nlohmann::json first = AsNumber(left);
  const nlohmann::json second = AsNumber(right);
  if (first.is_null() || second.is_null()) {
    return absl::InvalidArgumentError(fmt::format("needs a number on each side of {}", relation));
  }
  if (first == second) return relation.ends_with('=');
  return (first < second) == relation.starts_with('<');
}

}  // namespace conclave::ctl
