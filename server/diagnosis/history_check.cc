// The check for data that belongs to another history than the cluster's.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>

#include "base/text.h"
#include "server/diagnosis/checks.h"

namespace conclave::server::diagnosis {

namespace {

void AddContradiction(Check& check, const ClusterFacts& facts, uint64_t id) {
  const auto member = std::ranges::find(facts.members, id, &MemberFacts::id);
  const std::string name = member != facts.members.end() ? member->name : "Member " + HexId(id);
  AddFinding(
      check, health::kDanger, name,
      fmt::format("{} has committed other entries than {}, because the disks of a majority "
                  "were rolled back. A member that the leader contradicts stops serving, and "
                  "keeps acknowledged writes that the cluster has lost.",
                  name, facts.own_name),
      "To return to those writes, restore the stopped member's data directory with "
      "--bootstrap-from. To continue without them, move that directory away and restart the "
      "node (docs/operations/backup.md, \"Rolled-back disks\").");
}

}  // namespace

std::set<uint64_t> ContradictedMembers(const ClusterFacts& facts) {
  std::set<uint64_t> ids;
  for (const MemberFacts& member : facts.members) {
    if (!member.vitals) continue;
    ids.insert(member.vitals->contradicted_members().begin(),
               member.vitals->contradicted_members().end());
  }
  return ids;
}

Check HistoryCheck(const ClusterFacts& facts) {
  const auto own = std::ranges::find(facts.members, facts.own_id, &MemberFacts::id);
  const uint64_t id = own != facts.members.end() && own->vitals ? own->vitals->history_id() : 0;
  Check check = Passed(
      "history", id != 0 ? fmt::format("The cluster has the history ID {}.", HexId(id))
                         : "The cluster gets a history ID when all members run 0.5.0 or later.");
  std::set<std::string> occupied;
  for (const MemberFacts& member : facts.members) {
    const auto rejects = [&member](const MemberFacts& other) {
      return other.vitals && std::ranges::count(other.vitals->foreign_peers(), member.id) != 0;
    };
    if (std::ranges::any_of(facts.members, rejects)) {
      AddFinding(
          check, health::kDanger, member.name,
          fmt::format("{} has the data of another history than {}, so they do not replicate. "
                      "Members that had lost their data have probably formed an empty cluster.",
                      member.name, facts.own_name),
          "Stop all members, compare their data directories, and recover from the right one "
          "with --bootstrap-from (docs/operations/backup.md).");
    }
    if (!member.vitals) continue;
    occupied.insert(member.vitals->successor_urls().begin(), member.vitals->successor_urls().end());
    if (member.vitals->kept_copies().empty()) continue;
    AddFinding(
        check, health::kNotice, member.name,
        fmt::format("{} keeps the data of an earlier cluster, or from before a rollback, in {}.",
                    member.name, fmt::join(member.vitals->kept_copies(), ", ")),
        "It may have writes that this cluster lacks. If you do not need them, delete each "
        "folder with `rm -r` on that machine. The member needs no restart.");
  }
  for (const std::string& url : occupied) {
    AddFinding(check, health::kDanger, "",
               fmt::format("Another cluster runs at {}, which is an address of this one. Clients "
                           "that use that machine get other data, and can hold the same lock.",
                           url),
               "If it is a rehearsal, stop it and move its data away. If it has replaced this "
               "cluster, stop these members. If the machine has another use now, remove it from "
               "this cluster and from --join.");
  }
  for (const uint64_t member : ContradictedMembers(facts)) AddContradiction(check, facts, member);
  return NotCheckedOn(check, MembersWithoutVitals(facts));
}

}  // namespace conclave::server::diagnosis
