#include "client/config/store/history.h"

#include <algorithm>
#include <utility>

#include "client/config/keys.h"
#include "client/config/records.h"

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

Co<absl::StatusOr<std::vector<ConfigLogEntry>>> History(Backend& backend, std::string name,
                                                        std::int64_t limit) {
  // An entry can have a megabyte, so the log is read in pages.
  constexpr std::int64_t kPage = 20;
  const Keys all = Keys::Prefix(LogPrefix(name));
  std::string end = all.end();
  std::vector<ConfigLogEntry> entries;
  for (bool more = true; more && (limit <= 0 || std::ssize(entries) < limit);) {
    const ListOptions newest{
        .limit = limit <= 0 ? kPage : std::min(kPage, limit - std::ssize(entries)),
        .order = Order::kByKeyDescending};
    Txn txn;
    txn.Then(GetOp(Keys::Range(all.first(), end), newest));
    Co<absl::StatusOr<TxnResult>> read = backend.Commit(std::move(txn), Backend::Retry::kSafe);
    const absl::StatusOr<TxnResult> result = co_await read;
    if (!result.ok()) co_return result.status();
    const Listing& page = std::get<Listing>(result->results.front());
    for (const KeyValue& pair : page.pairs) entries.push_back(EntryOf(pair));
    more = page.more;
    if (more) end = page.pairs.back().key;
  }
  co_return entries;
}

const ConfigLogEntry* PreviousVersion(const std::vector<ConfigLogEntry>& history,
                                      const ConfigTexts& present) {
  // Replays the log as an undo stack: a publish pushes, and a rollback pops to what it restored.
  std::vector<const ConfigLogEntry*> stack;
  std::vector<const ConfigTexts*> removed;
  for (auto entry = history.rbegin(); entry != history.rend(); ++entry) {
    if (!entry->abandoned.empty() || entry->documents.empty()) continue;
    const auto same = [&](const ConfigLogEntry* other) {
      return other->documents == entry->documents;
    };
    if (entry->restores != 0 && std::ranges::any_of(stack, same)) {
      for (; !same(stack.back()); stack.pop_back()) removed.push_back(&stack.back()->documents);
    } else if (entry->restores != 0 && entry->restores < history.back().number) {
      stack.clear();  // it went back past all that the log still has
      stack.push_back(&*entry);
    } else {
      stack.push_back(&*entry);
    }
    std::erase_if(removed, [&](const ConfigTexts* texts) { return *texts == entry->documents; });
  }
  for (auto entry = stack.rbegin(); entry != stack.rend(); ++entry) {
    const auto same = [&](const ConfigTexts* texts) { return *texts == (*entry)->documents; };
    if (!same(&present) && std::ranges::none_of(removed, same)) return *entry;
  }
  return nullptr;
}

}  // namespace conclave::config
