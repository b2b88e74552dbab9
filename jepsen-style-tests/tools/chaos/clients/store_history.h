// What a real store did to the keys of one workload. The checkers compare answers with this record,
// but it comes from watches of the store under test, so it is checked first. Pure; any thread.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "jepsen-style-tests/checker/kv_history.h"
#include "jepsen-style-tests/checker/verdict.h"
#include "jepsen-style-tests/checker/watch_rules.h"

namespace conclave::chaos {

// A put, delete or lease revocation that the store acknowledged, alone or in a transaction.
struct AckedWrite {
  enum class Kind { kPut, kDelete, kRevoke };

  Kind kind = Kind::kPut;
  std::string key = {};
  std::string range_end = {};   // kDelete
  std::string value = {};       // kPut
  int64_t lease = 0;            // kPut, kRevoke
  int64_t revision = 0;         // of the response
  int64_t revision_before = 0;  // the newest that was acknowledged before the call
  uint64_t process = 0;
  int64_t called_ns = 0;
  int64_t returned_ns = 0;
};

// Returns the writes that a successful call acknowledges, without process, times and
// `revision_before`. Returns none for a method that does not write.
std::vector<AckedWrite> AckedWritesOf(std::string_view path, const std::string& request,
                                      std::string_view response);

// The first error in the watch streams.
struct StreamError {
  std::string anomaly = {};  // empty if there was none
  std::string explanation = {};
  int64_t at_ns = 0;
};

struct StoreHistory {
  int64_t before = 1;  // the log starts after this revision
  checker::EventLog log = checker::EventLog();
  bool complete = false;  // the log reaches past all of `writes` and `final_revision`
  StreamError stream_error;
  std::vector<AckedWrite> writes;
  // The keys and their mod_revisions, as read after the load.
  int64_t final_revision = 0;
  std::map<std::string, int64_t> final_keys;
};

// Merges watch streams of the same keys into one log. Checks each stream against the others, and
// each event against the previous event of its key.
class EventMerger {
 public:
  explicit EventMerger(int64_t before) : before_(before), log_(before) {}

  // Adds the events of one response. `next` is the lowest revision that the stream may still
  // deliver: it starts as the watch's start revision, which must be above `before`.
  void Add(const checker::ReceivedWatchResponse& received, int64_t& next);

  const checker::EventLog& log() const { return log_; }
  // Moves the log and the stream error to `history`. Add must not be called afterwards.
  void MoveTo(StoreHistory& history);

 private:
  struct Version {
    int64_t mod_revision = 0;
    int64_t version = 0;
  };

  void AddRevision(const std::vector<const mvccpb::Event*>& delivered, int64_t at_ns,
                   int64_t& next);
  void FollowKey(const mvccpb::Event& event, int64_t at_ns);
  void Fail(std::string_view anomaly, std::string explanation, int64_t at_ns);

  const int64_t before_;
  checker::EventLog log_;
  std::map<std::string, Version> live_;  // as of the log's last revision
  StreamError error_;
};

// Checks the history against itself. Anomalies, in the order in which they are looked for:
//   watch-duplicate  a stream delivered an event twice
//   watch-disorder   a stream delivered an event after a later one
//   watch-gap        a stream skipped an event, or the final read differs from the events
//   stale-revision   a write was acknowledged with an older revision than an earlier write
//   lost-write       an acknowledged write had not taken effect at its revision
// The verdict is kUnknown if the log is incomplete and the streams had no error.
checker::Report CheckStore(const StoreHistory& history);

}  // namespace conclave::chaos
