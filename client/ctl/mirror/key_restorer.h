// Writes older keys back into a cluster for `undelete`, and prints a line for each key that
// differs. One thread, which it blocks.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/ctl/mirror/batched_writer.h"
#include "client/ctl/mirror/page_reader.h"
#include "client/proto/rpc.pb.h"
#include "conclave/client.h"

namespace conclave::ctl {

class KeyRestorer : private BatchedWriter {
 public:
  struct Options {
    bool overwrite = false;
    bool no_lease = false;
    bool dry_run = false;
    std::int64_t source_revision = 0;  // in the cluster's own history; 0 for another source
  };
  struct Counts {
    std::int64_t found = 0;
    std::int64_t restored = 0;
    std::int64_t unchanged = 0;  // exist with the older value
    std::int64_t too_large = 0;
  };

  KeyRestorer(const Client& cluster, Client source, Options options);

  // Restores a page of the source, whose keys include the namespace. Throws Failure.
  void Restore(const wire::RangeResponse& page);

  const Counts& counts() const { return counts_; }

 private:
  // Fills `existing_` for the keys of the page.
  void ReadExisting(const wire::RangeResponse& page);
  bool IsTreeKey(const std::string& key);
  bool LeaseExists(std::int64_t lease);
  void Commit(const std::vector<Write>& writes) override;
  // Returns false if a key exists that must not be overwritten. Nothing is written then.
  absl::StatusOr<bool> Send(const std::vector<Write>& writes) const;
  void PrintKey(std::string_view action, std::string_view key, std::string_view reason = "") const;
  // Returns the key as the user knows it: quoted, and without the namespace.
  std::string NameOf(std::string_view key) const;

  const Client cluster_;
  const Client source_;
  const Options options_;
  PageReader current_;
  Counts counts_;
  std::optional<bool> has_tree_;
  // These two cover one page.
  std::map<std::string, bool> existing_;  // true: with the older value
  std::map<std::int64_t, bool> leases_;   // true: it exists
};

}  // namespace conclave::ctl
