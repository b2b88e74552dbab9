#include "jepsen-style-tests/checker/permission_rules.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>
#include <optional>
#include <string_view>
#include <utility>
#include <variant>

#include "jepsen-style-tests/checker/key_versions.h"
#include "jepsen-style-tests/checker/permission_state.h"
#include "jepsen-style-tests/checker/report_draft.h"
#include "jepsen-style-tests/checker/request_replay.h"

namespace conclave::checker {
namespace {

using Kind = PermissionChange::Kind;

// What the table of errors says, without its prefix.
constexpr std::string_view kDenied = "permission denied";
constexpr std::string_view kOld = "revision of auth store is old";

std::string_view NameOf(Kind kind) {
  static constexpr std::array<std::string_view, 11> kNames = {
      "enable",      "disable",  "add-user",    "delete-user", "change-password", "grant-role",
      "revoke-role", "add-role", "delete-role", "grant",       "revoke"};
  return kNames[static_cast<size_t>(kind)];
}

bool Says(const std::string& error, std::string_view words) {
  return error.find(words) != std::string::npos;
}

// ---- What a request needs, and what it tells. ----

void Add(const etcdserverpb::RangeRequest& request, UserOperation& operation) {
  operation.keys.push_back({.key = request.key(), .range_end = request.range_end(), .reads = true});
}
void Add(const etcdserverpb::PutRequest& request, UserOperation& operation) {
  operation.keys.push_back({.key = request.key(), .reads = request.prev_kv(), .writes = true});
  if (request.lease() != 0) operation.leases.push_back(request.lease());
  operation.put.push_back(request.value());
}
void Add(const etcdserverpb::DeleteRangeRequest& request, UserOperation& operation) {
  operation.keys.push_back({.key = request.key(),
                            .range_end = request.range_end(),
                            .reads = request.prev_kv(),
                            .writes = true});
}
void Add(const etcdserverpb::CompactionRequest&, UserOperation& operation) {
  operation.root = true;
}
void Add(const etcdserverpb::TxnRequest& request, UserOperation& operation) {
  for (const etcdserverpb::Compare& compare : request.compare()) {
    operation.keys.push_back(
        {.key = compare.key(), .range_end = compare.range_end(), .reads = true});
  }
  for (const auto* branch : {&request.success(), &request.failure()}) {
    for (const etcdserverpb::RequestOp& op : *branch) {
      if (op.has_request_range()) Add(op.request_range(), operation);
      if (op.has_request_put()) Add(op.request_put(), operation);
      if (op.has_request_delete_range()) Add(op.request_delete_range(), operation);
      if (op.has_request_txn()) Add(op.request_txn(), operation);
    }
  }
}

template <typename Pairs>
void SeePairs(const Pairs& pairs, std::vector<std::string>& seen) {
  for (const mvccpb::KeyValue& pair : pairs) seen.push_back(pair.value());
}
void See(const std::monostate&, std::vector<std::string>&) {}
void See(const etcdserverpb::CompactionResponse&, std::vector<std::string>&) {}
void See(const etcdserverpb::RangeResponse& response, std::vector<std::string>& seen) {
  SeePairs(response.kvs(), seen);
}
void See(const etcdserverpb::PutResponse& response, std::vector<std::string>& seen) {
  if (response.has_prev_kv()) seen.push_back(response.prev_kv().value());
}
void See(const etcdserverpb::DeleteRangeResponse& response, std::vector<std::string>& seen) {
  SeePairs(response.prev_kvs(), seen);
}
void See(const etcdserverpb::TxnResponse& response, std::vector<std::string>& seen) {
  for (const etcdserverpb::ResponseOp& op : response.responses()) {
    if (op.has_response_range()) See(op.response_range(), seen);
    if (op.has_response_put()) See(op.response_put(), seen);
    if (op.has_response_delete_range()) See(op.response_delete_range(), seen);
    if (op.has_response_txn()) See(op.response_txn(), seen);
  }
}

// ---- The rules. ----

class PermissionRules {
 public:
  PermissionRules(const PermissionHistory& history, const EventLog& log,
                  const PermissionRulesOptions& options)
      : history_(history), log_(log), options_(options), versions_(log) {
    FindMoments();
  }

