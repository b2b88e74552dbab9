// A test fixture that runs agents against a model of a cluster, on a clock that the test moves,
// and restores from their archive. Tests only.
#pragma once

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <fstream>
#include <random>

#include "base/text.h"
#include "kvstore/proto/lease.pb.h"
#include "server/backup/agent/recorder.h"
#include "server/backup/agent/restore_point.h"
#include "server/backup/agent/snapshotter.h"
#include "server/backup/agent/test_cluster.h"
#include "server/backup/agent/verify.h"
#include "server/backup/restore/snapshot_image.h"

namespace conclave::backup {

inline constexpr int64_t kMinuteMs = 60'000;

struct Restored {
  Records records;
  std::map<int64_t, int64_t> lease_ttls;
  int users = 0;
};

class AgentTest : public ::testing::Test {
 protected:
  // One process of `backup run`. Destroying it is a kill.
  struct Process {
    explicit Process(AgentTest& test)
        : source(test.cluster_),
          recorder(agent, source, test.store_),
          snapshotter(agent, source, test.store_, test.workspace_) {
      agent.options = test.options_;
      agent.now_ms = [&test] { return test.now_ms_; };
      agent.random = [&test] { return test.random_(); };
      agent.log = [&test](const std::string& line) { test.log_.push_back(line); };
    }

    Agent agent;
    ModelSource source;
    Recorder recorder;
    Snapshotter snapshotter;
  };

  AgentTest() { Restart(); }

  void Restart(size_t count = 1) {
    processes_.clear();
    while (processes_.size() < count) processes_.push_back(std::make_unique<Process>(*this));
  }
  AgentStatus status() { return processes_[0]->agent.status(); }

  void Pass(int64_t milliseconds) {
    for (const int64_t end_ms = now_ms_ + milliseconds; now_ms_ < end_ms; now_ms_ += 100) {
      for (const auto& process : processes_) {
        process->recorder.Step().IgnoreError();
        process->snapshotter.Step().IgnoreError();
      }
    }
  }

  // Commits a revision every second. Every seventh is larger than a segment.
  void Work(int revisions) {
    for (int i = 0; i < revisions; ++i) {
      std::map<std::string, std::string> changes;
      for (int j = cluster_.revision() % 7 == 0 ? 20 : 1; j > 0; --j) {
        changes[fmt::format("k{}", random_() % 30)] = std::string(random_() % 4 * 20, 'v');
      }
      cluster_.Write(changes);
      Pass(1'000);
    }
  }

  // Makes the archive full once it has `more` further objects.
  void LimitArchive(size_t more) {
    store_.admit = [this, limit = store_.objects.size() + more](const std::string&) {
      return store_.objects.size() < limit ? absl::OkStatus()
                                           : absl::ResourceExhaustedError("full");
    };
  }

  int64_t Parts() { return std::ranges::count(Timelines()[0].others, Kind::kPart, &Name::kind); }

  std::vector<Timeline> Timelines() { return *ListTimelines(store_); }

  std::vector<std::string> Problems() {
    return VerifyTimeline(store_, Timelines().back(), workspace_)->problems;
  }

  absl::StatusOr<Restored> Restore(const RestoreTarget& target) {
    const Timeline timeline = Timelines().back();
    const absl::StatusOr<RestorePoint> point = FindRestorePoint(store_, timeline, target);
    if (!point.ok()) return point.status();
    const auto replay = Replay::Open(store_, timeline, workspace_, point->snapshot);
    if (!replay.ok()) return replay.status();
    if (absl::Status s = (*replay)->Advance(point->revision, point->time_limit_ms); !s.ok())
      return s;
    const std::string path = folder_->PathOf("restored");
    std::ofstream file(path);
    const auto write = [&file](std::string_view bytes) {
      file << bytes << std::flush;
      return absl::OkStatus();
    };
    EXPECT_TRUE((*replay)->Write(1'000'000, write).ok());
    auto image = server::OpenSnapshotImage(folder_->fs(), path, server::DigestCheck::kRequired, "");
    if (!image.ok()) return image.status();
    Restored restored;
    const auto take_key = [&](std::string_view key, std::string_view value) {
      if (!value.empty()) restored.records.emplace(key, value);
      return absl::OkStatus();
    };
    const auto take_lease = [&](std::string_view, std::string_view value) {
      leasepb::Lease lease;
      lease.ParseFromString(std::string(value));
      restored.lease_ttls[lease.id()] = lease.ttl();
      return absl::OkStatus();
    };
    EXPECT_TRUE(image->reader.ReadBucket(kv::kKeyBucket, take_key).ok());
    EXPECT_TRUE(image->reader.ReadBucket(kv::kLeaseBucket, take_lease).ok());
    EXPECT_EQ(*ReadRevision(image->reader), 1'000'000);
    restored.users = ReadAuth(image->reader)->users_size();
    return restored;
  }

  std::string Refusal(const RestoreTarget& target) {
    return std::string(MessageOf(Restore(target).status()));
  }

  std::string WarningAt(int64_t time_ms) {
    return FindRestorePoint(store_, Timelines().back(), {.time_ms = time_ms})->warning;
  }

  void ExpectRestores(int64_t first, int64_t last) {
    for (int64_t revision = first; revision <= last; ++revision) {
      const absl::StatusOr<Restored> restored = Restore({.revision = revision});
      ASSERT_TRUE(restored.ok()) << restored.status();
      ASSERT_EQ(restored->records, cluster_.At(revision)) << revision;
    }
  }

  const std::unique_ptr<ScratchFolder> folder_ = *ScratchFolder::Create(::testing::TempDir());
  const Workspace workspace_{folder_->PathOf("."), [](auto...) { return absl::OkStatus(); }};
  AgentOptions options_{.interval_ms = 3'000,
                        .snapshot_every_ms = kMinuteMs / 2,
                        .keep_ms = 60 * kMinuteMs,
                        .segment_bytes = 1'000,
                        .part_bytes = 64 << 10};
  int64_t now_ms_ = 1'000'000'000'000;
  std::mt19937_64 random_{1};
  ModelCluster cluster_;
  MemoryStore store_;
  std::vector<std::string> log_;
  std::vector<std::unique_ptr<Process>> processes_;
};

}  // namespace conclave::backup
