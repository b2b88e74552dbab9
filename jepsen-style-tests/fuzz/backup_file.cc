// A snapshot file that somebody wants to restore: etcd's, another program's, or a damaged one.
//
// An input is a database. What is taken of it must make a store that opens, reads and compacts.
#include <string>

#include "jepsen-style-tests/fuzz/restore_file.h"
#include "jepsen-style-tests/fuzz/target.h"
#include "kvstore/backup/bolt_writer.h"
#include "kvstore/backup/etcd_buckets.h"
#include "kvstore/proto/kv.pb.h"
#include "kvstore/proto/lease.pb.h"

namespace conclave::fuzz::backup_file {
namespace {

void Run(std::string_view input) { RestoreAndUse(input).IgnoreError(); }

std::string RevisionKeyOf(int64_t main, int64_t sub, bool is_delete = false) {
  std::string key;
  kv::AppendRevisionKey({.revision = {main, sub}, .is_delete = is_delete}, key);
  return key;
}

// Of a few changes, with a lease, and a compaction that has not come to its end.
// The last put has revision 7: with a delete there too, the file is damaged.
std::string Seed(int64_t deleted_at) {
  kv::BoltWriter writer(12);
  writer.BeginBucket(kv::kKeyBucket);
  mvccpb::KeyValue change;
  change.set_key("a");
  change.set_create_revision(2);
  for (int64_t revision = 4; revision < 8; ++revision) {
    change.set_mod_revision(revision);
    change.set_version(revision - 1);
    change.set_lease(revision % 2 * 7);
    writer.Add(RevisionKeyOf(revision, 0), change.SerializeAsString());
  }
  change.Clear();
  change.set_key("a");
  writer.Add(RevisionKeyOf(deleted_at, 0, true), change.SerializeAsString());
  writer.EndBucket();
  writer.BeginBucket(kv::kLeaseBucket);
  leasepb::Lease lease;
  lease.set_id(7);
  lease.set_ttl(60);
  writer.Add(std::string("\0\0\0\0\0\0\0\7", 8), lease.SerializeAsString());
  writer.EndBucket();
  writer.BeginBucket(kv::kMetaBucket);
  writer.Add(kv::kFinishedCompactionKey, RevisionKeyOf(4, 0));
  writer.Add(kv::kScheduledCompactionKey, RevisionKeyOf(6, 0));
  writer.EndBucket();
  std::string image;
  while (!writer.complete()) {
    writer.Complete(1 << 20);
    image += writer.Take();
  }
  return image;
}

const AddTarget added({.name = "backup_file",
                       .seeds =
                           [] {
                             return std::vector{Seed(8), Seed(7)};
                           },
                       .run = Run});

}  // namespace
}  // namespace conclave::fuzz::backup_file
