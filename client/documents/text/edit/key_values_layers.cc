// Applies layers to .properties and .env files.
#include <algorithm>
#include <map>

#include "absl/strings/ascii.h"
#include "client/documents/text/edit/editors.h"
#include "client/documents/text/edit/layer_editors.h"
#include "client/documents/text/key_values.h"
#include "client/documents/text/profiles.h"

namespace conclave::config {
namespace {

// The assignments of a text that count, and the splices that remove the others.
struct ActiveAssignments {
  std::vector<Assignment> assignments = {};
  std::vector<Splice> removals = {};
};

absl::StatusOr<ActiveAssignments> ActiveProperties(std::string_view text,
                                                   const std::vector<std::string>& profiles) {
  absl::StatusOr<std::vector<AssignmentSection>> sections = ScanProperties(text);
  if (!sections.ok()) return sections.status();
  ActiveAssignments active;
  std::size_t begin = 0;
  for (AssignmentSection& section : *sections) {
    Document document = DocumentOf(section);
    const absl::StatusOr<bool> applies = TakeConditions(document, profiles);
    if (!applies.ok()) return applies.status();
    if (*applies) {
      for (Assignment& assignment : section.assignments) {
        if (document.value.contains(assignment.key)) {
          active.assignments.push_back(std::move(assignment));
        } else {
          active.removals.push_back({assignment.line_begin, assignment.end + 1});
        }
      }
    } else {
      active.removals.push_back({begin, section.end});
    }
    begin = section.end;
  }
  return active;
}

absl::StatusOr<ActiveAssignments> ActiveVariables(std::string_view text) {
  absl::StatusOr<std::vector<AssignmentSection>> sections = ScanEnv(text);
  if (!sections.ok()) return sections.status();
  return ActiveAssignments{.assignments = std::move(sections->front().assignments)};
}

// Returns the splice that gives a property the value that a layer has written.
Splice PropertySplice(const Assignment& old, std::string_view written) {
  // After a key and a space, the first = or : would be the separator.
  const bool like_separator = written.starts_with('=') || written.starts_with(':');
  std::string text = old.has_separator ? "" : "=";
  if (like_separator) text += '\\';
  return {old.begin, old.end, text.append(written)};
}

Splice VariableSplice(std::string_view text, const Assignment& old, std::string_view written) {
  Splice splice{old.begin, old.end, std::string(written)};
  // A # begins a comment only after a space.
  if (written.starts_with('#')) splice.begin = text.rfind('=', old.begin - 1) + 1;
  const std::string_view rest = text.substr(old.end, LineEnd(text, old.end) - old.end);
  // Some readers take a comment after an empty value for the value.
  if (written.empty() && rest.find('#') != std::string_view::npos) splice.text = "''";
  if (rest.starts_with('#')) splice.text += ' ';
  return splice;
}

// The assignments of the result, in their order.
class AssignmentList {
 public:
  AssignmentList(std::string_view text, ActiveAssignments base, bool is_env)
      : text_(text), base_(std::move(base)), is_env_(is_env) {
    for (std::size_t i = 0; i < base_.assignments.size(); ++i) last_[base_.assignments[i].key] = i;
  }

  // Applies an assignment of the layer with the text `layer`.
  void Assign(std::string_view layer, const Assignment& assignment) {
    const std::string_view written =
        layer.substr(assignment.begin, assignment.end - assignment.begin);
    const std::size_t kept = base_.assignments.size();
    const auto found = last_.find(assignment.key);
    const bool in_place =
        found != last_.end() && !(is_env_ && RefersBeyond(written, found->second));
    const std::size_t place = in_place ? found->second : kept + added_.size();
    last_[assignment.key] = place;
    if (place < kept) {
      const Assignment& old = base_.assignments[place];
      replaced_[place] =
          is_env_ ? VariableSplice(text_, old, written) : PropertySplice(old, written);
      return;
    }
    if (!in_place) added_.emplace_back();
    added_[place - kept] =
        layer.substr(assignment.line_begin, assignment.end - assignment.line_begin);
  }

  std::string Text() const {
    std::vector<Splice> splices = base_.removals;
    for (const auto& [place, splice] : replaced_) splices.push_back(splice);
    std::string text = WithSplices(text_, std::move(splices));
    if (added_.empty()) return text;
    if (!text.empty() && !text.ends_with('\n')) text += '\n';
    // A continuation at the end of the text would join the first new line.
    if (!is_env_ && text.ends_with("\\\n")) text += '\n';
    for (const std::string& line : added_) text += line + '\n';
    return text;
  }

 private:
  // Returns true if the value refers, as $NAME or ${NAME}, to a variable that is assigned after
  // `place`. Readers expand variables in order, so the assignment must then follow that one.
  bool RefersBeyond(std::string_view written, std::size_t place) const {
    for (std::size_t at = written.find('$'); at != std::string_view::npos;
         at = written.find('$', at + 1)) {
      std::string_view name = written.substr(at + 1);
      if (name.starts_with('{')) name.remove_prefix(1);
      const auto end = std::ranges::find_if(name, [](char c) {
        return !absl::ascii_isalnum(static_cast<unsigned char>(c)) && c != '_';
      });
      const auto found = last_.find(std::string(name.begin(), end));
      if (found != last_.end() && found->second > place) return true;
    }
    return false;
  }

  const std::string_view text_;
  const ActiveAssignments base_;
  const bool is_env_;
  std::map<std::string, std::size_t> last_;  // the place of each key's last assignment
  std::map<std::size_t, Splice> replaced_;
  std::vector<std::string> added_;  // their places follow those of the document
};

absl::StatusOr<std::string> LayerAssignments(const LayerStack& stack, bool is_env) {
  const auto scan = [&](std::string_view text) {
    return is_env ? ActiveVariables(text) : ActiveProperties(text, stack.profiles);
  };
  absl::StatusOr<ActiveAssignments> base = scan(stack.texts.front());
  if (!base.ok()) return base.status();
  AssignmentList list(stack.texts.front(), *std::move(base), is_env);
  for (std::size_t i = 1; i < stack.texts.size(); ++i) {
    // The empty line ends a continuation at the end of the layer.
    const std::string text = stack.texts[i] + "\n\n";
    const absl::StatusOr<ActiveAssignments> layer = scan(text);
    if (!layer.ok()) return layer.status();
    for (const Assignment& assignment : layer->assignments) list.Assign(text, assignment);
  }
  return list.Text();
}

}  // namespace

absl::StatusOr<std::string> LayerProperties(const LayerStack& stack) {
  return LayerAssignments(stack, /*is_env=*/false);
}

absl::StatusOr<std::string> LayerEnv(const LayerStack& stack) {
  return LayerAssignments(stack, /*is_env=*/true);
}

}  // namespace conclave::config
