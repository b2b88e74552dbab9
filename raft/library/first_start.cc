#include "raft/library/first_start.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/text.h"
#include "raft/transport/tcp/guest_call.h"

namespace conclave::raft::library {

namespace {

using Replies = std::map<std::string, absl::StatusOr<MemberTable>>;  // by address

bool Expects(const absl::StatusOr<MemberTable>& table, const Options& options) {
  if (!table.ok()) return false;
  const auto self = table->members.find(NodeId(options.id));
  return self != table->members.end() && self->second == options.members.at(options.id);
}

// Waits for every member, because only one of them may know that this member has started before.
Replies AskMembers(const Options& options, server::EventLoop* loop, Executor* names) {
  Replies replies;
  std::vector<std::unique_ptr<server::GuestCall>> calls;
  for (const auto& member : options.members) {
    if (member.first == options.id) continue;
    calls.push_back(std::make_unique<server::GuestCall>(
        loop, names,
        server::GuestOptions{.id = kNoNode,
                             .urls = {UrlOf(member.second)},
                             .seed = member.first,
                             .ask_again = Milliseconds(100)},
        [&replies, address = member.second](const absl::StatusOr<std::string>& bytes) {
          if (!bytes.ok()) {
            replies.try_emplace(address, bytes.status());
          } else {
            replies[address] = MemberTable::Decode(*bytes);
          }
        }));
  }
  // A member that is asked right after AddMember may not have applied it yet.
  const auto may_proceed = [&] {
    const auto expects = [&](const auto& reply) { return Expects(reply.second, options); };
    return replies.size() == calls.size() &&
           (!options.join || std::ranges::any_of(replies, expects));
  };
  loop->RunTurn(Duration::zero());  // updates Now
  const Instant deadline = loop->Now() + options.request_timeout;
  while (!may_proceed() && loop->Now() < deadline) loop->RunTurn(Milliseconds(20));
  return replies;
}

}  // namespace

Addresses AddressesOf(const Options& options) {
  Addresses addresses;
  for (const auto& [id, address] : options.members) addresses[NodeId(id)] = address;
  return addresses;
}

absl::StatusOr<Addresses> FindFounders(const Options& options, server::EventLoop* loop,
                                       Executor* names) {
  const NodeId self(options.id);
  const Replies replies = AskMembers(options, loop, names);
  for (const auto& [address, table] : replies) {
    if (!table.ok() || !(table->started.contains(self) || table->removed.contains(self))) continue;
    return absl::FailedPreconditionError(fmt::format(
        "cannot start member {} without its data in {}: the member at {} reports that it {} add a "
        "member with a new ID, and start that with Options::join",
        options.id, options.directory, address,
        table->removed.contains(self) ? "was removed;" : "has run before; remove it,"));
  }
  for (const auto& [address, table] : replies) {
    if (Expects(table, options)) return table->founders;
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
  if (!options.join) return AddressesOf(options);
  return absl::UnavailableError(fmt::format("cannot join: no member has answered{}", failures));
}

}  // namespace conclave::raft::library
