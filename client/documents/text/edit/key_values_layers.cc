// Applies layers to .properties and .env files.
#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "absl/strings/ascii.h"
#include "client/documents/text/edit/editors.h"
#include "client/documents/text/edit/layer_editors.h"
#include "client/documents/text/edit/profile_plan.h"
#include "client/documents/text/fault.h"
#include "client/documents/text/key_values.h"
#include "fmt/format.h"

namespace conclave::config {
namespace {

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

std::string_view WrittenValue(std::string_view text, const Assignment& assignment) {
  return text.substr(assignment.begin, assignment.end - assignment.begin);
}

// Ends the last line of a properties text, so that a continuation does not join the next one.
void EndProperties(std::string& text) {
  if (!text.empty() && !text.ends_with('\n')) text += '\n';
  if (text.ends_with("\\\n")) text += '\n';
}

// The assignments of the result, in their order. The texts and assignments must outlive it.
class AssignmentList {
 public:
  AssignmentList(std::string_view text, bool is_env) : text_(text), is_env_(is_env) {}

  // Keeps an assignment of the document. All calls precede those of Assign.
  void Keep(const Assignment& assignment, const AssignmentSection& section) {
    last_[assignment.key] = entries_.size();
    entries_.push_back({text_, &assignment, &assignment});
    list_sections_[WithoutListIndex(assignment.key)] = &section;
  }

  // Removes a part of the document.
  void Remove(std::size_t begin, std::size_t end) { removals_.push_back({begin, end}); }

  // Applies an assignment of the layer with the text `layer`.
  void Assign(std::string_view layer, const Assignment& assignment) {
    Entry entry{layer, &assignment};
    const auto found = last_.find(assignment.key);
    if (found == last_.end()) return Append(entry);
    const std::set<std::size_t> used = PlacesUsedBy(entry);
    if (used.upper_bound(found->second) != used.end()) return Append(entry);
    entry.old = entries_[found->second].old;
    if (entry.old != nullptr) {
      const AssignmentSection& section = *list_sections_.at(WithoutListIndex(assignment.key));
      if (entry.old->line < section.assignments.front().line) return Append({layer, &assignment});
    }
    entries_[found->second] = entry;
  }

  // Repeats each variable after the added variables that it uses. If that cannot give all of them
  // their values, changes nothing and returns the name of one.
  std::optional<std::string> RepeatStaleVariables() {
    AssignmentList repeated = *this;
    for (std::size_t place = 0; place < repeated.entries_.size(); ++place) {
      const Entry entry = repeated.entries_[place];
      const std::string& key = entry.assignment->key;
      const std::set<std::size_t> used = repeated.PlacesUsedBy(entry);
      const auto is_added = [&](std::size_t each) {
        return repeated.entries_[each].old == nullptr;
      };
      if (repeated.last_.at(key) != place) continue;
      if (std::none_of(used.upper_bound(place), used.end(), is_added)) continue;
      // At the end, it would also see its own value, or a later one of the document.
      const std::size_t nearest = *used.lower_bound(place);
      if (place >= entries_.size() || nearest == place || !is_added(nearest)) return key;
      repeated.Append({entry.text, entry.assignment});
    }
    *this = std::move(repeated);
    return std::nullopt;
  }

  std::string Text() const {
    std::vector<Splice> splices = removals_;
    std::string added;
    for (const auto& [text, assignment, old] : entries_) {
      if (old == assignment) continue;
      if (old != nullptr) {
        const std::string_view written = WrittenValue(text, *assignment);
        splices.push_back(is_env_ ? VariableSplice(text_, *old, written)
                                  : PropertySplice(*old, written));
        continue;
      }
      const std::size_t begin = assignment->line_begin;
      const std::string line = std::string(text.substr(begin, assignment->end - begin)) + '\n';
      const auto list = list_sections_.find(WithoutListIndex(assignment->key));
      if (list != list_sections_.end() && list->second->end < text_.size()) {
        splices.push_back({list->second->end, list->second->end, line});
      } else {
        added += line;
      }
    }
    std::string text = WithSplices(text_, std::move(splices));
    if (added.empty()) return text;
    if (!is_env_) EndProperties(text);
    if (!text.empty() && !text.ends_with('\n')) text += '\n';
    return text + added;
  }

 private:
  struct Entry {
    std::string_view text = {};  // the document or layer that has `assignment`
    const Assignment* assignment = nullptr;
    const Assignment* old = nullptr;  // the document's assignment in this place, if any
  };

  void Append(const Entry& entry) {
    last_[entry.assignment->key] = entries_.size();
    entries_.push_back(entry);
  }

  // Returns the places of the variables that an env value uses as $NAME or ${NAME}. Readers expand
  // variables in order, so the assignment must follow these.
  std::set<std::size_t> PlacesUsedBy(const Entry& entry) const {
    if (!is_env_) return {};
    const std::string_view written = WrittenValue(entry.text, *entry.assignment);
    std::set<std::size_t> places;
    for (std::size_t at = written.find('$'); at != std::string_view::npos;
         at = written.find('$', at + 1)) {
      std::string_view name = written.substr(at + 1);
      if (name.starts_with('{')) name.remove_prefix(1);
      const auto end = std::ranges::find_if(name, [](char c) {
        return !absl::ascii_isalnum(static_cast<unsigned char>(c)) && c != '_';
      });
      const auto found = last_.find(std::string_view(name.begin(), end));
      if (found != last_.end()) places.insert(found->second);
    }
    return places;
  }