  Report Check() && {
    CheckCalls();
    CheckAuthors();
    for (const SignInCall& sign_in : history_.sign_ins) CheckSignIn(sign_in);
    CheckEffects();
    for (const UserOperation& operation : history_.operations) CheckOperation(operation);
    for (const UserOperation& operation : history_.operations) CheckWatch(operation);
    if (allowed_ < options_.allowed_min || refused_ < options_.refused_min ||
        history_.changes.size() < options_.changes_min) {
      report_.Invalidate(fmt::format("only {} operations allowed, {} refused, {} changes", allowed_,
                                     refused_, history_.changes.size()));
    }
    return std::move(report_).Finish(allowed_ + refused_);
  }

 private:
  // From one change, of keys or of permissions, to the next.
  struct Moment {
    int64_t revision = 1;
    size_t changes = 0;   // how many of permissions had been made
    int64_t from_ns = 0;  // when it first was anywhere
  };
  struct Window {
    size_t first = 0;
    size_t last = 0;
  };

  void FindMoments() {
    states_.emplace_back();
    moments_.push_back({.from_ns = INT64_MIN});
    for (int64_t revision = 1; revision <= log_.last_revision(); ++revision) {
      if (revision > 1) {
        moments_.push_back({revision, states_.size() - 1, log_.applied_ns(revision)});
      }
      first_of_revision_.push_back(moments_.size() - 1);
      while (states_.size() <= history_.changes.size() &&
             history_.changes[states_.size() - 1].revision <= revision) {
        const MadeChange& made = history_.changes[states_.size() - 1];
        PermissionState next = states_.back();
        next.Apply(made.change, made.applied_ns);
        states_.push_back(std::move(next));
        moments_.push_back({revision, states_.size() - 1, made.applied_ns});
      }
    }
    first_of_revision_.push_back(moments_.size());
    // A revision may be heard of late, but not later than what came after it.
    for (size_t i = moments_.size() - 1; i > 0; --i) {
      moments_[i - 1].from_ns = std::min(moments_[i - 1].from_ns, moments_[i].from_ns);
    }
  }

  // The last that began before `ns`, or at it.
  size_t MomentAt(int64_t ns) const {
    const auto after =
        std::upper_bound(moments_.begin(), moments_.end(), ns,
                         [](int64_t at, const Moment& moment) { return at < moment.from_ns; });
    return static_cast<size_t>(after - moments_.begin()) - 1;
  }
  // What somebody may have known who asked everybody.
  Window Between(int64_t called_ns, int64_t returned_ns) const {
    return {.first = MomentAt(called_ns - 1), .last = MomentAt(returned_ns)};
  }
  // When it may have been judged; nothing if no moment fits, which other checkers explain.
  std::optional<Window> WindowOf(const UserOperation& operation, int64_t revision,
                                 bool wrote) const {
    if (revision < (wrote ? 2 : 0) || revision > log_.last_revision()) return std::nullopt;
    const auto place = static_cast<size_t>(revision);
    if (wrote) {
      const size_t before = first_of_revision_[place - 1] - 1;
      return Window{before, before};
    }
    Window window = Between(operation.called_ns, operation.returned_ns);
    if (operation.may_lag) window.first = 0;
    if (revision > 0) {
      window.first = std::max(window.first, first_of_revision_[place - 1]);
      window.last = std::min(window.last, first_of_revision_[place] - 1);
    }
    if (window.first > window.last) return std::nullopt;
    return window;
  }

