// Users and permissions that change all the time: an administrator grants and withdraws keys and
// roles, changes passwords, deletes users and adds them again, and now and then lets everybody do
// everything for a while. Meanwhile people who have signed in read, write and watch what they may
// and what they may not. Everybody else in the run is an operator, by certificate (Caller).
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/text.h"
#include "jepsen-style-tests/checker/permission_rules.h"
#include "jepsen-style-tests/workload/all_workloads.h"
#include "jepsen-style-tests/workload/permission_requests.h"
#include "jepsen-style-tests/workload/person.h"
#include "jepsen-style-tests/workload/requests.h"
#include "jepsen-style-tests/workload/shared_request_ids.h"
#include "jepsen-style-tests/workload/watch_stream.h"
#include "kvstore/errors.h"

namespace conclave::sim {

namespace {

using checker::Identity;
using checker::KeyAccess;
using checker::Outcome;
using checker::PermissionChange;
using checker::UserOperation;
using Kind = PermissionChange::Kind;
using AuthAnswer = Answer<etcdserverpb::AuthenticateResponse>;

constexpr std::string_view kPrefix = "permissions/";
constexpr uint64_t kKeys = 6;
constexpr std::array<const char*, 3> kUsers = {"ann", "ben", "cid"};
constexpr std::array<const char*, 3> kRoles = {"one", "two", "three"};
constexpr char kRoot[] = "root";

constexpr Duration kBetweenChangesMax = Milliseconds(1500);
constexpr Duration kOpenToAllMax = Seconds(3);
constexpr Duration kWatchMax = Seconds(1);
constexpr int64_t kLeaseTtlMaxS = 15;
constexpr size_t kPasswordsTried = 3;  // the last ones: a change may not have been made, or not yet

// What the rules ask for, and what the load goes on for: not all of it is judged.
constexpr uint64_t kAllowedMin = 3;
constexpr uint64_t kRefusedMin = 3;
constexpr uint64_t kChangesMin = 12;
constexpr uint64_t kMargin = 15;

std::string Key(uint64_t number) {
  return fmt::format("{}{}", kPrefix, static_cast<char>('a' + number));
}

template <size_t size>
std::string AnyOf(const std::array<const char*, size>& names, Random& random) {
  return names[random.Below(size)];
}

// One key, some, all, or all that follow.
KeyAccess DrawKeys(Random& random) {
  const uint64_t first = random.Below(kKeys);
  switch (random.Below(6)) {
    case 0:
      return {.key = std::string(kPrefix), .range_end = PrefixEnd(kPrefix)};
    case 1:
      return {.key = Key(first), .range_end = std::string(1, '\0')};
    case 2:
    case 3:
      return {.key = Key(first), .range_end = Key(random.Between(first + 1, kKeys))};
    default:
      return {.key = Key(first)};
  }
}

KeyAccess DrawGrant(Random& random) {
  KeyAccess granted = DrawKeys(random);
  granted.reads = !random.OneIn(3);
  granted.writes = !granted.reads || random.OneIn(2);
  return granted;
}

// What everybody begins with, but for the people.
std::vector<PermissionChange> FirstChanges(Random& random) {
  std::vector<PermissionChange> changes = {
      {.kind = Kind::kAddUser, .user = kRoot, .password = kRoot},
      UserChange(Kind::kGrantRole, kRoot, kRoot),
      {.kind = Kind::kAddUser, .user = kSecondRoot, .password = kSecondRoot},
      UserChange(Kind::kGrantRole, kSecondRoot, kRoot)};
  for (const char* role : kRoles) {
    changes.push_back(RoleChange(Kind::kAddRole, role));
    changes.push_back(RoleChange(Kind::kGrant, role, DrawGrant(random)));
  }
  // So that somebody may do something.
  changes.back().keys = {
      .key = std::string(kPrefix), .range_end = PrefixEnd(kPrefix), .reads = true, .writes = true};
  return changes;
}

// Something that only an administrator may do.
PermissionChange DrawPresumption(Session& session) {
  return RoleChange(
      Kind::kGrant, AnyOf(kRoles, session.random()),
      {.key = fmt::format("{}{}", kPrefix, session.UniqueValue()), .reads = true, .writes = true});
}

etcdserverpb::TxnRequest DrawTxn(Session& session) {
  Random& random = session.random();
  etcdserverpb::TxnRequest txn;
  *txn.add_compare() = IfModRevision(Key(random.Below(kKeys)), 0);
  if (random.OneIn(2)) *txn.add_success() = OpPut(Key(random.Below(kKeys)), session.UniqueValue());
  if (random.OneIn(2)) *txn.add_success() = OpRange(RangeOf(Key(random.Below(kKeys))));
  // Judged as well, whichever is carried out.
  etcdserverpb::TxnRequest other;
  *other.add_success() = OpPut(Key(random.Below(kKeys)), session.UniqueValue());
  if (random.OneIn(2)) *txn.add_failure()->mutable_request_txn() = other;
  if (random.OneIn(3)) *txn.add_failure() = OpRange(RangeOfPrefix(kPrefix));
  return txn;
}

class Permissions : public SimulatedWorkload {
 public:
  Permissions(World* world, History* history, Random drawn)
      : SimulatedWorkload("permissions", world, history, drawn) {}