  std::string_view text_;
  bool is_env_;
  std::vector<Entry> entries_;  // added ones follow those of the document
  std::vector<Splice> removals_;
  std::map<std::string_view, std::size_t> last_;  // the place of each key's last assignment
  // The last section that has each list or other key. Spring reads a list's items only from there.
  std::map<std::string_view, const AssignmentSection*> list_sections_;
};

// The sections of a document and its layers, in their order.
struct StackSections {
  std::vector<std::string> texts = {};
  std::vector<AssignmentSection> sections = {};
  std::vector<PlannedDocument> plan = {};  // one for each section
};

absl::StatusOr<StackSections> ScanStack(const LayerStack& stack, bool is_env) {
  StackSections all{.texts = stack.texts};
  for (std::size_t i = 0; i < all.texts.size(); ++i) {
    // The empty line ends a continuation at the end of the layer.
    if (i > 0) all.texts[i] += "\n\n";
    auto sections = is_env ? ScanEnv(all.texts[i]) : ScanProperties(all.texts[i]);
    if (!sections.ok()) return sections.status();
    for (AssignmentSection& section : *sections) {
      all.plan.push_back({.text = i, .value = DocumentOf(section).value});
      all.sections.push_back(std::move(section));
    }
  }
  return all;
}

AssignmentList MergeSections(const StackSections& all, bool is_env) {
  AssignmentList list(all.texts.front(), is_env);
  for (std::size_t i = 0; i < all.plan.size(); ++i) {
    const auto& [text, value, use] = all.plan[i];
    if (use != PlannedDocument::Use::kMerge) {
      if (text == 0) list.Remove(i == 0 ? 0 : all.sections[i - 1].end, all.sections[i].end);
      continue;
    }
    for (const Assignment& assignment : all.sections[i].assignments) {
      if (!value.contains(assignment.key)) {
        if (text == 0) list.Remove(assignment.line_begin, assignment.end + 1);
      } else if (text == 0) {
        list.Keep(assignment, all.sections[i]);
      } else {
        list.Assign(all.texts[text], assignment);
      }
    }
  }
  return list;
}

// Appends the section's assignments that `value` has, as a document. Spring ignores a separator
// before a comment, and after a comment that begins with the same character.
void AppendSection(std::string_view text, const AssignmentSection& section,
                   const nlohmann::json& value, std::string& out) {
  EndProperties(out);
  const std::size_t last_line = out.rfind('\n', out.find_last_not_of(" \t\f\n")) + 1;
  const std::size_t first = out.find_first_not_of(" \t\f", last_line);
  out += first != std::string::npos && out[first] == '#' ? "!---\n" : "#---\n";
  const std::size_t empty_size = out.size();
  std::size_t begin = 0;  // of the comments above the assignment
  for (const Assignment& assignment : section.assignments) {
    if (out.size() == empty_size) begin = assignment.line_begin;
    if (value.contains(assignment.key)) out += text.substr(begin, assignment.end + 1 - begin);
    begin = assignment.end + 1;
  }
}

}  // namespace

absl::StatusOr<LayeredText> LayerProperties(const LayerStack& stack) {
  absl::StatusOr<StackSections> all = ScanStack(stack, /*is_env=*/false);
  if (!all.ok()) return all.status();
  LayeredText result{.warnings = PlanProfiles(all->plan, stack.profiles)};
  result.text = MergeSections(*all, /*is_env=*/false).Text();
  absl::Status status = VerifyMerged(ReadProperties(result.text, {}), MergedValueOf(all->plan));
  if (!status.ok()) return status;
  for (std::size_t i = 0; i < all->plan.size(); ++i) {
    const auto& [text, value, use] = all->plan[i];
    if (use != PlannedDocument::Use::kKeep) continue;
    AppendSection(all->texts[text], all->sections[i], value, result.text);
  }
  return result;
}

absl::StatusOr<LayeredText> LayerEnv(const LayerStack& stack) {
  const absl::StatusOr<StackSections> all = ScanStack(stack, /*is_env=*/true);
  if (!all.ok()) return all.status();
  AssignmentList list = MergeSections(*all, /*is_env=*/true);
  LayeredText result;
  if (const std::optional<std::string> stale = list.RepeatStaleVariables()) {
    result.warnings.push_back(
        fmt::format("{} uses a variable that gets a layer's value only further down; in the "
                    "document, assign each variable before its first use",
                    Quoted(*stale)));
  }
  result.text = list.Text();
  absl::Status status = VerifyMerged(ReadEnv(result.text), stack.value);
  if (!status.ok()) return status;
  return result;
}

}  // namespace conclave::config