  Certainty Allowed(const UserOperation& operation, size_t at) const {
    const Moment& moment = moments_[at];
    const PermissionState& state = states_[moment.changes];
    if (!state.enabled()) return Certainty::kYes;
    const std::string& user = operation.by.user;
    Certainty known = user.empty() ? Certainty::kNo : state.Knows(operation.by);
    // A member that lags accepts the token of a deleted user. The store then gives it no rights,
    // which are enough to revoke a lease without keys.
    const bool only_leases = operation.keys.empty() && !operation.leases.empty();
    if (known == Certainty::kNo && only_leases && !user.empty() && !state.HasUser(user)) {
      known = Certainty::kMaybe;
    }
    if (known == Certainty::kNo || state.IsRoot(user)) return known;
    if (operation.root) return Certainty::kNo;
    const bool by_keys =
        std::all_of(operation.keys.begin(), operation.keys.end(),
                    [&](const KeyAccess& access) { return state.Allows(user, access); });
    if (!by_keys) return Certainty::kNo;
    for (const int64_t lease : operation.leases) {
      for (const std::string& key : versions_.KeysOf(lease, moment.revision)) {
        if (!state.Allows(user, {.key = key, .writes = true})) return Certainty::kNo;
      }
    }
    return known;
  }
  template <typename Condition>
  static bool All(const Window& window, const Condition& condition) {
    for (size_t at = window.first; at <= window.last; ++at) {
      if (!condition(at)) return false;
    }
    return true;
  }

  std::string ToText(const UserOperation& operation, const Window& window) const {
    std::string text = fmt::format(
        "process {} as \"{}\": {}\n{} {}", operation.process, operation.by.user, operation.text,
        ToString(operation.outcome, operation.called_ns, operation.returned_ns), operation.error);
    if (operation.by.to_ns != kNeverReturned) {
      text += fmt::format("\nit had signed in from {} ns to {} ns", operation.by.from_ns,
                          operation.by.to_ns);
    }
    const Moment& first = moments_[window.first];
    text += fmt::format("\nat revision {} it might do {}", first.revision,
                        states_[first.changes].RightsOf(operation.by.user));
    for (size_t i = first.changes; i < moments_[window.last].changes; ++i) {
      const MadeChange& made = history_.changes[i];
      text += fmt::format("\nat revision {}, {} ns: {}", made.revision, made.applied_ns,
                          ToString(made.change));
    }
    return text;
  }

  // ---- Changes. ----

  void CheckCalls() {
    struct Counts {
      uint64_t made = 0;
      uint64_t possible = 0;
    };
    std::map<std::string, Counts> counts;
    for (const MadeChange& made : history_.changes) ++counts[ToString(made.change)].made;
    for (const ChangeCall& call : history_.calls) {
      if (call.outcome != Outcome::kFail) ++counts[ToString(call.change)].possible;
    }
    for (const auto& [text, count] : counts) {
      if (count.made <= count.possible) continue;
      report_.Fail("permission-change-refused",
                   fmt::format("{} was made {} times, but only {} calls can have done it", text,
                               count.made, count.possible));
    }
    for (const ChangeCall& call : history_.calls) {
      if (call.outcome != Outcome::kOk || WasMade(call)) continue;
      report_.Fail("permission-change-lost",
                   fmt::format("{}: {}", ToString(call.change),
                               ToString(call.outcome, call.called_ns, call.returned_ns)));
    }
  }

  bool WasMade(const ChangeCall& call) const {
    const std::string text = ToString(call.change);
    return std::any_of(
        history_.changes.begin(), history_.changes.end(), [&](const MadeChange& made) {
          return made.applied_ns >= call.called_ns && made.applied_ns <= call.returned_ns &&
                 ToString(made.change) == text;
        });
  }

