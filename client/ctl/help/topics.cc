#include "client/ctl/help/topics.h"

#include <utility>

namespace conclave::ctl {
namespace {

constexpr std::pair<std::string_view, std::string_view> kCommandExamples[] = {
    {"get", "conclavectl get greeting"},
    {"get", "conclavectl get --prefix jobs/ --keys-only"},
    {"get", "conclavectl get greeting --rev 42 -w json"},
    {"put", "conclavectl put greeting hello"},
    {"put", "conclavectl put sessions/ada online --lease 694d77aa9e38260f"},
    {"put", "conclavectl put motd < motd.txt"},
    {"del", "conclavectl del greeting"},
    {"del", "conclavectl del --prefix jobs/"},
    {"undelete", "conclavectl undelete greeting --rev 41"},
    {"undelete", "conclavectl undelete --prefix jobs/ --rev 41 --dry-run"},
    {"undelete", "conclavectl undelete --prefix jobs/ --from 10.0.0.1:12379"},
    {"txn", "conclavectl txn --interactive"},
    {"txn", "conclavectl txn < transaction.txt"},
    {"watch", "conclavectl watch --prefix jobs/"},
    {"watch", "conclavectl watch greeting --rev 42"},
    {"watch", "conclavectl watch greeting -- ./reload"},
    {"lease grant", "conclavectl lease grant 60"},
    {"lease grant", "conclavectl lease grant 5m"},
    {"lease revoke", "conclavectl lease revoke 694d77aa9e38260f"},
    {"lease timetolive", "conclavectl lease timetolive 694d77aa9e38260f --keys"},
    {"lease list", "conclavectl lease list"},
    {"lease keep-alive", "conclavectl lease keep-alive 694d77aa9e38260f"},
    {"elect", "conclavectl elect scheduler host1"},
    {"elect", "conclavectl elect --listen scheduler"},
    {"elect", "conclavectl elect --status scheduler"},
    {"elect", "conclavectl elect --step-down scheduler"},
    {"elect", "conclavectl elect --step-down --force scheduler"},
    {"elect run", "conclavectl elect run --signal-main-only scheduler -- ./scheduler"},
    {"elect run", "conclavectl elect run --fast-failover --health-check ./check api -- ./api"},
    {"candidate", "conclavectl candidate --ttl 5 scheduler"},
    {"group join", "conclavectl group join services/web web1 10.0.0.1:8080"},
    {"group join", "conclavectl group join services/web 10.0.0.1:8080 --health-check ./check"},
    {"lock", "conclavectl lock backups"},
    {"lock", "conclavectl lock --ttl 1m30s backups ./backup"},
    {"lock run", "conclavectl lock run backups -- rsync -a /data /backup"},
    {"lock run", "conclavectl lock run --try --hold-at-least 5m nightly -- ./report"},
    {"config get", "conclavectl config get checkout"},
    {"config get", "conclavectl config get checkout /per_second --layers eu"},
    {"config set", "conclavectl config set checkout /per_second 30 -m 'more for the sale'"},
    {"config edit", "conclavectl config edit checkout"},
    {"config validate", "conclavectl config validate checkout.json"},
    {"config validate", "conclavectl config validate checkout.json --schema checkout.schema.json"},
    {"config apply", "conclavectl config apply settings/ --dry-run"},
    {"config apply", "conclavectl config apply settings/ -m 'release 42'"},
    {"config apply", "conclavectl config apply settings/ --stages 10,50 --bake 10m"},
    {"config apply", "conclavectl config apply settings/ --overwrite -m 'the incident is over'"},
    {"config list", "conclavectl config list"},
    {"config delete", "conclavectl config delete checkout@eu -m 'same limit everywhere'"},
    {"config grant",
     "conclavectl config grant checkout --reader checkout-service --writer deployers"},
    {"config publish", "conclavectl config publish checkout.json -m 'first version'"},
    {"config publish", "conclavectl config publish checkout.json --stages 10,50 --bake 10m"},
    {"config diff", "conclavectl config diff checkout 1 2"},
    {"config diff", "conclavectl config diff checkout checkout.json"},
    {"config history", "conclavectl config history checkout --limit 5"},
    {"config rollback", "conclavectl config rollback checkout -m 'too many errors'"},
    {"config rollback", "conclavectl config rollback checkout 3"},
    {"config status", "conclavectl config status checkout"},
    {"config watch", "conclavectl config watch checkout"},
    {"config watch", "conclavectl config watch checkout -- ./apply-settings"},
    {"config render",
     "conclavectl config render site --to site.conf --template site.mustache --once"},
    {"config render",
     "conclavectl config render site --to site.json --reload 'systemctl reload site'"},
    {"config render",
     "conclavectl config render --group services/web --file web.mustache:web.conf --dry-run"},
    {"config reader", "conclavectl config reader --layers eu checkout"},
    {"config schema", "conclavectl config schema checkout"},
    {"config schema", "conclavectl config schema checkout checkout.schema.json"},
    {"config resume", "conclavectl config resume checkout"},
    {"config conduct", "conclavectl config conduct"},
    {"flag eval", "conclavectl flag eval new-checkout --targeting-key ada country=de"},
    {"flag eval", "conclavectl flag eval --file flags.json"},
    {"status", "conclavectl status"},
    {"status", "conclavectl status -w json"},
    {"doctor", "conclavectl doctor"},
    {"doctor", "conclavectl doctor --backup s3://bucket/prod -w json"},
    {"usage", "conclavectl usage"},
    {"usage", "conclavectl usage --prefix /registry/ --depth 2"},
    {"top", "conclavectl top"},
    {"top", "conclavectl top --interval 5s --count 3 -w json"},
    {"cluster status", "conclavectl cluster status"},
    {"cluster resize", "conclavectl cluster resize 5 --wait"},
    {"cluster resize", "conclavectl cluster resize 3 --remove db4,db5"},
    {"cluster raise-revision", "conclavectl cluster raise-revision 10000000"},
    {"member list", "conclavectl member list -w table"},
    {"member add", "conclavectl member add m4 --peer-urls http://10.0.0.4:2380 --learner"},
    {"member remove", "conclavectl member remove m2"},
    {"member remove", "conclavectl member remove 8e9e05c52164694d"},
    {"member update", "conclavectl member update m2 --peer-urls http://10.0.0.7:2380"},
    {"member promote", "conclavectl member promote m4"},
    {"endpoint health", "conclavectl endpoint health --cluster"},
    {"endpoint status", "conclavectl endpoint status --cluster -w table"},
    {"endpoint hashkv", "conclavectl endpoint hashkv --cluster --rev 42"},
    {"move-leader", "conclavectl move-leader m2 --endpoints db1:2379,db2:2379,db3:2379"},
    {"alarm list", "conclavectl alarm list"},
    {"alarm disarm", "conclavectl alarm disarm"},
    {"compaction", "conclavectl compaction 42"},
    {"defrag", "conclavectl defrag --cluster"},
    {"snapshot save", "conclavectl snapshot save backup.db --endpoints db1:2379"},
    {"snapshot save", "conclavectl snapshot save backup.db.gz --endpoints db1:2379"},
    {"snapshot status", "conclavectl snapshot status backup.db -w table"},
    {"snapshot restore", "conclavectl snapshot restore backup.db --data-dir restored.etcd"},
    {"snapshot salvage",
     "conclavectl snapshot salvage /var/lib/conclave/data --output salvaged.db"},
    {"snapshot import-zookeeper",
     "conclavectl snapshot import-zookeeper /var/lib/zookeeper --output tree.db"},
    {"snapshot export-zookeeper",
     "conclavectl snapshot export-zookeeper backup.db --output zookeeper-data"},
    {"snapshot convert-zoo-cfg",
     "conclavectl snapshot convert-zoo-cfg /etc/zookeeper/conf/zoo.cfg"},
    {"backup run", "conclavectl backup run --to s3://bucket/prod --keep 30d"},
    {"backup list", "conclavectl backup list s3://bucket/prod"},
    {"backup verify", "conclavectl backup verify /var/backups/conclave"},
    {"backup restore", "conclavectl backup restore s3://bucket/prod --data-dir restored.etcd"},
    {"backup restore",
     "conclavectl backup restore backups --time \"2026-12-24 17:00\" --output a.db"},
    {"downgrade validate", "conclavectl downgrade validate 3.5"},
    {"downgrade enable", "conclavectl downgrade enable 3.5"},
    {"downgrade cancel", "conclavectl downgrade cancel"},
    {"auth status", "conclavectl auth status"},
    {"auth enable", "conclavectl auth enable"},
    {"auth disable", "conclavectl auth disable --user root"},
    {"auth reset-root", "conclavectl auth reset-root --data-dir /var/lib/conclave/data"},
    {"cert init", "conclavectl cert init --dir certs"},
    {"cert init", "conclavectl cert init --dir certs --host conclave.example.com"},
    {"cert client", "conclavectl cert client ada --dir certs"},
    {"cert revoke", "conclavectl cert revoke ada --dir certs"},
    {"cert revoke", "conclavectl cert revoke root --keep-current --dir certs"},
    {"cert rotate", "conclavectl cert rotate --dir certs"},
    {"cert rotate", "conclavectl cert rotate --dir certs --clients-updated"},
    {"user add", "conclavectl user add ada"},
    {"user add", "conclavectl user add backup-job --no-password"},
    {"user delete", "conclavectl user delete ada"},
    {"user get", "conclavectl user get ada --detail"},
    {"user list", "conclavectl user list"},
    {"user passwd", "conclavectl user passwd ada"},
    {"user grant-role", "conclavectl user grant-role ada developers"},
    {"user revoke-role", "conclavectl user revoke-role ada developers"},
    {"role add", "conclavectl role add developers"},
    {"role delete", "conclavectl role delete developers"},
    {"role get", "conclavectl role get developers"},
    {"role list", "conclavectl role list"},
    {"role grant-permission",
     "conclavectl role grant-permission developers readwrite --prefix app/"},
    {"role revoke-permission", "conclavectl role revoke-permission developers --prefix app/"},
    {"make-mirror", "conclavectl make-mirror backup:2379 --prefix jobs/"},
    {"migrate", "conclavectl migrate --from etcd1:2379,etcd2:2379 --endpoints db1:2379,db2:2379"},
    {"check perf", "conclavectl check perf --load medium --duration 30s"},
    {"check datascale", "conclavectl check datascale --load small"},
    {"context list", "conclavectl context list"},
    {"context show", "conclavectl context show production"},
    {"context use", "conclavectl context use production"},
    {"completion", "conclavectl completion bash > conclavectl.bash"},
    {"options", "conclavectl options"},
    {"version", "conclavectl version"},
};

constexpr std::pair<std::string_view, std::string_view> kCommandDetails[] = {
    {"undelete", R"(
  Prints restore, overwrite or skip for each key that differs. With --from, --rev defaults to that
  member's newest revision. The keys get new revisions, in transactions of up to 128 keys or 1 MiB.
  A key gets its old lease, and is skipped if that has ended. A ZooKeeper tree is skipped. So are
  the keys of locks, elections and semaphores, even with --no-lease: their owners may have released
  them. This covers keys that end in / and their lease's ID in hex, --hold-at-least, the RWMutex and
  double barrier of etcd's Go recipes, and the elections of npm's etcd3. Barriers, queue items and
  locks that are one key with a name of your choice are restored, so check with --dry-run.
  The exit status is 1 if no key was restored, or would be with --dry-run, or if a value is too
  large for a transaction, which --overwrite avoids. The command also stops with status 1 before
  it would cause a compaction of --rev, normally at 90% of the quota. Other clients can still cause
  one, so save a snapshot. You can repeat a command that stopped or was interrupted.
)"},
    {"txn", R"(
  The input has three sections, each followed by an empty line: comparisons, success operations
  and failure operations. A comparison is value, version, create, mod or lease of a key, then
  =, !=, < or > between spaces. The operations are get, put and del with their flags:
    printf '%s\n' 'mod("a") > "0"' '' 'put a "next one"' 'get a' '' 'put a 1' '' | conclavectl txn
)"},
    {"make-mirror", R"(
  Copies the keys, and then every change, in order and in whole revisions. Prints the number of
  changes every 30 s. Leases are not mirrored, but `migrate` copies them.
  Either cluster may be down for any time. If the source compacts changes that were not copied,
  the mirror copies all keys again and removes its copies of deleted keys. Other keys stay.
  --rev skips the initial copy, so such a mirror misses those deletions for an earlier run's keys.
  If either cluster has a ZooKeeper tree, keys that begin with zk. or zk/ are left out. To copy
  the data of znodes as ordinary keys, use --prefix zk/app/ --dest-prefix app/.
)"},
    {"status", R"(
  Lists the members and the findings of `doctor`, and tests the quorum with a linearizable read.
  It needs no quorum and no permissions. With etcd or an earlier release, it checks only endpoints,
  quorum, members, alarms, lag and quotas. A member is unreachable if it does not answer this
  machine within --command-timeout (2s), at --endpoints or at its advertised client URL.
  docs/reference/conclavectl.md lists the health states and their exit statuses.
  --require-restored exits with status 1 if the cluster has a quorum and a revision below a billion.
  --bootstrap-from and --recover continue at or above that. `cluster raise-revision` can reach it.
)"},
    {"top", R"(
  DELAY is the latency of the status request, SYNC the mean duration of a WAL fsync, and LAG the
  number of log entries not yet applied. Rates need /metrics on the client port. Press q to exit.
)"},
    {"cluster status", R"(
  Prints one member's view, also without a quorum, and exits with status 0 if that member answers.
    voter             counts for the quorum
    joining           was added as a voter, and gets its vote when it has caught up
    replica, learner  receives the data, but does not vote
    spare             has no data, and waits for a vacancy
    waiting           has no data, and waits for the reason shown
    blocked           cannot take part, even as a spare, until you correct the reason shown
  Nodes with the last three roles have no ID, and stay listed for 10 s after they stop.
)"},
    {"cluster resize", R"(
  Commits the size, and then removes surplus voters one by one: by default those that are down, and
  then the last names (db10 before db9). It needs a quorum, and with authentication the root role.
  If it is interrupted, the new size stays, so repeat the command.
  --require-healthy waits until every remaining voter is up and has a leader, the running voters
  are connected to each other, and no vacant seat leaves fewer than three voters.
)"},
    {"completion", R"(
  The Debian package and `cmake --install` set this up. Otherwise add a line to the shell's profile:
    bash, zsh   source <(conclavectl completion bash), or zsh after compinit
    fish        conclavectl completion fish | source
    PowerShell  conclavectl completion powershell | Out-String | Invoke-Expression
  Keys and names are completed from the store, with at most 200 keys and a timeout of 1.2 s.
)"},
};

}  // namespace

std::vector<HelpSection> HelpSections() {
  return {{"Keys",
           {{"get"},
            {"put"},
            {"del"},
            {"undelete"},
            {"txn"},
            {"watch"},
            {"lease", "Manages leases, which delete their keys when they expire"}}},
          {"Locks and elections",
           {{"lock"},
            {"lock run"},
            {"elect"},
            {"elect run"},
            {"candidate"},
            {"group", "Registers a service as a member of a group"}}},
          {"Configuration",
           {{"config", "Publishes, reads and rolls back the settings of services"},
            {"flag", "Evaluates feature flags"}}},
          {"Cluster",
           {{"status"},
            {"doctor"},
            {"top"},
            {"usage"},
            {"cluster", "Shows and changes the cluster's size, and raises its revision"},
            {"member", "Lists, adds and removes members"},
            {"endpoint", "Checks individual endpoints"},
            {"move-leader"},
            {"alarm", "Lists and clears alarms"}}},
          {"Maintenance",
           {{"backup", "Backs up continuously, and restores to a point in time"},
            {"snapshot", "Saves, verifies and restores snapshot files"},
            {"compaction"},
            {"defrag"},
            {"migrate"},
            {"make-mirror"},
            {"check", "Measures performance and memory use"},
            {"downgrade", "Manages a downgrade of etcd to an older version"}}},
          {"Access control",
           {{"auth", "Enables and disables authentication"},
            {"cert", "Manages the certificates of a cluster and its clients"},
            {"user", "Manages users"},
            {"role", "Manages roles and their permissions"}}},
          {"Settings",
           {{"context", "Switches between saved cluster connections"},
            {"completion"},
            {"options"},
            {"version"}}}};
}

std::vector<std::string_view> ExamplesOf(std::string_view command) {
  std::vector<std::string_view> examples;
  for (const auto& [name, example] : kCommandExamples) {
    if (name == command) examples.push_back(example);
  }
  return examples;
}

std::string_view DetailsOf(std::string_view command) {
  for (const auto& [name, details] : kCommandDetails) {
    if (name == command) return details;
  }
  return "";
}

}  // namespace conclave::ctl
