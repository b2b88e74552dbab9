#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <functional>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>

#include "absl/container/flat_hash_set.h"
#include "client/core/follow_members.h"
#include "client/ctl/command.h"
#include "client/ctl/go_text.h"
#include "client/ctl/key_range.h"
#include "client/ctl/mirror/destination.h"
#include "client/ctl/mirror/page_reader.h"
#include "client/ctl/mirror/patience.h"
#include "client/ctl/mirror/same_cluster.h"
#include "client/ctl/mirror/tree_keys.h"
#include "client/ctl/terminal_text.h"
#include "conclave/watch.h"

namespace conclave::ctl {
namespace {

constexpr char kCompacted[] = "etcdserver: mvcc: required revision has been compacted";

// Prints every half minute how many changes were carried over, as etcdctl does.
class Total {
 public:
  Total() : thread_([this](const std::stop_token& stop) { Run(stop); }) {}
  void Add() { ++count_; }

 private:
  void Run(const std::stop_token& stop) {
    std::unique_lock<std::mutex> lock(mutex_);
    while (!ending_.wait_for(lock, stop, std::chrono::seconds(30),
                             [&stop] { return stop.stop_requested(); })) {
      Print(std::to_string(count_) + "\n");
    }
  }

  std::atomic<std::int64_t> count_{0};
  std::mutex mutex_;
  std::condition_variable_any ending_;
  std::jthread thread_;
};

// Keeps the keys of one store that begin with a prefix the same at another.
class Mirror {
 public:
  Mirror(Client source, Destination destination, std::string prefix, std::string destination_prefix)
      : source_(std::move(source)),
        destination_(std::move(destination)),
        prefix_(std::move(prefix)),
        destination_prefix_(std::move(destination_prefix)) {}

  // From this revision on; 1 or less: first all that there is. Ends with a Failure only.
  [[noreturn]] void Run(std::int64_t from) {
    CheckStores();
    const bool continued = from > 1;
    const std::int64_t first = from;
    if (!continued) from = CopyAll() + 1;
    Patience patience("the source");
    while (true) {
      const absl::Status ended = Follow(from);
      if (!absl::IsOutOfRange(ended)) {
        patience.Wait(ended);
        continue;
      }
      if (continued && from == first) throw Failure(kError, kCompacted);
      PrintError(
          "Warning: the source has compacted revision {}, which was not copied yet; "
          "copying all keys again\n",
          from);
      from = CopyAll() + 1;
    }
  }

 private:
  using KeyHashes = absl::flat_hash_set<std::size_t>;

  static std::size_t HashOf(const std::string& key) { return std::hash<std::string>()(key); }
  std::string CopyOf(const std::string& key) const {
    return destination_prefix_ + key.substr(prefix_.size());
  }

  void CheckStores() {
    const auto source =
        Patience("the source")
            .Call<wire::StatusResponse>(source_, "Maintenance/Status", wire::StatusRequest());
    if (!source.ok()) throw Failure(kError, Tool::TextOf(source.status()));
    const bool same_id = destination_.Connect() == source->header().cluster_id();
    const bool overlap =
        prefix_.starts_with(destination_prefix_) || destination_prefix_.starts_with(prefix_);
    if (same_id && overlap && IsSameCluster(source_, destination_.client())) {
      throw Failure(kBadArguments, "the destination is the source: copies would be copied again",
                    "Within one cluster, --prefix and --dest-prefix must not overlap.");
    }
  }

  // Returns true if the copy would be read-only, or would look like a tree without being one. The
  // clusters are asked at the first such key, and again when the source enables its tree.
  bool IsLeftOut(const std::string& key, const std::string& copy) {
    if (!IsInTreeRange(copy)) return false;
    if (leaves_out_tree_ || (std::exchange(asked_for_trees_, true) && key != kTreeMarkerKey)) {
      return leaves_out_tree_;
    }
    if (HasTree(destination_.client(), "the destination")) {
      if (IsInTreeRange(destination_prefix_)) {
        throw Failure(kBadArguments,
                      "cannot mirror into the destination's ZooKeeper tree: its keys are read-only",
                      "Choose another --dest-prefix.");
      }
      WarnOfTree("the destination");
      leaves_out_tree_ = true;
    } else if (key == copy && !IsInTreeRange(prefix_) && HasTree(source_, "the source")) {
      WarnOfTree("the source");
      leaves_out_tree_ = true;
    }
    return leaves_out_tree_;
  }

  // Carries changes over until there is an error; `from` follows them.
  absl::Status Follow(std::int64_t& from) {
    Watcher watcher =
        source_.Watch(prefix_.empty() ? Keys::All() : Keys::Prefix(prefix_), {.from = from});
    while (true) {
      const auto changes = watcher.Next().Wait();
      if (!changes.ok()) return changes.status();
      std::int64_t revision = 0;
      for (const Event& event : changes->events) {
        if (event.pair.mod_revision != std::exchange(revision, event.pair.mod_revision)) {
          destination_.EndRevision();
        }
        Carry(event);
      }
      destination_.EndRevision();
      destination_.Flush();
      from = changes->revision + 1;
    }
  }

  void Carry(const Event& event) {
    std::string copy = CopyOf(event.pair.key);
    if (IsLeftOut(event.pair.key, copy)) return;
    if (event.deleted) {
      copies_.erase(HashOf(copy));
      destination_.Delete(std::move(copy));
    } else {
      copies_.insert(HashOf(copy));
      destination_.Put(std::move(copy), event.pair.value);
    }
    total_.Add();
  }

