#include "client/documents/store/history.h"

#include <algorithm>
#include <utility>

#include "client/documents/keys.h"
#include "client/documents/records.h"
#include "client/documents/store/background.h"
#include "client/documents/text/document.h"
#include "client/documents/text/format.h"

namespace conclave::config {

ConfigLogEntry EntryOf(const KeyValue& pair) {
  absl::StatusOr<ConfigLogEntry> parsed = ParseVersion(pair.value);
  ConfigLogEntry entry;
  if (parsed.ok()) {
    entry = *std::move(parsed);
  } else {
    entry.reason = std::string(parsed.status().message());
  }
  entry.number = VersionOfLogKey(pair.key);
  return entry;
}

Co<absl::StatusOr<LogPage>> ReadLogPage(Backend& backend, std::string name, std::int64_t before,
                                        std::int64_t limit) {
  const Keys all = Keys::Prefix(LogPrefix(name));
  Txn txn;
  txn.Then(GetOp(before > 0 ? Keys::Range(all.first(), LogEntryKey(name, before)) : all,
                 {.limit = limit, .order = Order::kByKeyDescending}));
  Co<absl::StatusOr<TxnResult>> read = backend.Commit(std::move(txn), Backend::Retry::kSafe);
  absl::StatusOr<TxnResult> result = co_await read;
  if (!result.ok()) co_return result.status();
  Co<absl::StatusOr<LogPage>> parse = InBackground<LogPage>(
      backend, [found = std::get<Listing>(std::move(result->results.front()))] {
        LogPage parsed{.more = found.more};
        for (const KeyValue& pair : found.pairs) parsed.entries.push_back(EntryOf(pair));
        return parsed;
      });
  absl::StatusOr<LogPage> page = co_await parse;
  co_return page;
}

Co<absl::StatusOr<std::vector<ConfigLogEntry>>> History(Backend& backend, std::string name,
                                                        std::int64_t limit) {
  std::vector<ConfigLogEntry> entries;
  for (std::int64_t before = 0; limit <= 0 || std::ssize(entries) < limit;) {
    Co<absl::StatusOr<LogPage>> read =
        ReadLogPage(backend, name, before,
                    limit <= 0 ? kLogPageMax : std::min(kLogPageMax, limit - std::ssize(entries)));
    absl::StatusOr<LogPage> page = co_await read;
    if (!page.ok()) co_return page.status();
    for (ConfigLogEntry& entry : page->entries) entries.push_back(std::move(entry));
    // A key that was put by hand may have no number, or one that is out of order.
    const std::int64_t last = page->more ? entries.back().number : 0;
    if (last == 0 || (before != 0 && last >= before)) break;
    before = last;
  }
  co_return entries;
}

std::string_view EffectiveFormat(std::string_view name, std::string_view format) {
  if (!format.empty()) return format;
  return IsYaml(name) ? kYamlFormat : kJsonFormat;
}

const ConfigLogEntry* PreviousVersion(const std::vector<ConfigLogEntry>& history,
                                      const ConfigLogEntry& present) {
  // Returns a predicate for the entries with the content of `entry`, which has documents.
  const auto like = [](const ConfigLogEntry& entry) {
    return [&entry](const ConfigLogEntry* other) {
      const std::string& name = entry.documents.begin()->first;
      return other->documents == entry.documents &&
             EffectiveFormat(name, other->format) == EffectiveFormat(name, entry.format);
    };
  };
  // Replays the log as an undo stack: a publish pushes, and a rollback pops to what it restored.
  std::vector<const ConfigLogEntry*> stack;
  std::vector<const ConfigLogEntry*> removed;
  for (auto entry = history.rbegin(); entry != history.rend(); ++entry) {
    if (!entry->abandoned.empty() || entry->documents.empty()) continue;
    const auto same = like(*entry);
    if (entry->restores != 0 && std::ranges::any_of(stack, same)) {
      for (; !same(stack.back()); stack.pop_back()) removed.push_back(stack.back());
    } else {
      // A rollback may have gone back past all that the log still has.
      if (entry->restores != 0 && entry->restores < history.back().number) stack.clear();
      stack.push_back(&*entry);
    }
    std::erase_if(removed, same);
  }
  removed.push_back(&present);
  for (auto entry = stack.rbegin(); entry != stack.rend(); ++entry) {
    if (std::ranges::none_of(removed, like(**entry))) return *entry;
  }
  return nullptr;
}

}  // namespace conclave::config