  void Start() override;
  bool Enough() const override {
    if (has_no_hope_) return true;
    return allowed_ >= kMargin * kAllowedMin && refused_ >= kMargin * kRefusedMin &&
           world().permission_changes().size() >= kChangesMin;
  }
  std::vector<checker::Report> Check() override;

 private:
  // ---- The administrator. ----
  Co<void> Administer(Session& session);
  Co<void> SetUp(Session& session);
  // What is done one after the other, with a pause between.
  struct Plan {
    std::vector<PermissionChange> changes;
    Duration pause{};
  };
  Plan DrawPlan(Session& session);
  // Until it is made, or was already.
  Co<void> Ensure(Session& session, PermissionChange change);
  Co<AuthAnswer> Change(Session& session, PermissionChange change);
  bool HasNoHope();
  Co<void> ChangePassword(Session& session, std::string user);
  PermissionChange NewPassword(Session& session, Kind kind, std::string user);

  // ---- People. ----
  Co<void> Use(Person& person);
  Co<void> SignIn(Person& person);
  Co<AuthAnswer> SignInBy(Person& person, std::string user, std::string password);
  // Begins a watch.
  void WatchKeys(Person& person, const KeyAccess& keys);
  Co<void> Operate(Person& person);
  Co<void> Read(Person& person);
  Co<void> Write(Person& person);
  Co<void> Remove(Person& person);
  Co<void> Transact(Person& person);
  Co<void> UseLease(Person& person);
  Co<void> Watch(Person& person);
  Co<void> Presume(Person& person);

  template <typename Response>
  void Record(Person& person, const Answer<Response>& answer) {
    done_.emplace_back(answer.operation, person.identity);
    if (answer.ok() && asked_for_ && !person.identity.user.empty()) ++allowed_;
    Learn(person, answer.status);
  }
  // Of what is no request for keys.
  template <typename Response>
  UserOperation& RecordOther(Person& person, std::string text, const Answer<Response>& answer);
  void Learn(Person& person, const absl::Status& status);

