// Applies layers to TOML. Values are copied as text, so dates and numbers keep their spelling.
#include <algorithm>
#include <map>
#include <memory>

#include "client/documents/text/edit/editors.h"
#include "client/documents/text/edit/layer_editors.h"
#include "client/documents/text/toml_reader.h"
#include "fmt/format.h"

namespace conclave::config {
namespace {

struct TomlItem {
  enum class Kind {
    kValue,       // anything after "=" but a table
    kInline,      // a table in braces
    kDotted,      // a table that dotted keys define
    kImplied,     // a table that is only a part of other tables' headers
    kSection,     // the root, or a table with a header
    kTableArray,  // [[name]]; its members are the tables
  };

  bool is_table() const { return kind != Kind::kValue && kind != Kind::kTableArray; }
  bool follows_key() const { return kind == Kind::kValue || kind == Kind::kInline; }
  bool has_headers() const { return !follows_key() && kind != Kind::kDotted; }

  Kind kind = Kind::kImplied;
  std::string name = {};
  std::string_view key = {};    // as written
  std::string_view value = {};  // as written, if it follows its key
  std::vector<std::unique_ptr<TomlItem>> members = {};
  std::map<std::string, std::size_t> index = {};  // of the members, by name
  Splice lines = {};                              // of its header, or of its key and value
  std::size_t end = 0;                            // of a section: after its last key and value

  bool is_new = false;                      // a layer has added or replaced it
  bool changed = false;                     // a layer has set something within it
  std::unique_ptr<TomlItem> replaced = {};  // the document's item in its place
};

using TomlKind = TomlItem::Kind;

// Finds the keys and values of a valid text that ends with a line break.
class TomlScanner {
 public:
  explicit TomlScanner(std::string_view text) : text_(text) {}

  TomlItem Scan() {
    TomlItem root{.kind = TomlKind::kSection};
    TomlItem* section = &root;
    for (Skip(" \t\n#"); at_ < text_.size(); Skip(" \t\n#")) {
      const std::size_t begin = LineBegin(text_, at_);
      TomlItem* const item =
          text_[at_] == '[' ? (section = &TakeHeader(root)) : &TakePair(*section);
      at_ = LineEnd(text_, at_) + 1;
      item->lines = {begin, at_};
      section->end = at_;
    }
    return root;
  }

 private:
  void Skip(std::string_view any) {
    while (at_ < text_.size() && any.find(text_[at_]) != std::string_view::npos) {
      at_ = EndOfTomlToken(text_, at_);
    }
  }

  // Takes one part of a dotted key, and returns the table's member of that name.
  TomlItem& TakeName(TomlItem& table) {
    Skip(" \t");
    const bool quoted = text_[at_] == '"' || text_[at_] == '\'';
    const std::size_t end =
        quoted ? EndOfTomlToken(text_, at_) : text_.find_first_of(" \t.=]", at_);
    const std::string_view key = text_.substr(at_, end - at_);
    at_ += key.size();
    Skip(" \t");
    std::string name(quoted ? key.substr(1, key.size() - 2) : key);
    if (name.find('\\') != std::string::npos) {
      const absl::StatusOr<Document> decoded = ReadToml(fmt::format("a = {}", key));
      if (decoded.ok()) name = decoded->value.at("a").get<std::string>();
    }
    const auto [place, is_new] = table.index.emplace(name, table.members.size());
    if (is_new) {
      table.members.push_back(
          std::make_unique<TomlItem>(TomlItem{.name = std::move(name), .key = key}));
    }
    return *table.members[place->second];
  }

  TomlItem& TakeHeader(TomlItem& root) {
    const bool is_array = text_.substr(at_).starts_with("[[");
    at_ += is_array ? 2 : 1;
    TomlItem* item = &TakeName(root);
    while (text_[at_] == '.') {
      ++at_;
      item = &TakeName(item->kind == TomlKind::kTableArray ? *item->members.back() : *item);
    }
    if (is_array) {
      item->kind = TomlKind::kTableArray;
      item = item->members.emplace_back(std::make_unique<TomlItem>()).get();
    }
    item->kind = TomlKind::kSection;
    return *item;
  }

  TomlItem& TakePair(TomlItem& table) {
    TomlItem* item = &TakeName(table);
    while (text_[at_++] == '.') {
      item->kind = TomlKind::kDotted;
      item = &TakeName(*item);
    }
    Skip(" \t");
    const std::size_t begin = at_;
    item->kind = text_[at_] == '{' ? TomlKind::kInline : TomlKind::kValue;
    if (item->kind == TomlKind::kInline) {
      ++at_;
      for (Skip(" \t"); text_[at_] != '}'; Skip(" \t,")) TakePair(*item);
      ++at_;
    } else {
      at_ = EndOfTomlItem(text_, at_);
    }
    item->value = text_.substr(begin, at_ - begin);
    return *item;
  }