  void CheckAuthors() {
    for (size_t i = 0; i < history_.changes.size() && i + 1 < states_.size(); ++i) {
      const MadeChange& made = history_.changes[i];
      if (!states_[i].enabled() || states_[i].IsRoot(made.by)) continue;
      report_.Fail("permission-change-exceeded",
                   fmt::format("\"{}\" did at revision {}: {}\nbut might do {}", made.by,
                               made.revision, ToString(made.change), states_[i].RightsOf(made.by)));
    }
  }

  void CheckSignIn(const SignInCall& sign_in) {
    const Identity& identity = sign_in.identity;
    const Window window = Between(identity.from_ns, identity.to_ns);
    const bool wrong = All(window, [&](size_t at) {
      return !states_[moments_[at].changes].HasPassword(identity.user, sign_in.password);
    });
    if (!wrong) return;
    report_.Fail("permission-sign-in",
                 fmt::format("\"{}\" signed in with \"{}\" from {} ns to {} ns", identity.user,
                             sign_in.password, identity.from_ns, identity.to_ns));
  }

  // ---- Operations. ----

  void CheckEffects() {
    std::map<std::string, const UserOperation*> refused;
    for (const UserOperation& operation : history_.operations) {
      for (const std::string& value : operation.put) {
        if (operation.outcome == Outcome::kFail) refused[value] = &operation;
        if (operation.outcome == Outcome::kInfo) open_.emplace(value, 0);
      }
    }
    for (int64_t revision = log_.first_revision(); revision <= log_.last_revision(); ++revision) {
      for (const KvEvent& event : log_.At(revision)) {
        if (event.is_delete) continue;
        if (const auto open = open_.find(event.value); open != open_.end()) open->second = revision;
        if (const auto found = refused.find(event.value); found != refused.end()) {
          FailEffect(*found->second, "yet there is " + ToString(event));
        }
      }
    }
    for (const UserOperation& operation : history_.operations) {
      for (const std::string& value : operation.seen) {
        const auto found = refused.find(value);
        if (found == refused.end()) continue;
        FailEffect(*found->second,
                   fmt::format("yet process {} saw it by {}", operation.process, operation.text));
      }
    }
  }
  void FailEffect(const UserOperation& operation, const std::string& effect) {
    report_.Fail(
        "permission-effect",
        ToText(operation, Between(operation.called_ns, operation.returned_ns)) + "\n" + effect);
  }

  void CheckOperation(const UserOperation& operation) {
    switch (operation.outcome) {
      case Outcome::kOk:
        return CheckDone(operation, operation.revision, operation.wrote);
      case Outcome::kFail:
        return CheckRefused(operation);
      case Outcome::kInfo:
        for (const std::string& value : operation.put) {
          if (open_[value] != 0) return CheckDone(operation, open_[value], /*wrote=*/true);
        }
    }
  }

  void CheckDone(const UserOperation& operation, int64_t revision, bool wrote) {
    const std::optional<Window> window = WindowOf(operation, revision, wrote);
    if (!window) return;
    const bool is_judged = All(*window, [&](size_t at) {
      const PermissionState& state = states_[moments_[at].changes];
      return state.enabled() && !state.IsRoot(operation.by.user);
    });
    if (is_judged) ++allowed_;
    const bool exceeded =
        All(*window, [&](size_t at) { return Allowed(operation, at) == Certainty::kNo; });
    if (exceeded) report_.Fail("permission-exceeded", ToText(operation, *window));
  }

  void CheckRefused(const UserOperation& operation) {
    const Window window = Between(operation.called_ns, operation.returned_ns);
    if (Says(operation.error, kDenied)) {
      ++refused_;
      const bool wrong =
          All(window, [&](size_t at) { return Allowed(operation, at) == Certainty::kYes; });
      if (wrong) report_.Fail("permission-refused", ToText(operation, window));
    }
    if (Says(operation.error, kOld) && !HasChanged(operation)) {
      report_.Fail("permission-old", ToText(operation, window));
    }
  }

