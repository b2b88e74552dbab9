#include <fmt/format.h>
#include <unistd.h>

#include <array>
#include <nlohmann/json.hpp>

#include <CLI/CLI.hpp>
#include "client/ctl/command.h"
#include "client/ctl/run_tool.h"

namespace conclave::ctl {
namespace {

// Does what a store is needed for, which this tool has not.
constexpr char kProgram[] = "conclave-snapshot";

std::string FileOf(const Words& words, const char* command) {
  const std::vector<std::string> all = words.All();
  if (all.size() != 1) {
    throw Failure(kBadArguments, fmt::format("snapshot {} requires exactly one argument", command));
  }
  if (all[0] == "-" && isatty(STDIN_FILENO) == 1) {
    throw Failure(kBadArguments,
                  "cannot read a snapshot from a terminal; redirect standard input or name a file");
  }
  return all[0];
}

class SnapshotStatus : public Command {
 public:
  void AddFlags(Flags& flags) override {
    flags.Switch("--skip-hash-check", skip_hash_check_, "do not verify the file's checksum");
  }

  int Run(Tool& tool, const Words& words) override {
    std::vector<std::string> arguments = {"status", FileOf(words, "status")};
    if (skip_hash_check_) arguments.emplace_back("--skip-hash-check");
    Printer& printer = tool.printer();
    std::string output;
    if (const int status = RunSibling(kProgram, arguments, output); status != kDone) return status;
    const nlohmann::json file = nlohmann::json::parse(output);
    printer.Snapshot({.hash = file.at("hash"),
                      .revision = file.at("revision"),
                      .keys = file.at("totalKey"),
                      .size = file.at("totalSize"),
                      .version = file.at("version")});
    return kDone;
  }

 private:
  bool skip_hash_check_ = false;
};

class SnapshotRestore : public Command {
 public:
  void AddFlags(Flags& flags) override {
    for (Setting& setting : settings_) {
      setting.option = flags.Text(setting.name, setting.value, setting.help);
    }
    bump_ = flags.Number(
        "--bump-revision", bump_revision_,
        "add this to the revision, so that it exceeds every revision that clients have seen");
    flags.Switch("--mark-compacted", mark_compacted_,
                 "cancel watches that start before the restore; needs --bump-revision");
    flags.Switch("--skip-hash-check", skip_hash_check_,
                 "skip the checksum, for a db file copied from a data directory");
    flags.Number("--initial-memory-map-size", memory_map_size_, "has no effect");
  }

  int Run(Tool&, const Words& words) override {
    std::vector<std::string> arguments = {"restore", FileOf(words, "restore")};
    for (const Setting& setting : settings_) {
      if (setting.option->count() > 0) {
        arguments.push_back(fmt::format("{}={}", setting.name, setting.value));
      }
    }
    if (bump_->count() > 0) arguments.push_back(fmt::format("--bump-revision={}", bump_revision_));
    if (mark_compacted_) arguments.emplace_back("--mark-compacted");
    if (skip_hash_check_) arguments.emplace_back("--skip-hash-check");
    ExecuteSibling(kProgram, arguments);
  }

 private:
  // Handed on as it is, if it is given.
  struct Setting {
    const char* name;
    const char* help;
    std::string value = {};
    CLI::Option* option = nullptr;
  };
  std::array<Setting, 8> settings_ = {{
      {"--name", "name of the new member; default: default"},
      {"--data-dir", "data directory to create; default: <name>.etcd"},
      {"--wal-dir", "WAL directory, to keep the WAL on another disk"},
      {"--initial-cluster", "all members of the new cluster: name=URL,name=URL"},
      {"--initial-cluster-token", "distinguishes clusters that have the same URLs"},
      {"--initial-advertise-peer-urls",
       "this member's peer URLs, as in --initial-cluster; default: http://localhost:2380"},
      {"--revision-from-time",
       "keep fencing tokens rising: the output of `date +%s`, the same for all members"},
      {"--revision-clock", "slow: --revision-from-time gives revisions that Lua clients can use"},
  }};
  CLI::Option* bump_ = nullptr;
  std::int64_t bump_revision_ = 0;
  std::int64_t memory_map_size_ = 0;
  bool mark_compacted_ = false;
  bool skip_hash_check_ = false;
};

class SnapshotImportZookeeper : public Command {
 public:
  void AddFlags(Flags& flags) override {
    flags.Text("--output", output_, "snapshot file to create");
    flags.Text("--log-dir", log_directory_, "ZooKeeper's dataLogDir, if it has one");
    flags.Switch("--allow-data-loss", allow_data_loss_,
                 "import what is readable even if transactions are missing");
    flags.Number("--quota-backend-bytes", quota_bytes_,
                 "the new cluster's quota, to warn if the data exceeds it; default: 2 GiB");
  }

