#include "client/ctl/mirror/key_restorer.h"

#include <fmt/format.h>

#include <cstddef>
#include <utility>

#include "client/core/outcome.h"
#include "client/ctl/go_text.h"
#include "client/ctl/mirror/patience.h"
#include "client/ctl/mirror/tree_keys.h"
#include "client/ctl/reservation.h"
#include "client/ctl/tool.h"

namespace conclave::ctl {
namespace {

constexpr std::size_t kRestoredPerTxn = 128;  // the default of --max-txn-ops
constexpr char kRestoredCluster[] = "the cluster";
constexpr char kSkippedForValue[] = "it exists with another value; --overwrite replaces that";
constexpr char kSkippedForLease[] = "its lease has ended; --no-lease restores it without one";
constexpr char kUndeleteSpaceAdvice[] =
    "; a compaction would erase the rest, so first run `conclavectl snapshot save`, and "
    "raise --quota-backend-bytes on every member or add disk space";

// Returns true for a key that holds or awaits a lock, an election or a semaphore. Its owner may
// have released it since, and would then not delete it again.
bool IsLockKey(std::string_view key, std::int64_t lease) {
  if (lease == 0) return false;
  if (key.ends_with(ReservationKey("")) || key.ends_with("/step-down")) return true;
  const std::string_view id = key.substr(key.find_last_of("/.") + 1);
  const std::string_view name = key.substr(0, key.size() - id.size());
  // The clients write a negative ID with a sign, and the lock service without.
  if (id == fmt::format("{:x}", lease) ||
      id == fmt::format("{:x}", static_cast<std::uint64_t>(lease))) {
    return name.ends_with('/') || name.ends_with(".semaphore.");
  }
  // An election of npm's etcd3.
  if (id == std::to_string(lease)) return name.find("election/") != std::string_view::npos;
  // The RWMutex and the double barrier of etcd's Go recipes use the Unix time in nanoseconds.
  return id.size() == 19 && id.find_first_not_of("0123456789") == std::string_view::npos &&
         (name.ends_with("/read/") || name.ends_with("/write/") || name.ends_with("/waiters/"));
}

}  // namespace

KeyRestorer::KeyRestorer(const Client& cluster, Client source, Options options)
    : BatchedWriter(kRestoredPerTxn),
      cluster_(cluster),
      source_(std::move(source)),
      options_(options),
      current_(cluster, kRestoredCluster) {}

void KeyRestorer::Restore(const wire::RangeResponse& page) {
  if (page.kvs().empty()) return;
  ReadExisting(page);
  leases_.clear();
  for (const wire::KeyValue& pair : page.kvs()) {
    ++counts_.found;
    if (IsTreeKey(pair.key())) continue;
    const auto existing = existing_.find(pair.key());
    const std::int64_t lease = options_.no_lease ? 0 : pair.lease();
    if (existing != existing_.end() && existing->second) {
      ++counts_.unchanged;
    } else if (IsLockKey(pair.key(), pair.lease())) {
      PrintKey("skip", pair.key(), "it belongs to a lock or an election");
    } else if (existing != existing_.end() && !options_.overwrite) {
      PrintKey("skip", pair.key(), kSkippedForValue);
    } else if (lease != 0 && !LeaseExists(lease)) {
      PrintKey("skip", pair.key(), kSkippedForLease);
    } else {
      Put(pair.key(), pair.value(), lease);
      EndRevision();
    }
  }
  Flush();
}

void KeyRestorer::ReadExisting(const wire::RangeResponse& page) {
  existing_.clear();
  auto older = page.kvs().begin();
  // A user who may read single keys may not read the range around them.
  const std::string end = page.kvs_size() == 1 ? "" : page.kvs().rbegin()->key() + '\0';
  while (older != page.kvs().end()) {
    const auto current = current_.Read(older->key(), end, 0);
    if (!current.ok()) throw Failure(kError, Tool::TextOf(current.status()));
    for (const wire::KeyValue& pair : current->kvs()) {
      while (older != page.kvs().end() && older->key() < pair.key()) ++older;
      if (older == page.kvs().end() || older->key() != pair.key()) continue;
      existing_.emplace(pair.key(), older->value() == pair.value());
      ++older;
    }
    if (!current->more()) return;
  }
}

bool KeyRestorer::IsTreeKey(const std::string& key) {
  if (!IsInTreeRange(key)) return false;
  if (!has_tree_.has_value()) {
    const bool in_cluster = HasTree(cluster_, kRestoredCluster);
    has_tree_ = in_cluster || HasTree(source_, "the source");
    if (has_tree_ == true) WarnOfTree(in_cluster ? kRestoredCluster : "the source");
  }
  return has_tree_ == true;
}

bool KeyRestorer::LeaseExists(std::int64_t lease) {
  if (const auto known = leases_.find(lease); known != leases_.end()) return known->second;
  wire::LeaseTimeToLiveRequest request;
  request.set_id(lease);
  Patience patience(kRestoredCluster);
  while (true) {
    const auto response =
        patience.Call<wire::LeaseTimeToLiveResponse>(cluster_, "Lease/LeaseTimeToLive", request);
    if (response.ok()) return leases_[lease] = response->ttl() >= 0;
    patience.Wait(response.status());
  }
}

absl::StatusOr<bool> KeyRestorer::Send(const std::vector<Write>& writes) const {
  Patience patience(kRestoredCluster);
  wire::TxnRequest request;
  if (options_.source_revision != 0) {
    // Makes the member reject the transaction if its puts would get that revision compacted.
    wire::RangeRequest& source = *request.add_failure()->mutable_request_range();
    source.set_key(writes[0].key);
    source.set_revision(options_.source_revision);
    source.set_count_only(true);
  }
  for (const Write& write : writes) {
    *request.add_success() = write.operation;
    if (options_.overwrite) continue;
    wire::Compare& absent = *request.add_compare();
    absent.set_key(write.key);
    absent.set_target(wire::Compare::CREATE);
    absent.set_result(wire::Compare::EQUAL);
    absent.set_create_revision(0);
  }
  const auto response = patience.Call<wire::TxnResponse>(cluster_, "KV/Txn", request);
  if (response.ok()) return response->succeeded();
  if (!options_.overwrite || writes.size() > 1 || !IsTooLarge(response.status())) {
    return response.status();
  }
  // The largest values fit only into a plain put.
  const auto put =
      patience.Call<wire::PutResponse>(cluster_, "KV/Put", writes[0].operation.request_put());
  if (!put.ok()) return put.status();
  return true;
}

void KeyRestorer::Commit(const std::vector<Write>& writes) {
  const absl::StatusOr<bool> written = options_.dry_run ? absl::StatusOr<bool>(true) : Send(writes);
  if (written.value_or(false)) {
    for (const Write& write : writes) {
      PrintKey(existing_.contains(write.key) ? "overwrite" : "restore", write.key);
      ++counts_.restored;
    }
    return;
  }
  const bool too_large = IsTooLarge(written.status());
  const bool denied = absl::IsPermissionDenied(written.status());
  if (denied && writes.size() == 1) {
    throw Failure(kError, fmt::format("cannot restore {}: {}; {} keys before it were restored",
                                      NameOf(writes[0].key), Tool::TextOf(written.status()),
                                      counts_.restored));
  }
  if (!written.ok() && !too_large && !denied && !core::Says(written.status(), "lease not found")) {
    // The write may have been applied, so a retry could not report what this command changed.
    const bool needs_space = core::IsOutOfSpace(written.status()) &&
                             !core::IsOverQuota(written.status()) && options_.source_revision != 0;
    throw Failure(kError, fmt::format("cannot restore the remaining keys: {}; {} keys were "
                                      "restored, and repeating the command continues after them{}",
                                      Tool::TextOf(written.status()), counts_.restored,
                                      needs_space ? kUndeleteSpaceAdvice : ""));
  }
  if (writes.size() > 1) {
    const auto middle = writes.begin() + static_cast<std::ptrdiff_t>(writes.size() / 2);
    Commit({writes.begin(), middle});
    Commit({middle, writes.end()});
  } else if (too_large) {
    ++counts_.too_large;
    PrintKey("skip", writes[0].key,
             options_.overwrite ? "it exceeds the cluster's --max-request-bytes"
                                : "it is too large for a transaction; --overwrite uses a put");
  } else {
    PrintKey("skip", writes[0].key, written.ok() ? "it was created meanwhile" : kSkippedForLease);
  }
}

void KeyRestorer::PrintKey(std::string_view action, std::string_view key,
                           std::string_view reason) const {
  Print(fmt::format("{} {}{}{}\n", action, NameOf(key), reason.empty() ? "" : ": ", reason));
}

std::string KeyRestorer::NameOf(std::string_view key) const {
  return Quoted(key.substr(NamespaceOf(cluster_).prefix().size()));
}

}  // namespace conclave::ctl
