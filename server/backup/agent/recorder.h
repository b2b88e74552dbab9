// Follows a cluster's changes and uploads them as segments of whole revisions. It holds about two
// segments in memory, and reads no more events while an upload fails. After an error of the
// cluster it resumes from the archive, exactly as a new agent does. One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "server/backup/agent/agent.h"
#include "server/backup/agent/archive.h"
#include "server/backup/agent/source.h"

namespace conclave::backup {

class Recorder {
 public:
  // The arguments must outlive the recorder.
  Recorder(Agent& agent, Source& source, ObjectStore& store)
      : agent_(agent), source_(source), store_(store) {}

  // Does the next piece of work, and waits up to 50 ms for events. After an error of the source or
  // the store, pause and call it again.
  absl::Status Step();
  // Archives the writes up to now, if the cluster delivers them within five seconds. Returns the
  // error of the last upload.
  absl::Status Finish();

 private:
  // The revision that is being received.
  struct OpenRevision {
    int64_t number = 0;  // 0: there is none
    uint64_t digest = 0;
    Segment content = {};  // its events that are in no part, and its parts
    size_t bytes = 0;
    std::vector<int64_t> leases = {};
  };

  absl::Status Connect();
  absl::Status Resume(const Timeline& timeline, const Checkpoint& checkpoint);
  absl::Status LoadDigests(const Timeline& timeline);
  void StartSession();
  void Disconnect();
  absl::Status Follow();
  absl::Status TakeMarkIfDue();
  absl::Status TakeMark();
  absl::Status ResolveLeases();
  absl::Status SkipGap(int64_t compacted);
  absl::Status TakeResponse(etcdserverpb::WatchResponse& response);
  absl::Status TakeEvent(mvccpb::Event& event);
  absl::Status CompleteRevision();
  absl::Status Diverge(int64_t revision);
  void CloseSegment();
  absl::Status Upload();

  Agent& agent_;
  Source& source_;
  ObjectStore& store_;

  bool connected_ = false;
  Timeline timeline_;       // without its lists
  std::string diverged_;    // a timeline that the cluster's history does not continue
  int64_t revision_ = 0;    // the last complete one
  uint64_t digest_ = 0;     // of its events; 0 if unknown
  bool comparing_ = false;  // the cluster has yet to show the same events up to `revision_`
  std::map<int64_t, uint64_t> archived_digests_;  // by revision, while comparing
  OpenRevision open_;

  Segment segment_;
  int64_t segment_first_ = 0;
  size_t segment_bytes_ = 0;
  std::string previous_;
  std::map<int64_t, UsedLease> leases_;
  std::deque<Mark> marks_;  // wait for the events up to their revisions
  uint64_t auth_version_ = 0;
  std::deque<std::pair<Name, std::string>> uploads_;
  bool upload_failed_ = false;

  int64_t marked_ms_ = 0;
  int64_t closed_ms_ = 0;
  int64_t progress_ms_ = 0;  // when the watch last delivered events, or had none to deliver
};

}  // namespace conclave::backup