  // Returns the revision that was copied.
  std::int64_t CopyAll() {
    while (true) {
      KeyHashes copied;
      const std::optional<std::int64_t> revision = TryCopyAll(copied);
      if (!revision) continue;  // it was compacted meanwhile
      DeleteAllBut(copied);
      copies_ = std::move(copied);
      return *revision;
    }
  }

  std::optional<std::int64_t> TryCopyAll(KeyHashes& copied) {
    PageReader pages(source_, "the source");
    std::string from = prefix_.empty() ? kNoLimit : prefix_;
    std::int64_t revision = 0;
    while (true) {
      const auto page = pages.Read(from, EndOfPrefix(prefix_), revision);
      if (!page.ok()) return std::nullopt;
      for (const wire::KeyValue& pair : page->kvs()) {
        std::string copy = CopyOf(pair.key());
        if (IsLeftOut(pair.key(), copy)) continue;
        copied.insert(HashOf(copy));
        copies_.insert(HashOf(copy));
        destination_.Put(std::move(copy), pair.value());
        destination_.EndRevision();
        total_.Add();
      }
      if (revision == 0) revision = page->header().revision();
      if (!page->more()) break;
      from = page->kvs().rbegin()->key() + '\0';
    }
    destination_.Flush();
    return revision;
  }

  // Deletes copies whose originals went while nobody saw it. What else is there stays: this process
  // deletes only what it has written.
  void DeleteAllBut(const KeyHashes& copied) {
    if (std::all_of(copies_.begin(), copies_.end(),
                    [&copied](std::size_t hash) { return copied.contains(hash); })) {
      return;
    }
    std::string from = destination_prefix_.empty() ? kNoLimit : destination_prefix_;
    while (true) {
      const wire::RangeResponse keys = destination_.Keys(from, EndOfPrefix(destination_prefix_));
      for (const wire::KeyValue& pair : keys.kvs()) {
        const std::size_t hash = HashOf(pair.key());
        if (!copies_.contains(hash) || copied.contains(hash)) continue;
        destination_.Delete(pair.key());
        destination_.EndRevision();
        total_.Add();
      }
      if (!keys.more()) break;
      from = keys.kvs().rbegin()->key() + '\0';
    }
    destination_.Flush();
  }

  const Client source_;
  Destination destination_;
  const std::string prefix_;
  const std::string destination_prefix_;
  KeyHashes copies_;  // of the keys that this process has written
  bool asked_for_trees_ = false;
  bool leaves_out_tree_ = false;
  Total total_;
};

class MakeMirror : public Command {
 public:
  void AddFlags(Flags& flags) override {
    flags.Text("--prefix", prefix_, "mirror only keys with this prefix");
    flags.Number("--rev", revision_, "mirror only changes from this revision on");
    flags.Number("--max-txn-ops", operations_max_,
                 "maximum changes per transaction at the destination");
    flags.Text("--dest-prefix", destination_prefix_,
               "replace --prefix with this at the destination");
    flags.Switch("--no-dest-prefix", no_destination_prefix_, "remove --prefix at the destination");
    flags.Text("--dest-cacert", destination_.ca_file,
               "CA certificate that verifies the destination");
    flags.Text("--dest-cert", destination_.cert_file, "client certificate for the destination");
    flags.Text("--dest-key", destination_.key_file, "the key of --dest-cert");
    flags.Switch("--dest-insecure-transport", destination_.insecure_transport,
                 "=false: use TLS even if the destination has no https scheme");
    flags.Text("--dest-user", destination_.user, "NAME[:PASSWORD] there");
    flags.Text("--dest-password", destination_.password, "the password of that user");
  }

  int Run(Tool& tool, const Words& words) override {
    const std::vector<std::string> all = words.All();
    if (all.size() != 1) {
      throw Failure(kBadArguments, "make-mirror takes one destination argument");
    }
    if (no_destination_prefix_ && !destination_prefix_.empty()) {
      throw Failure(kBadArguments,
                    "`--dest-prefix` and `--no-dest-prefix` cannot be set at the same time, choose "
                    "one");
    }
    if (operations_max_ < 0) {
      throw Failure(kError, fmt::format("invalid argument \"{}\" for \"--max-txn-ops\" flag: "
                                        "the number is out of range",
                                        operations_max_));
    }
    if (!no_destination_prefix_ && destination_prefix_.empty()) destination_prefix_ = prefix_;
    destination_.endpoints = all[0];
    destination_.command_timeout = tool.options().command_timeout;
    destination_.debug = tool.options().debug;
    const Client& source = tool.client();
    const ClientOptions destination = ClientOptionsOf(destination_);
    AllowProbes(destination.endpoints, destination.tls);
    const Client target(destination);
    core::FollowCheckedMembers(source);
    core::FollowCheckedMembers(target);
    Mirror(source, Destination(target, static_cast<std::size_t>(operations_max_)), prefix_,
           destination_prefix_)
        .Run(revision_);
  }

 private:
  std::string prefix_;
  std::int64_t revision_ = 0;
  std::int64_t operations_max_ = 128;
  std::string destination_prefix_;
  bool no_destination_prefix_ = false;
  GlobalOptions destination_;
};

}  // namespace

std::vector<CommandEntry> MirrorCommands() {
  return {{"make-mirror", "<destination>", "Copies keys to another cluster, continuously",
           Make<MakeMirror>}};
}

}  // namespace conclave::ctl