  std::deque<Person> people_;
  Person latecomer_;                                           // signs in while passwords change
  std::map<std::string, std::vector<std::string>> passwords_;  // that users have, or had
  std::vector<std::pair<std::string, KeyAccess>> granted_;     // to roles
  std::vector<int64_t> leases_;
  checker::PermissionHistory history_;
  std::vector<std::pair<uint64_t, Identity>> done_;  // by whom, of KvOperations
  std::deque<UserOperation> watches_;
  SharedRequestIds shared_ids_{&world()};
  bool has_no_hope_ = false;
  bool asked_for_ = false;  // as far as the administrator knows
  uint64_t allowed_ = 0;
  uint64_t refused_ = 0;
};

void Permissions::Start() {
  latecomer_.session = &NewSession(PatientSession());
  Spawn(Administer(NewSession(PatientSession())));
  Spawn(shared_ids_.Run(NewSession(), [this] { return loading(); }));
  for (size_t i = 0; i < clients(); ++i) {
    // Not everybody is too impatient to sign in where that takes long.
    people_.push_back({.session = i == 0 ? &NewSession(PatientSession()) : &NewSession()});
    Spawn(Use(people_.back()));
  }
}

// ---- The administrator. ----

Co<AuthAnswer> Permissions::Change(Session& session, PermissionChange change) {
  AuthRequest request = AuthRequestOf(change);
  Co<AuthAnswer> call = session.Auth(std::move(request.method), std::move(request.message));
  AuthAnswer answer = co_await call;
  checker::ChangeCall& recorded = history_.calls.emplace_back();
  recorded.change = std::move(change);
  recorded.called_ns = answer.called_ns;
  recorded.outcome = answer.outcome;
  if (answer.outcome != Outcome::kInfo) recorded.returned_ns = answer.returned_ns;
  co_return answer;
}

// Nobody may have users before every member has said that it knows them (peer-protocol.md): if
// one is down for good by then, there never will be any.
bool Permissions::HasNoHope() {
  const raft::Configuration& members = world().configuration();
  const auto is_gone = [this](raft::NodeId id) {
    const Member* const member = world().FindMember(id);
    return member == nullptr || member->gone();
  };
  return world().permission_changes().empty() && (std::ranges::any_of(members.voters, is_gone) ||
                                                  std::ranges::any_of(members.learners, is_gone));
}

Co<void> Permissions::Ensure(Session& session, PermissionChange change) {
  if (change.kind == Kind::kDisable) asked_for_ = false;
  while (loading()) {
    Co<AuthAnswer> attempt = Change(session, change);
    const AuthAnswer answer = co_await attempt;
    has_no_hope_ = HasNoHope();
    // Else it was made already, or cannot be; but a learner just makes no changes.
    const bool is_settled = absl::IsFailedPrecondition(answer.status) &&
                            answer.status != kv::ErrNotSupportedForLearner();
    if (answer.ok() || is_settled) {
      if (change.kind == Kind::kEnable) asked_for_ = true;
      co_return;
    }
    co_await session.SleepUpTo(Milliseconds(500));
  }
}

PermissionChange Permissions::NewPassword(Session& session, Kind kind, std::string user) {
  std::string password = session.UniqueValue();
  passwords_[user].push_back(password);
  return {.kind = kind, .user = std::move(user), .password = std::move(password)};
}

Co<void> Permissions::SetUp(Session& session) {
  std::vector<PermissionChange> changes = FirstChanges(session.random());
  for (size_t i = 0; i < kUsers.size(); ++i) {
    changes.push_back(NewPassword(session, Kind::kAddUser, kUsers[i]));
    changes.push_back(UserChange(Kind::kGrantRole, kUsers[i], kRoles[i]));
  }
  changes.push_back(ChangeOf(Kind::kEnable));
  for (const PermissionChange& change : changes) {
    Co<void> ensure = Ensure(session, change);
    co_await ensure;
  }
}

Co<void> Permissions::Administer(Session& session) {
  Co<void> set_up = SetUp(session);
  co_await set_up;
  while (loading()) {
    co_await session.SleepUpTo(kBetweenChangesMax);
    if (session.random().OneIn(8)) {
      Co<void> change = ChangePassword(session, AnyOf(kUsers, session.random()));
      co_await change;
    }
    const Plan plan = DrawPlan(session);
    for (const PermissionChange& change : plan.changes) {
      Co<void> ensure = Ensure(session, change);
      co_await ensure;
      co_await session.SleepUpTo(plan.pause);
    }
  }
}

// Somebody signs in by the old one at the same time.
Co<void> Permissions::ChangePassword(Session& session, std::string user) {
  latecomer_.ActAsNobody();
  Co<AuthAnswer> sign_in = SignInBy(latecomer_, user, passwords_[user].back());
  sign_in.Start();
  co_await session.SleepUpTo(Milliseconds(20));
  const PermissionChange change = NewPassword(session, Kind::kChangePassword, user);
  Co<void> ensure = Ensure(session, change);
  co_await ensure;
  while (!sign_in.done()) co_await session.Sleep(Milliseconds(50));
}

Permissions::Plan Permissions::DrawPlan(Session& session) {
  Random& random = session.random();
  const std::string user = AnyOf(kUsers, random);
  const std::string role = AnyOf(kRoles, random);
  switch (random.Below(16)) {
    case 0:
    case 1:
      return {.changes = {UserChange(Kind::kDeleteUser, user),
                          NewPassword(session, Kind::kAddUser, user),
                          UserChange(Kind::kGrantRole, user, role)}};
    case 2:
      return {.changes = {RoleChange(Kind::kDeleteRole, role), RoleChange(Kind::kAddRole, role),
                          RoleChange(Kind::kGrant, role, DrawGrant(random)),
                          UserChange(Kind::kGrantRole, user, role)}};
    case 3:  // everybody may do everything for a while
      return {.changes = {ChangeOf(Kind::kDisable), ChangeOf(Kind::kEnable)},
              .pause = kOpenToAllMax};
    case 4:  // one user may
      return {.changes = {UserChange(Kind::kGrantRole, user, kRoot),
                          UserChange(Kind::kRevokeRole, user, kRoot)},
              .pause = kOpenToAllMax};
    case 5:
    case 6:
    case 7:
      return {.changes = {UserChange(Kind::kGrantRole, user, role)}};
    case 8:
    case 9:
      return {.changes = {UserChange(Kind::kRevokeRole, user, role)}};
    case 10:
    case 11:
    case 12: {
      if (granted_.empty()) return {};
      const auto& [of, keys] = granted_[random.Below(granted_.size())];
      return {.changes = {RoleChange(Kind::kRevoke, of, keys)}};
    }
    default:
      granted_.emplace_back(role, DrawGrant(random));
      return {.changes = {RoleChange(Kind::kGrant, role, granted_.back().second)}};
  }
}

// ---- People. ----

// What an answer says about who asks.
void Permissions::Learn(Person& person, const absl::Status& status) {
  if (status == kv::ErrPermissionDenied()) ++refused_;
  person.has_to_sign_in |= status == kv::ErrInvalidAuthToken() ||
                           status == kv::ErrUserNameEmpty() || status == kv::ErrAuthOldRevision();
}

Co<AuthAnswer> Permissions::SignInBy(Person& person, std::string user, std::string password) {
  AuthRequest request = SignInRequest(user, password);
  Co<AuthAnswer> call = person.session->Auth(std::move(request.method), std::move(request.message));
  AuthAnswer answer = co_await call;
  if (answer.ok()) {
    const std::string& token = answer.response.token();
    person.session->ActAs({.token = token, .certificate = {}});
    person.identity =
        TokenIdentity(world().permission_changes(), user, password, world().TokenBornNs(token));
    checker::SignInCall& recorded = history_.sign_ins.emplace_back();
    recorded.password = std::move(password);
    recorded.identity = person.identity;
  }
  co_return answer;
}

Co<void> Permissions::SignIn(Person& person) {
  Session& session = *person.session;
  Random& random = session.random();
  const std::string user = AnyOf(kUsers, random);
  const std::vector<std::string>& passwords = passwords_[user];
  person.has_to_sign_in = false;
  if (random.OneIn(6)) {
    person.ActByCertificate(user);
    co_return;
  }
  person.ActAsNobody();
  if (passwords.empty()) co_return;
  // A change may not have been made, or not yet.
  const size_t back = random.OneIn(3) ? random.Below(kPasswordsTried) : 0;
  const std::string password =
      passwords[passwords.size() - 1 - std::min(back, passwords.size() - 1)];
  Co<AuthAnswer> call = SignInBy(person, user, password);
  const AuthAnswer answer = co_await call;
  // Some go on without, to see what that gets them.
  const bool open_to_all = answer.status == kv::ErrAuthNotEnabled();
  person.has_to_sign_in = !answer.ok() && !open_to_all && !random.OneIn(4);
}

Co<void> Permissions::Use(Person& person) {
  Session& session = *person.session;
  while (loading()) {
    Co<void> sign_in = SignIn(person);
    co_await sign_in;
    for (uint64_t left = session.random().Between(4, 30); left > 0 && loading(); --left) {
      if (person.has_to_sign_in) break;
      Co<void> operate = Operate(person);
      co_await operate;
      co_await Think(session);
    }
    if (person.has_to_sign_in) co_await session.SleepUpTo(Milliseconds(300));
  }
  person.stream.reset();
}

Co<void> Permissions::Operate(Person& person) {
  switch (person.session->random().Below(16)) {
    case 0:
    case 1:
    case 2:
      return Read(person);
    case 3:
      return Remove(person);
    case 4:
    case 5:
    case 6:
      return Transact(person);
    case 7:
    case 8:
      return UseLease(person);
    case 9:
      return Watch(person);
    case 10:
      return Presume(person);
    default:
      return Write(person);
  }
}

Co<void> Permissions::Read(Person& person) {
  Random& random = person.session->random();
  const KeyAccess keys = DrawKeys(random);
  etcdserverpb::RangeRequest range = RangeOf(keys.key);
  range.set_range_end(keys.range_end);
  range.set_serializable(random.OneIn(4));
  const bool in_chunks = random.OneIn(6);
  if (in_chunks) {
    const auto streamed = co_await person.session->RangeStream(range);
    Record(person, streamed);
  } else {
    const auto read = co_await person.session->Range(range);
    Record(person, read);
  }
}

Co<void> Permissions::Write(Person& person) {
  Random& random = person.session->random();
  etcdserverpb::PutRequest put;
  put.set_key(Key(random.Below(kKeys)));
  put.set_value(person.session->UniqueValue());
  put.set_prev_kv(random.OneIn(3));
  if (!leases_.empty() && random.OneIn(4)) put.set_lease(leases_[random.Below(leases_.size())]);
  const auto written = co_await person.session->Put(put);
  Record(person, written);
}

Co<void> Permissions::Remove(Person& person) {
  Random& random = person.session->random();
  const KeyAccess keys = DrawKeys(random);
  // Others have keys that follow.
  const bool open_end = keys.range_end == std::string(1, '\0');
  etcdserverpb::DeleteRangeRequest removal;
  removal.set_key(keys.key);
  removal.set_range_end(open_end ? PrefixEnd(kPrefix) : keys.range_end);
  removal.set_prev_kv(random.OneIn(3));
  const auto removed = co_await person.session->DeleteRange(removal);
  Record(person, removed);
}

Co<void> Permissions::Transact(Person& person) {
  const etcdserverpb::TxnRequest txn = DrawTxn(*person.session);
  const auto done = co_await person.session->Txn(txn);
  Record(person, done);
}

template <typename Response>
UserOperation& Permissions::RecordOther(Person& person, std::string text,
                                        const Answer<Response>& answer) {
  Learn(person, answer.status);
  const bool open = answer.outcome == Outcome::kInfo;
  return history_.operations.emplace_back(
      UserOperation{.process = person.session->client(),
                    .text = std::move(text),
                    .by = person.identity,
                    .called_ns = answer.called_ns,
                    .returned_ns = open ? checker::kNeverReturned : answer.returned_ns,
                    .outcome = answer.outcome,
                    .error = std::string(MessageOf(answer.status))});
}

Co<void> Permissions::UseLease(Person& person) {
  Random& random = person.session->random();
  if (leases_.empty() || random.OneIn(3)) {
    const auto ttl_s = static_cast<int64_t>(random.Between(3, kLeaseTtlMaxS));
    const auto grant = co_await person.session->LeaseGrant(0, ttl_s);
    RecordOther(person, "a lease", grant).may_lag = true;
    if (grant.ok()) leases_.push_back(grant.response.id());
    co_return;
  }
  const int64_t lease = leases_[random.Below(leases_.size())];
  if (random.OneIn(3)) {
    const auto revoked = co_await person.session->LeaseRevoke(lease);
    RecordOther(person, fmt::format("revoke {:x}", lease), revoked).leases.push_back(lease);
  } else {
    const auto renewed = co_await person.session->LeaseKeepAlive(lease);
    UserOperation& recorded = RecordOther(person, fmt::format("renew {:x}", lease), renewed);
    recorded.leases.push_back(lease);
    recorded.may_lag = true;
  }
}

// What it sees until it watches something else also counts.
void Permissions::WatchKeys(Person& person, const KeyAccess& keys) {
  Session& session = *person.session;
  UserOperation& watch = watches_.emplace_back();
  watch.process = session.client();
  watch.text = "watch " + ToString(keys);
  watch.by = person.identity;
  watch.called_ns = world().NowNs();
  watch.outcome = Outcome::kInfo;
  watch.keys = {keys};
  watch.may_lag = true;
  etcdserverpb::WatchCreateRequest create;
  create.set_key(keys.key);
  create.set_range_end(keys.range_end);
  session.GoToAny();
  person.stream = std::make_unique<WatchStream>(&world(), session.client(), session.member(),
                                                /*has_leader=*/false, session.caller());
  person.stream->Create(create, [&watch, created = int64_t{0}](const auto& received) mutable {
    const etcdserverpb::WatchResponse& response = received.response;
    if (response.created()) {
      watch.outcome = response.canceled() ? Outcome::kFail : Outcome::kOk;
      watch.returned_ns = received.received_ns;
      watch.error = response.cancel_reason();
      created = response.header().revision();
    } else if (response.cancel_reason().ends_with("permission denied")) {
      watch.denial = checker::WatchDelivery{created, received.received_ns};
    }
    for (const auto& event : response.events()) {
      watch.seen.push_back(event.kv().value());
      watch.events.push_back({event.kv().mod_revision(), received.received_ns});
    }
  });
}

Co<void> Permissions::Watch(Person& person) {
  KeyAccess keys = DrawKeys(person.session->random());
  keys.reads = true;
  WatchKeys(person, keys);
  return person.session->SleepUpTo(kWatchMax);
}

Co<void> Permissions::Presume(Person& person) {
  Session& session = *person.session;
  if (session.random().OneIn(3)) {
    const auto compacted = co_await session.Compact(history().revision_seen() / 2, false);
    Record(person, compacted);
    co_return;
  }
  const PermissionChange change = DrawPresumption(session);
  Co<AuthAnswer> call = Change(session, change);
  const AuthAnswer answer = co_await call;
  RecordOther(person, ToString(change), answer).root = true;
}

// ---- The end. ----

std::vector<checker::Report> Permissions::Check() {
  if (has_no_hope_) return {};
  history_.changes = world().permission_changes();
  for (const auto& [id, identity] : done_) {
    UserOperation operation = checker::OperationOf(history().kv()[id - 1]);
    operation.by = identity;
    history_.operations.push_back(std::move(operation));
  }
  history_.operations.insert(history_.operations.end(), watches_.begin(), watches_.end());
  return {checker::CheckPermissions(
              history_, world().events(),
              {.allowed_min = kAllowedMin, .refused_min = kRefusedMin, .changes_min = kChangesMin}),
          shared_ids_.Check()};
}

}  // namespace

std::unique_ptr<Workload> MakePermissions(World* world, History* history, Random random) {
  return std::make_unique<Permissions>(world, history, random);
}

}  // namespace conclave::sim
