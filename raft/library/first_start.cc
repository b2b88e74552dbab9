#include "raft/library/first_start.h"

#include <fmt/format.h>
#include <algorithm>
#include <set>
#include <utility>
#include "absl/functional/function_ref.h"
#include "base/seeded_bug.h"
#include "base/text.h"

namespace conclave::raft::library {

namespace {

constexpr int kRedialPeriods = 4;  // for which a founder listens
constexpr size_t kCallersMax = 64;
// Exceeds the time in which a question fails if the address does not connect or does not answer.
constexpr Duration kSilenceMax = Seconds(7);

// Collects the tables of other members.
class Survey {
 public:
  Survey(const Host& host, const Addresses& members) : host_(host) {
    host_.run_main();  // updates Now
    listen_until_ = host_.main->Now();
    for (const auto& [id, address] : members) {
      if (id.value() != host_.options->id) Ask(address);
    }
  }
  ~Survey() { host_.network->Close(); }

  // Also asks the members that dial this one. They may have joined after its options were written.
  absl::Status Listen() {
    server::PeerNetworkOptions network;
    network.id = NodeId(host_.options->id);
    network.foreign_member = [this, self = network.id](const server::Hello& hello) {
      if (hello.to != self || asked_.size() >= kCallersMax) return false;
      for (const std::string& url : server::UrlsOf(hello)) Ask(url.substr(url.rfind('/') + 1));
      return false;
    };
    listen_until_ += kRedialPeriods * network.redial_max;
    return host_.network->Listen(std::move(network));
  }

  // Waits for every member, because only one of them may know that this member has started before.
  Replies Finish(Duration timeout, absl::FunctionRef<bool(const Replies&)> sufficient) {
    const Instant deadline = listen_until_ + timeout;
    const auto done = [&] {
      return host_.main->Now() >= listen_until_ && replies_.size() == asked_.size() &&
             sufficient(replies_);
    };
    while (!done() && host_.main->Now() < deadline) host_.run_main();
    for (const std::string& address : asked_)
      replies_.try_emplace(address, absl::DeadlineExceededError("no response"));
    return replies_;
  }

 private:
  void Ask(const std::string& address) {
    if (!asked_.insert(address).second) return;
    host_.network->Ask(address, [this, address](const absl::StatusOr<std::string>& bytes) {
      if (!bytes.ok()) {
        replies_.try_emplace(address, bytes.status());
      } else {
        replies_[address] = MemberTable::Decode(*bytes);
      }
    });
  }

  const Host& host_;
  Instant listen_until_;
  std::set<std::string> asked_;
  Replies replies_;
};

bool Expects(const absl::StatusOr<MemberTable>& table, const Options& options) {
  if (!table.ok()) return false;
  const auto self = table->members.find(NodeId(options.id));
  return self != table->members.end() && self->second == options.members.at(options.id);
}

absl::StatusOr<MemberTable> ClusterFrom(const Replies& replies, const Options& options) {
  const NodeId self(options.id);
  for (const auto& [address, table] : replies) {
    if (!table.ok() || !(table->started.contains(self) || table->removed.contains(self))) continue;
    return absl::FailedPreconditionError(fmt::format(
        "cannot start member {} without its data in {}: the member at {} reports that it {} add a "
        "member with a new ID, and start that with Options::join",
        options.id, options.directory, address,
        table->removed.contains(self) ? "was removed;" : "has run before; remove it,"));
  }
  for (const auto& [address, table] : replies) {
    if (Expects(table, options)) return table;
  }
  std::string failures;
  for (const auto& [address, table] : replies) {
    if (table.ok()) {
      return absl::FailedPreconditionError(fmt::format(
          "cannot start member {}: the cluster at {} has no such member with the address {}; check "
          "Options::members, or call AddMember first",
          options.id, address, options.members.at(options.id)));
    }
    failures += fmt::format("; {}: {}", address, MessageOf(table.status()));
  }
  if (!options.join) return MemberTable::Of(AddressesOf(options));
  return absl::UnavailableError(fmt::format("cannot join: no member has answered{}", failures));
}

absl::Status NotCreated(const Options& options) {
  return absl::FailedPreconditionError(fmt::format(
      "cannot start member {}: {} has no data; for a new cluster call Node::Create first; if the "
      "data is lost, remove this member, add one with a new ID, and start that with Options::join",
      options.id, options.directory));
}

}  // namespace

Addresses AddressesOf(const Options& options, const MemberTable& table) {
  Addresses addresses = table.members;
  for (const auto& [id, address] : options.members) addresses[NodeId(id)] = address;
  for (const NodeId id : table.removed) addresses.erase(id);
  return addresses;
}

Replies AskMembers(const Host& host, const Addresses& members) {
  const Duration timeout = std::max<Duration>(host.options->request_timeout, kSilenceMax);
  return Survey(host, members).Finish(timeout, [](const Replies&) { return true; });
}

absl::StatusOr<MemberTable> FindCluster(const Host& host, bool may_found) {
  const Options& options = *host.options;
  if (!may_found && !options.join) return NotCreated(options);
  Survey survey(host, AddressesOf(options));
  if (!options.join && !SEEDED_BUG(kFounderDoesNotListen)) {
    if (absl::Status status = survey.Listen(); !status.ok()) return status;
  }
  // A member that is asked right after AddMember may not have received it yet.
  const auto expects = [&](const auto& reply) { return Expects(reply.second, options); };
  const Replies replies = survey.Finish(options.request_timeout, [&](const Replies& so_far) {
    return !options.join || std::ranges::any_of(so_far, expects);
  });
  absl::StatusOr<MemberTable> table = ClusterFrom(replies, options);
  // A founder may have voted before any member recorded its start.
  if (table.ok() && table->founders.contains(NodeId(options.id)) && !may_found)
    return NotCreated(options);
  return table;
}

}  // namespace conclave::raft::library
