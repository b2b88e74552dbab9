#include "server/diagnosis/election_check.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

#include "base/text.h"

namespace conclave::server::diagnosis {
namespace {

// docs/reference/diagnostics.md lists these limits.
constexpr int64_t kElectionFindingsMax = 20;
constexpr size_t kKeyBytesShownMax = 1024;

// Clients write a negative ID with a sign, and members without.
bool IsLeaseInHex(std::string_view text, int64_t lease) {
  return text == HexId(static_cast<uint64_t>(lease)) ||
         (lease < 0 && text == fmt::format("{:x}", lease));
}

// `path` follows NAME/. Other libraries join a queue with a padded or decimal ID. Such a key alone
// does not prove that there is a queue, because service registries also use these forms.
bool IsCandidatePath(std::string_view name, std::string_view path, int64_t lease) {
  if (lease == 0) return false;
  if (path == "hold-at-least") return true;
  // The Raft leader campaigns under this key to control a rollout.
  if (path == "cluster" && name.find("config.conductor/") != std::string_view::npos) return true;
  if (path.starts_with("read/") || path.starts_with("write/")) {
    path.remove_prefix(path.find('/') + 1);
  }
  return IsLeaseInHex(path, lease) || path == fmt::format("{:016x}", lease) ||
         path == fmt::format("{}", lease);
}

// Returns the name of the queue whose candidate or semaphore marker `entry` is, or an empty string.
std::string_view OwnerOfEntry(const QueueEntry& entry) {
  constexpr std::string_view kMarker = ".semaphore.";
  const std::string_view key = entry.key;
  const size_t marker = key.rfind(kMarker);
  if (entry.lease != 0 && marker != std::string_view::npos &&
      IsLeaseInHex(key.substr(marker + kMarker.size()), entry.lease)) {
    return key.substr(0, marker);
  }
  return QueueNameOf(key, entry.lease);
}

struct QueueCandidates {
  std::map<int64_t, int64_t> created_by_lease;
  int64_t first_created = INT64_MAX;
  bool are_all_readers = true;
};

QueueCandidates CandidatesOfQueue(std::string_view name, std::span<const QueueEntry> entries) {
  QueueCandidates candidates;
  for (const QueueEntry& entry : entries) {
    const std::string_view path = std::string_view(entry.key).substr(name.size() + 1);
    if (!IsCandidatePath(name, path, entry.lease)) continue;
    candidates.created_by_lease.emplace(entry.lease, entry.create_revision);
    candidates.first_created = std::min(candidates.first_created, entry.create_revision);
    if (!path.starts_with("read/")) candidates.are_all_readers = false;
  }
  return candidates;
}

// Returns true for a leased key that a healthy queue may have behind its holder.
bool IsHarmlessBehindHolder(const QueueEntry& entry, const QueueCandidates& candidates) {
  // Nested locks only delay each other, and `conclavectl del` would not be the remedy.
  if (!OwnerOfEntry(entry).empty()) return true;
  // The key ends together with the session of an older candidate.
  const auto owner = candidates.created_by_lease.find(entry.lease);
  return owner != candidates.created_by_lease.end() && owner->second <= entry.create_revision;
}

// Returns the key with \xNN for each byte that a terminal, a shell or a page could interpret or
// hide. That includes the backtick, which marks the commands in a remedy.
std::string EscapedKey(std::string_view key) {
  constexpr std::string_view kSpecial = "\"'\\`";
  std::string escaped;
  for (const char c : key.substr(0, kKeyBytesShownMax)) {
    const bool is_plain = c > ' ' && c <= '~' && kSpecial.find(c) == std::string_view::npos;
    escaped += is_plain ? std::string(1, c) : fmt::format("\\x{:02x}", static_cast<uint8_t>(c));
  }
  return key.size() > kKeyBytesShownMax ? escaped + "..." : escaped;
}

// The key is complete, so the command overrides a namespace from a context or the environment.
// Only `txn` accepts escapes, and an argument cannot contain every byte.
std::string DeleteKeyCommand(std::string_view key) {
  const std::string escaped = EscapedKey(key);
  if (escaped == key) return fmt::format("conclavectl del --namespace= -- '{}'", key);
  return fmt::format(R"(printf '\n%s\n\n\n' 'del -- "{}"' | conclavectl txn --namespace=)",
                     escaped);
}

std::string BlockedQueueText(const BlockedQueue& queue) {
  std::string cause = "It is not a candidate, and has no lease, so it never expires.";
  if (!queue.nested_name.empty()) {
    cause = fmt::format(R"(It belongs to "{}", whose name is nested in that one.)",
                        EscapedKey(queue.nested_name));
  } else if (queue.lease != 0) {
    cause = fmt::format("It is not a candidate, and stays until lease {:016x} ends.", queue.lease);
  }
  std::string text =
      fmt::format(R"(The key "{}" {} the election or lock "{}". {})", EscapedKey(queue.key),
                  queue.blocks_now ? "blocks" : "will block later candidates of",
                  EscapedKey(queue.name), cause);
  if (!queue.blocks_now) text += " The current holder is not affected.";
  if (queue.other_keys > 0) {
    text += fmt::format(" The prefix has {}.", health::Counted(queue.other_keys, "more such key"));
  }
  return text;
}

std::string BlockedQueueRemedy(const BlockedQueue& queue) {
  if (!queue.nested_name.empty()) {
    return "Rename one of the two. Do not delete the key, because its owner may hold that lock.";
  }
  const std::string how = queue.key.size() > kKeyBytesShownMax
                              ? "on the console's Keys screen"
                              : fmt::format("with `{}`", DeleteKeyCommand(queue.key));
  return fmt::format(
      "Candidates wait for every older key under \"{}/\". Move the data out of that prefix, and "
      "then delete the key {}. Alternatively, give the election or lock another name.",
      EscapedKey(queue.name), how);
}

}  // namespace

std::string_view QueueNameOf(std::string_view key, int64_t lease) {
  const size_t slash = key.rfind('/');
  if (lease == 0 || slash == std::string_view::npos) return {};
  const std::string_view last = key.substr(slash + 1);
  if (last != "hold-at-least" && !IsLeaseInHex(last, lease)) return {};
  // The reports of a configuration's instances have keys of the same form, also in a namespace.
  return key.find("config.seen/") == std::string_view::npos ? key.substr(0, slash) : "";
}

std::string_view RwMutexNameOf(std::string_view folder) {
  const bool is_folder = folder.ends_with("/read") || folder.ends_with("/write");
  return is_folder ? folder.substr(0, folder.rfind('/')) : "";
}

std::optional<BlockedQueue> FindBlockingKey(std::string_view name,
                                            std::span<const QueueEntry> entries, bool is_complete) {
  const QueueCandidates candidates = CandidatesOfQueue(name, entries);
  const QueueEntry* worst = nullptr;
  bool worst_blocks_now = false;
  int64_t count = 0;
  for (const QueueEntry& entry : entries) {
    const std::string_view path = std::string_view(entry.key).substr(name.size() + 1);
    if (IsCandidatePath(name, path, entry.lease)) continue;
    // A reader waits only for the keys under NAME/write/.
    const bool blocks_now = entry.create_revision < candidates.first_created &&
                            (!candidates.are_all_readers || path.starts_with("write/"));
    if (entry.lease != 0 && (!is_complete || path.ends_with("/step-down") ||
                             (!blocks_now && IsHarmlessBehindHolder(entry, candidates)))) {
      continue;
    }
    ++count;
    if (worst == nullptr || std::pair(!blocks_now, entry.create_revision) <
                                std::pair(!worst_blocks_now, worst->create_revision)) {
      worst = &entry;
      worst_blocks_now = blocks_now;
    }
  }
  if (worst == nullptr) return std::nullopt;
  return BlockedQueue{.name = std::string(name),
                      .key = worst->key,
                      .lease = worst->lease,
                      .nested_name = std::string(OwnerOfEntry(*worst)),
                      .blocks_now = worst_blocks_now,
                      .other_keys = count - 1};
}

health::Check ElectionCheck(const ClusterFacts& facts) {
  const Elections& elections = facts.elections;
  if (elections.coverage == Elections::Coverage::kFailed) {
    return {.name = "elections",
            .result = health::Result::kUnknown,
            .summary = fmt::format("{} could not read the elections and locks.", facts.own_name)};
  }
  const bool is_partial = elections.coverage == Elections::Coverage::kPartial;
  if (elections.count == 0 && !is_partial) {
    return health::Skipped("elections", "No election or lock has a candidate.");
  }
  health::Check check = health::Passed("elections", "No unrelated key blocks an election or lock.");
  int64_t named = 0;
  for (const bool blocks_now : {true, false}) {
    for (const BlockedQueue& queue : elections.blocked) {
      if (queue.blocks_now != blocks_now || !queue.is_readable || named == kElectionFindingsMax) {
        continue;
      }
      ++named;
      AddFinding(check, health::kNotice, "", BlockedQueueText(queue), BlockedQueueRemedy(queue));
    }
  }
  if (const int64_t unnamed = std::ssize(elections.blocked) - named; unnamed > 0) {
    AddFinding(check, health::kNotice, "",
               fmt::format("Unrelated keys block or will block {}{} {}.", unnamed,
                           named == 0 ? "" : " more",
                           unnamed == 1 ? "election or lock" : "elections or locks"),
               named == kElectionFindingsMax
                   ? "Remove the keys above, and run `conclavectl doctor` again."
                   : "Run `conclavectl doctor` as a user who may read their keys.");
  }
  // A large store is healthy, so reaching the limit does not make the result unknown.
  if (is_partial) check.summary = "The search reached its limit, so some keys were not checked.";
  return check;
}

}  // namespace conclave::server::diagnosis