  const std::string_view text_;
  std::size_t at_ = 0;
};

void MergeTomlTables(TomlItem& table, TomlItem& layer) {
  for (std::unique_ptr<TomlItem>& member : layer.members) {
    table.changed = true;
    const auto [place, is_new] = table.index.emplace(member->name, table.members.size());
    if (is_new) table.members.emplace_back();
    std::unique_ptr<TomlItem>& old = table.members[place->second];
    if (!is_new && old->is_table() && member->is_table()) {
      MergeTomlTables(*old, *member);
      continue;
    }
    if (!is_new) member->replaced = old->is_new ? std::move(old->replaced) : std::move(old);
    member->is_new = true;
    old = std::move(member);
  }
}

// Returns the item as it can follow "=".
std::string InlineToml(const TomlItem& item) {
  if (item.follows_key() && !item.changed) return std::string(item.value);
  std::string members;
  for (const std::unique_ptr<TomlItem>& member : item.members) {
    if (!members.empty()) members += ", ";
    if (item.is_table()) members.append(member->key).append(" = ");
    members += InlineToml(*member);
  }
  if (!item.is_table()) return "[" + members + "]";
  return members.empty() ? "{}" : "{ " + members + " }";
}

// Turns the merged items into splices of the document's text.
class TomlSplicer {
 public:
  explicit TomlSplicer(std::string_view text) : text_(text) {}

  absl::StatusOr<std::string> Write(const TomlItem& root) {
    Update(root, "", "", root.end);
    if (written_ > kLayeredTextMax) {
      return absl::InvalidArgumentError(
          fmt::format("the merged text would have more than {} bytes", kLayeredTextMax));
    }
    return WithSplices(text_, std::move(splices_)) + new_sections_;
  }

 private:
  // Returns the name of a member. Counts it, because each use repeats the names of its tables.
  std::string Within(const std::string& table, std::string_view key) {
    if (written_ > kLayeredTextMax) return "";
    written_ += table.size();
    return fmt::format("{}{}{}", table, table.empty() ? "" : ".", key);
  }

  // Updates a table of the document. `path` is its whole name, `dotted` its name within its
  // section, and `end` the place for new keys in that section.
  void Update(const TomlItem& table, const std::string& path, const std::string& dotted,
              std::size_t end) {
    std::string pairs;
    std::string sections;
    for (const std::unique_ptr<TomlItem>& member : table.members) {
      const TomlItem* const old = member->is_new ? member->replaced.get() : member.get();
      if (!member->is_new && !member->changed) continue;
      if (old != nullptr && old->follows_key()) {
        const auto begin = static_cast<std::size_t>(old->value.data() - text_.data());
        splices_.push_back({begin, begin + old->value.size(), InlineToml(*member)});
      } else if (!member->is_new) {
        const bool is_dotted = member->kind == TomlKind::kDotted;
        Update(*member, Within(path, member->key), is_dotted ? Within(dotted, member->key) : "",
               is_dotted ? end : member->end);
      } else if (!member->has_headers()) {
        if (old != nullptr) Erase(*old);
        pairs += fmt::format("{} = {}\n", Within(dotted, member->key), InlineToml(*member));
      } else if (old != nullptr && old->kind == TomlKind::kTableArray) {
        const std::size_t first = splices_.size();
        Erase(*old);
        splices_[first].text = Sections(*member, Within(path, member->key)).substr(1);
      } else {
        if (old != nullptr) Erase(*old);
        sections += Sections(*member, Within(path, member->key));
      }
    }
    if (table.kind != TomlKind::kImplied) {
      splices_.push_back({end, end, std::move(pairs)});
    } else if (!pairs.empty()) {
      new_sections_ += fmt::format("\n[{}]\n{}", path, pairs);
    }
    new_sections_ += sections;
  }

  // Removes the lines of the document that define the item. Comment lines stay.
  void Erase(const TomlItem& item) {
    if (item.is_new) {
      if (item.replaced != nullptr) Erase(*item.replaced);
      return;
    }
    if (item.lines.end != 0) splices_.push_back(item.lines);
    if (item.follows_key()) return;
    for (const std::unique_ptr<TomlItem>& member : item.members) Erase(*member);
  }

  // Returns a table or an array of tables with headers. Each header follows an empty line.
  std::string Sections(const TomlItem& item, const std::string& path, bool in_array = false) {
    std::string pairs;
    std::string below;
    for (const std::unique_ptr<TomlItem>& member : item.members) {
      if (written_ > kLayeredTextMax) return "\n";
      if (item.kind == TomlKind::kTableArray) {
        written_ += path.size();
        below += Sections(*member, path, /*in_array=*/true);
      } else if (member->has_headers()) {
        below += Sections(*member, Within(path, member->key));
      } else {
        pairs += fmt::format("{} = {}\n", member->key, InlineToml(*member));
      }
    }
    if (in_array) return fmt::format("\n[[{}]]\n{}{}", path, pairs, below);
    if (pairs.empty() && !below.empty()) return below;
    return fmt::format("\n[{}]\n{}{}", path, pairs, below);
  }

  const std::string_view text_;
  std::vector<Splice> splices_;
  std::string new_sections_;
  std::size_t written_ = 0;
};

}  // namespace

absl::StatusOr<std::string> LayerToml(const LayerStack& stack) {
  std::vector<std::string> texts = stack.texts;
  for (std::string& text : texts) {
    if (!text.empty() && !text.ends_with('\n')) text += '\n';
  }
  TomlItem root = TomlScanner(texts.front()).Scan();
  for (std::size_t i = 1; i < texts.size(); ++i) {
    TomlItem layer = TomlScanner(texts[i]).Scan();
    MergeTomlTables(root, layer);
  }
  absl::StatusOr<std::string> text = TomlSplicer(texts.front()).Write(root);
  if (text.ok() && texts.front() != stack.texts.front() && text->ends_with('\n')) text->pop_back();
  return text;
}

}  // namespace conclave::config