  int Run(Tool&, const Words& words) override {
    const std::vector<std::string> all = words.All();
    if (all.size() != 1 || output_.empty()) {
      throw Failure(kBadArguments, "snapshot import-zookeeper requires one directory and --output",
                    "conclavectl snapshot import-zookeeper /var/lib/zookeeper --output tree.db");
    }
    std::vector<std::string> arguments = {"import-zookeeper", all[0], "--output=" + output_};
    if (!log_directory_.empty()) arguments.push_back("--log-dir=" + log_directory_);
    if (allow_data_loss_) arguments.emplace_back("--allow-data-loss");
    if (quota_bytes_ != 0)
      arguments.push_back(fmt::format("--quota-backend-bytes={}", quota_bytes_));
    ExecuteSibling(kProgram, arguments);
  }

 private:
  std::string output_;
  std::string log_directory_;
  bool allow_data_loss_ = false;
  std::int64_t quota_bytes_ = 0;
};

class SnapshotExportZookeeper : public Command {
 public:
  void AddFlags(Flags& flags) override {
    flags.Text("--output", output_, "ZooKeeper's dataDir, in which version-2 is created");
  }

  int Run(Tool&, const Words& words) override {
    if (words.All().size() != 1 || output_.empty()) {
      throw Failure(kBadArguments, "snapshot export-zookeeper requires one file and --output",
                    "conclavectl snapshot export-zookeeper backup.db --output zookeeper-data");
    }
    ExecuteSibling(kProgram,
                   {"export-zookeeper", FileOf(words, "export-zookeeper"), "--output=" + output_});
  }

 private:
  std::string output_;
};

class SnapshotConvertZooCfg : public Command {
 public:
  void AddFlags(Flags& flags) override {
    flags.Text("--myid", myid_, "ID of the server to convert; default: the file myid in dataDir");
    flags.Text("--advertise-host", host_, "host of that server, if its line has 0.0.0.0");
  }

  int Run(Tool&, const Words& words) override {
    const std::vector<std::string> all = words.All();
    if (all.size() != 1) {
      throw Failure(kBadArguments, "snapshot convert-zoo-cfg requires one file",
                    "conclavectl snapshot convert-zoo-cfg /etc/zookeeper/conf/zoo.cfg");
    }
    ExecuteSibling(kProgram,
                   {"convert-zoo-cfg", all[0], "--myid=" + myid_, "--advertise-host=" + host_});
  }

 private:
  std::string myid_;
  std::string host_;
};

class SnapshotSalvage : public Command {
 public:
  void AddFlags(Flags& flags) override {
    flags.Text("--output", output_, "snapshot file to create");
    flags.Text("--wal-dir", wal_directory_, "the member's --wal-dir, if it has one");
  }

  int Run(Tool&, const Words& words) override {
    const std::vector<std::string> all = words.All();
    if (all.size() != 1 || output_.empty()) {
      throw Failure(kBadArguments, "snapshot salvage requires one data directory and --output",
                    "conclavectl snapshot salvage /var/lib/conclave/data --output salvaged.db");
    }
    ExecuteSibling(kProgram,
                   {"salvage", all[0], "--output=" + output_, "--wal-dir=" + wal_directory_});
  }

 private:
  std::string output_;
  std::string wal_directory_;
};

}  // namespace

std::vector<CommandEntry> SnapshotCommands() {
  return {
      {"snapshot status", "<filename>", "Verifies a snapshot file and prints its size and revision",
       Make<SnapshotStatus>},
      {"snapshot restore", "<filename>", "Creates a member's data directory from a snapshot",
       Make<SnapshotRestore>},
      {"snapshot salvage", "<data-dir>",
       "Saves the readable data of a corrupt member as a snapshot file", Make<SnapshotSalvage>},
      {"snapshot import-zookeeper", "<dataDir>",
       "Converts a stopped ZooKeeper server's data to a snapshot file",
       Make<SnapshotImportZookeeper>},
      {"snapshot export-zookeeper", "<filename>",
       "Converts a snapshot file to data that ZooKeeper starts from",
       Make<SnapshotExportZookeeper>},
      {"snapshot convert-zoo-cfg", "<zoo.cfg>",
       "Prints the server's settings for a ZooKeeper configuration", Make<SnapshotConvertZooCfg>}};
}

}  // namespace conclave::ctl
