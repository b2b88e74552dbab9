#include "client/ctl/commands.h"

#include <fmt/format.h>

#include <cstdint>
#include <string>
#include <vector>

#include "client/core/outcome.h"
#include "client/ctl/key_requests.h"
#include "client/ctl/mirror/key_restorer.h"
#include "client/ctl/mirror/page_reader.h"

namespace conclave::ctl {
namespace {

class Undelete : public Command {
 public:
  void AddFlags(Flags& flags) override {
    keys_.AddFlags(flags, "restore");
    flags.Number("--rev", revision_, "copy the keys from this revision, before their deletion");
    flags.Text("--from", from_, "copy from the member at this endpoint, with the same credentials");
    flags.Switch("--overwrite", options_.overwrite, "also replace the values of existing keys");
    flags.Switch("--no-lease", options_.no_lease,
                 "restore leased keys without a lease, so that they never expire");
    flags.Switch("--dry-run", options_.dry_run, "print the changes without making them");
  }

  int Run(Tool& tool, const Words& all) override {
    const std::vector<std::string> words = all.All();
    CheckArguments(tool, words);
    wire::RangeRequest range;
    keys_.Fill(words, range);
    const Client source = from_.empty() ? tool.client() : tool.ClientOf(from_);
    const std::int64_t newest = Probe(tool, source, range.key(), revision_);
    if (!from_.empty()) Probe(tool, tool.client(), range.key(), 0);
    if (revision_ == 0) revision_ = newest;
    if (from_.empty()) options_.source_revision = revision_;

    NamespaceOf(source).AddTo(range);
    KeyRestorer restorer(tool.client(), source, options_);
    PageReader pages(source, from_.empty() ? "the cluster" : "the source");
    while (true) {
      const auto page = pages.Read(range.key(), range.range_end(), revision_);
      if (!page.ok()) FailToRead(tool, page.status());
      restorer.Restore(*page);
      if (!page->more()) break;
      range.set_key(page->kvs().rbegin()->key() + '\0');
    }
    return Finish(restorer.counts());
  }

 private:
  void CheckArguments(const Tool& tool, const std::vector<std::string>& words) const {
    if (words.empty() || words.size() > 2) {
      throw Failure(kBadArguments, "undelete takes a key and an optional range_end");
    }
    if (revision_ < 0 || (revision_ == 0 && from_.empty())) {
      throw Failure(kBadArguments,
                    "undelete needs --rev with a revision before the deletion, or --from");
    }
    if (tool.options().format != "simple" || tool.options().hex) {
      throw Failure(kBadFeature, "undelete supports only --write-out=simple, without --hex");
    }
  }

  // Returns the newest revision. Unlike the later reads, it fails if the cluster does not respond.
  std::int64_t Probe(const Tool& tool, const Client& client, const std::string& key,
                     std::int64_t revision) const {
    wire::RangeRequest request;
    request.set_key(key);
    request.set_revision(revision);
    request.set_count_only(true);
    const auto response = Tool::CallOn<wire::RangeResponse>(client, "KV/Range", request);
    if (!response.ok()) FailToRead(tool, response.status());
    return response->header().revision();
  }

  [[noreturn]] void FailToRead(const Tool& tool, const absl::Status& status) const {
    if (!absl::IsOutOfRange(status)) tool.Fail(status);
    const char* const remedy = core::Says(status, "compacted")
                                   ? "pass the last revision before the deletion, or start a "
                                     "member from a backup and pass it as --from"
                                   : "pass an earlier --rev";
    throw Failure(kError, fmt::format("cannot read revision {}: {}; {}", revision_,
                                      Tool::TextOf(status), remedy));
  }

  int Finish(const KeyRestorer::Counts& counts) const {
    if (counts.found == 0) {
      throw Failure(kError, fmt::format("nothing to restore: no such key existed at revision {}; "
                                        "pass a revision before the deletion",
                                        revision_));
    }
    Print(fmt::format("{} {} of {} keys from revision {} ({} unchanged, {} skipped)\n",
                      options_.dry_run ? "Would restore" : "Restored", counts.restored,
                      counts.found, revision_, counts.unchanged,
                      counts.found - counts.restored - counts.unchanged));
    if (counts.too_large > 0) {
      throw Failure(kError, fmt::format("cannot restore {} of the keys: the request is too large",
                                        counts.too_large));
    }
    if (counts.restored == 0) {
      throw Failure(kError, "nothing to restore: every key is unchanged or was skipped");
    }
    return kDone;
  }

  KeyChoice keys_;
  std::int64_t revision_ = 0;
  std::string from_;
  KeyRestorer::Options options_;
};

}  // namespace

std::unique_ptr<Command> MakeUndeleteCommand() { return std::make_unique<Undelete>(); }

}  // namespace conclave::ctl