  // Returns the moments from the creation of the delivery's revision to its receipt.
  std::optional<Window> WindowOf(const WatchDelivery& delivery) const {
    if (delivery.revision < 1 || delivery.revision > log_.last_revision()) return std::nullopt;
    const size_t first = first_of_revision_[static_cast<size_t>(delivery.revision) - 1];
    return Window{first, std::max(first, MomentAt(delivery.received_ns))};
  }

  void CheckWatch(const UserOperation& watch) {
    const auto always = [&](const Window& window, Certainty allowed) {
      return All(window, [&](size_t at) { return Allowed(watch, at) == allowed; });
    };
    for (const WatchDelivery& event : watch.events) {
      const std::optional<Window> window = WindowOf(event);
      if (!window || !always(*window, Certainty::kNo)) continue;
      report_.Fail("permission-watch-leak", fmt::format("{}\nit received revision {}",
                                                        ToText(watch, *window), event.revision));
      return;
    }
    const std::optional<Window> window = watch.denial ? WindowOf(*watch.denial) : std::nullopt;
    if (window && always(*window, Certainty::kYes)) {
      report_.Fail("permission-watch-canceled", ToText(watch, *window));
    }
  }

  // The user is another since it signed in, or has another password. Of a certificate a member that
  // lags behind may find so after any time.
  bool HasChanged(const UserOperation& operation) const {
    return std::any_of(
        history_.changes.begin(), history_.changes.end(), [&](const MadeChange& made) {
          const Kind kind = made.change.kind;
          const bool ends =
              kind == Kind::kAddUser || kind == Kind::kDeleteUser || kind == Kind::kChangePassword;
          return ends && made.change.user == operation.by.user &&
                 (made.applied_ns >= operation.by.from_ns ||
                  operation.by.from_ns == kNeverReturned) &&
                 made.applied_ns <= operation.returned_ns;
        });
  }

  const PermissionHistory& history_;
  const EventLog& log_;
  const PermissionRulesOptions& options_;
  const KeyVersions versions_;
  std::vector<PermissionState> states_;    // after so many changes
  std::vector<Moment> moments_;            // in their order
  std::vector<size_t> first_of_revision_;  // of moments_, from revision 1 on, and the end
  // Values of puts of whom nobody knows whether they were done, with the revision if they were.
  std::map<std::string, int64_t> open_;
  uint64_t allowed_ = 0;
  uint64_t refused_ = 0;
  ReportDraft report_{"permission-rules", "operations"};
};

}  // namespace

std::string ToString(const KeyAccess& access) {
  std::string text =
      fmt::format("{}{} {}", access.reads ? "r" : "", access.writes ? "w" : "", access.key);
  if (access.range_end.empty()) return text;
  return text + ".." + (access.range_end == std::string(1, '\0') ? "" : access.range_end);
}

std::string ToString(const PermissionChange& change) {
  return fmt::format("{} user=\"{}\" role=\"{}\" password=\"{}\" keys=\"{}\"", NameOf(change.kind),
                     change.user, change.role, change.password, ToString(change.keys));
}

UserOperation OperationOf(const KvOperation& operation) {
  UserOperation made{.process = operation.process,
                     .text = ToString(operation),
                     .by = {},
                     .called_ns = operation.called_ns,
                     .returned_ns = operation.returned_ns,
                     .outcome = operation.outcome,
                     .error = operation.error,
                     .revision = operation.header_revision(),
                     .wrote = MadeRevision(operation.response),
                     .may_lag = operation.serializable()};
  if (operation.outcome == Outcome::kInfo) made.returned_ns = kNeverReturned;
  std::visit([&](const auto& request) { Add(request, made); }, operation.request);
  std::visit([&](const auto& response) { See(response, made.seen); }, operation.response);
  return made;
}

Report CheckPermissions(const PermissionHistory& history, const EventLog& log,
                        const PermissionRulesOptions& options) {
  return PermissionRules(history, log, options).Check();
}

}  // namespace conclave::checker
