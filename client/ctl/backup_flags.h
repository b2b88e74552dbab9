// The flags of `conclavectl backup`. conclavectl needs them for its help and completion, and
// conclave-backup, which it starts with the same arguments, interprets them.
#pragma once

#include <array>
#include <chrono>
#include <string>
#include <string_view>
#include <vector>

#include <CLI/CLI.hpp>
#include "client/ctl/options.h"

namespace conclave::ctl {

struct BackupFlags {
  std::string to, interval = "10s", snapshot_every = "24h", keep = "7d", listen_metrics;
  std::string timeline, revision, time, output, bump_revision, revision_clock = "auto";
  // Only for --bootstrap-from, so the help omits them.
  std::string report;    // a file that takes the result and the warnings
  bool dry_run = false;  // the archive gets no record of the restore
  std::string temp_dir, s3_endpoint, s3_region, s3_credentials_file, s3_ca_file;
  std::chrono::nanoseconds retry_for = {};
  std::array<std::string, 6> member;  // the values of kMemberFlags

  // These mean the same as for the server. --data-dir is the first.
  static constexpr std::array<std::array<const char*, 2>, 6> kMemberFlags = {{
      {"--data-dir", "create this data directory"},
      {"--wal-dir", "WAL directory, to keep the WAL on another disk"},
      {"--name", "name of the new member; default: default"},
      {"--initial-cluster", "all members of the new cluster: name=URL,name=URL"},
      {"--initial-cluster-token", "distinguishes clusters that have the same URLs"},
      {"--initial-advertise-peer-urls",
       "this member's peer URLs, as in --initial-cluster; default: http://localhost:2380"},
  }};

  // Binds the flags of "run", "list", "verify" or "restore" to the fields.
  void Add(std::string_view command, Flags& flags) {
    if (command == "run") {
      flags.Text("--to", to, "the archive: a folder or s3://BUCKET/PREFIX");
      flags.Text("--interval", interval, "time between uploads")->type_name("DURATION");
      flags.Text("--snapshot-every", snapshot_every, "time between full snapshots")
          ->type_name("DURATION");
      flags.Text("--keep", keep, "how far back restores must reach")->type_name("DURATION");
      flags.Text("--listen-metrics", listen_metrics,
                 "serve /metrics, /livez and /readyz on HOST:PORT");
    } else {
      flags.Text("--timeline", timeline, "a timeline's name or number, or latest");
      if (command != "list") retry_for = std::chrono::minutes(10);
      flags.Duration("--retry-for", retry_for, "how long to retry a throttled or failed read");
    }
    if (command == "restore") {
      flags.Text("--revision", revision, "restore this revision; default: the newest")
          ->type_name("INT");
      flags.Text("--time", time, "restore to this time: \"2026-12-24 17:00\" (local) or RFC 3339");
      flags.Text("--output", output, "write a snapshot file instead of a data directory");
      flags
          .Text("--bump-revision", bump_revision,
                "add this to the revision; default: continue above all earlier revisions")
          ->type_name("INT");
      flags.Text("--revision-clock", revision_clock,
                 "auto, slow (for Lua clients) or microseconds");
      for (std::size_t i = 0; i < member.size(); ++i) {
        flags.Text(kMemberFlags[i][0], member[i], kMemberFlags[i][1]);
      }
    }
    if (command != "list") flags.Text("--temp-dir", temp_dir, "folder for temporary files");
    flags.Text("--s3-endpoint", s3_endpoint, "URL of a server other than Amazon S3");
    flags.Text("--s3-region", s3_region, "the bucket's region; default: AWS_REGION or us-east-1");
    flags.Text("--s3-credentials-file", s3_credentials_file,
               "a file like ~/.aws/credentials; default: the AWS_* variables");
    flags.Text("--s3-ca-file", s3_ca_file, "CA certificate that verifies the S3 server");
  }
};

struct CommandEntry;

// Returns the commands of the group. RunTool starts conclave-backup for them.
std::vector<CommandEntry> BackupCommands();

}  // namespace conclave::ctl
