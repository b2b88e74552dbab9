// Configurations: what services had of them, and what became of those that were published, held
// against what the store really held (configuration.md). Called by whoever holds a finished
// history; any lane. Deterministic.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "jepsen-style-tests/checker/kv_history.h"
#include "jepsen-style-tests/checker/verdict.h"

namespace conclave::checker {

// A service had this value.
struct ConfigObservation {
  uint64_t process = 0;      // the client, for explanations
  int64_t revision = 0;      // that it gave as the value's
  std::string value;         // JSON
  std::string layer;         // that it takes
  bool at_rest = false;      // when nothing had changed for long and nothing was broken
  bool has_refused = false;  // it said that it did not take what the store had
  // Several processes of it had died before: so it may refuse a good document, which might be why.
  bool processes_died = false;
  int64_t at_ns = 0;
};

// An acknowledged publish of a document.
struct ConfigPublication {
  uint64_t process = 0;  // the client, for explanations
  int64_t based_on = 0;  // revision of the last change that its author had seen; 0 if none
  std::string text;      // unique among all publications
  int64_t called_ns = 0;
  int64_t returned_ns = kNeverReturned;
  bool at_once = false;  // without a rollout, so it was in force when it was acknowledged
};

struct ConfigHistory {
  std::string name;
  std::vector<ConfigObservation> observations;
  std::vector<ConfigPublication> publications;
};

struct ConfigRulesOptions {
  uint64_t observations_min = 3;  // fewer: kInvalid
  uint64_t publications_min = 3;  // likewise
};

// Values are objects; a document is good if its "n" is not negative. Names of anomalies, in the
// order in which they are looked for:
//   config-torn         a value that document, layer or stage of its revision do not make
//   config-bad          a value that its schema forbids
//   config-stuck        at rest, the cluster has neither ended nor stopped a rollout that it got
//   config-unguarded    at rest, the cluster has left a rollout that stopped for lack of evidence
//   config-late         at rest, a service has neither the last good value nor a right to refuse it
//   config-lost-publish an acknowledged publish without a rollout never changed the document
//   config-lost-change  a publish went over a change that its author had not seen
//   config-untried      an unforced rollout put a text in force that no reader had applied
//   config-unaffected   likewise, but none of the readers that applied it got another value
//   config-unchecked    likewise, but no reader passed a check at the end of the last stage
Report CheckConfigs(const ConfigHistory& history, const EventLog& log,
                    const ConfigRulesOptions& options = {});

}  // namespace conclave::checker
