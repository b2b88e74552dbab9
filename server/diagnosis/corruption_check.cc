#include "server/diagnosis/corruption_check.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>

#include "kvstore/mvcc/key_check.h"
#include "server/diagnosis/checks.h"

namespace conclave::server::diagnosis {

health::Check CorruptionCheck(const ClusterFacts& facts) {
  Check check = Passed("files", "No member has reported corrupt data in its store.");
  const bool has_source = std::ranges::any_of(facts.members, [](const MemberFacts& member) {
    return member.votes && member.vitals && member.vitals->files().corruptions().empty();
  });
  std::string remedy =
      has_source ? "The member repairs itself from a healthy member. Check its disk."
                 : "No healthy voter is reachable. Start any member that is down. Otherwise stop "
                   "this member and run `conclavectl snapshot salvage DATA_DIR --output FILE`, "
                   "which lists the lost keys. Then overwrite or delete those keys and compact, or "
                   "restore that file or a backup.";
  if (!has_source && facts.tree) {
    remedy +=
        " If a lost key begins with zk/ or zk., restore a backup, because etcd clients cannot "
        "write it, and the ZooKeeper tree is inconsistent without it.";
  }
  const std::string keys_remedy =
      has_source
          ? "The member is quarantined until it has the store of a healthy leader. If this "
            "repeats, the leader has the same fault: upgrade it, or run `conclavectl move-leader`."
          : "The member is quarantined, and no healthy voter is reachable. Start any member "
            "that is down. Otherwise stop this member, run `conclavectl snapshot salvage "
            "DATA_DIR --output FILE`, and restore that file.";
  for (const MemberFacts& member : facts.members) {
    if (!member.vitals) continue;
    const conclavepb::MemberVitals::Files& files = member.vitals->files();
    for (const std::string& corruption : files.corruptions()) {
      AddFinding(check, health::kDanger, member.name,
                 fmt::format("{} has corrupt data: {}.", member.name, corruption),
                 corruption.starts_with(kv::kKeysCorruptionPrefix) ? keys_remedy : remedy);
    }
    if (files.repaired() == 0) continue;
    AddFinding(
        check, health::kNotice, member.name,
        fmt::format("{} has repaired corrupt data {} since it started, last in {}.", member.name,
                    Counted(static_cast<int64_t>(files.repaired()), "time"), files.last_repair()),
        files.last_repair().starts_with(kv::kKeysCorruptionPrefix)
            ? "Release 0.4.0 and earlier could undo a delete. Take a new backup. A restart of the "
              "member clears this warning."
            : "Check the machine's disk and memory. A restart of the member clears this warning, "
              "unless its log still uses a corrupt WAL segment.");
  }
  return health::NotCheckedOn(std::move(check), MembersWithoutVitals(facts));
}

}  // namespace conclave::server::diagnosis
