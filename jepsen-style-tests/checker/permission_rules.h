// Users and permissions: what each user was let do, held against what it was allowed at that moment
// (etcd-v3-security.md sections 3 to 7). What was allowed follows from the changes in the order in
// which they were made, by rules of its own. Called by whoever holds a finished history; any lane.
// Deterministic.
//
// Changes have a place among the revisions of the keys, so a write was allowed or not at exactly
// its own place. Of everything else only the time is known, and often a revision: it is right if
// some moment of that time explains it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "jepsen-style-tests/checker/kv_history.h"
#include "jepsen-style-tests/checker/verdict.h"

namespace conclave::checker {

// Keys with the conventions of the wire, and what is done with them.
struct KeyAccess {
  std::string key;
  std::string range_end = {};
  bool reads = false;
  bool writes = false;
};

std::string ToString(const KeyAccess& access);  // "rw [a, b)"

struct PermissionChange {
  enum class Kind {
    kEnable,  // users are asked for from now on
    kDisable,
    kAddUser,
    kDeleteUser,
    kChangePassword,
    kGrantRole,
    kRevokeRole,
    kAddRole,
    kDeleteRole,
    kGrant,   // keys to a role; what it had of the same range is replaced
    kRevoke,  // the same range
  };

  Kind kind = Kind::kEnable;
  std::string user = {};
  std::string role = {};
  std::string password = {};
  KeyAccess keys = {};  // kRevoke: neither reads nor writes
};

std::string ToString(const PermissionChange& change);  // names all that it says

// A change that was made.
struct MadeChange {
  PermissionChange change;
  std::string by = {};     // the user; empty: nobody was asked for
  int64_t revision = 1;    // of the keys at that time
  int64_t applied_ns = 0;  // when it first took effect anywhere
};

// Somebody asked for a change.
struct ChangeCall {
  PermissionChange change;
  int64_t called_ns = 0;
  int64_t returned_ns = kNeverReturned;
  Outcome outcome = Outcome::kOk;
};

// Who an operation was done as.
struct Identity {
  std::string user = {};  // empty: it named nobody
  // When the user signed in, from its call to its answer or, if that is known, the very moment: a
  // later change of its password, or another user of that name, ends this. By default it has no
  // need to, for it has a certificate.
  int64_t from_ns = kNeverReturned;
  int64_t to_ns = kNeverReturned;
};

struct SignInCall {
  std::string password;
  Identity identity;  // that it got
};

// A response that a watch received.
struct WatchDelivery {
  int64_t revision = 0;
  int64_t received_ns = 0;
};

struct UserOperation {
  uint64_t process = 0;  // the client, for explanations
  std::string text;      // likewise
  Identity by;
  int64_t called_ns = 0;
  int64_t returned_ns = kNeverReturned;
  Outcome outcome = Outcome::kOk;
  std::string error = {};  // kFail: the text of the status

  // What it needs.
  bool root = false;
  std::vector<KeyAccess> keys = {};
  std::vector<int64_t> leases = {};  // all keys that hang on them are to be written

  int64_t revision = 0;  // kOk: as of which it was done; 0: not known
  bool wrote = false;    // kOk: and made that revision
  // A member may have judged it by what it knew, and may have lagged behind for any time.
  bool may_lag = false;
  std::vector<std::string> put = {};   // values that nobody else puts
  std::vector<std::string> seen = {};  // values that it was told of

  // Only for watches.
  std::vector<WatchDelivery> events = {};
  // The cancellation for "permission denied", with the revision at which the watch was created.
  std::optional<WatchDelivery> denial = {};
};

// All but the identity.
UserOperation OperationOf(const KvOperation& operation);

struct PermissionHistory {
  std::vector<MadeChange> changes;   // in their order
  std::vector<ChangeCall> calls;     // all that there were
  std::vector<SignInCall> sign_ins;  // that were answered with a token
  std::vector<UserOperation> operations;
};

struct PermissionRulesOptions {
  // Fewer of these, while users were asked for: kInvalid.
  uint64_t allowed_min = 5;  // operations of users without the role root that succeeded
  uint64_t refused_min = 3;  // that were refused for want of permission
  uint64_t changes_min = 5;
};

// Names of anomalies, in the order in which they are looked for:
//   permission-change-refused   a change was made that was refused, or that nobody had asked for
//   permission-change-lost      an acknowledged change was not made while it was asked for
//   permission-change-exceeded  a change was made by a user without the role root
//   permission-sign-in          a token for a password that was not the user's
//   permission-effect           a value was stored, or seen, whose put was refused
//   permission-exceeded         an operation was carried out that was not allowed
//   permission-refused          "permission denied" although it was allowed all the time
//   permission-old              "revision of auth store is old" to a user that had not changed
//   permission-watch-leak       a watch got an event that its user could not read at any moment
//                               between the event and its delivery
//   permission-watch-canceled   a watch was canceled although it was allowed all the time
Report CheckPermissions(const PermissionHistory& history, const EventLog& log,
                        const PermissionRulesOptions& options = {});

}  // namespace conclave::checker
