// Valid histories of users and permissions, made step by step; each damage to one must be found and
// called by its name.
#include "jepsen-style-tests/checker/permission_rules.h"

#include <fmt/format.h>

#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/random.h"
#include "gtest/gtest.h"

namespace conclave::checker {
namespace {

using Kind = PermissionChange::Kind;

constexpr char kDenied[] = "etcdserver: permission denied";
constexpr char kOld[] = "etcdserver: revision of auth store is old";

PermissionChange Grant(const std::string& role, KeyAccess keys) {
  return {.kind = Kind::kGrant, .role = role, .keys = std::move(keys)};
}
PermissionChange Revoke(const std::string& role, const std::string& key,
                        const std::string& range_end = {}) {
  return {.kind = Kind::kRevoke, .role = role, .keys = {.key = key, .range_end = range_end}};
}
PermissionChange OfUser(Kind kind, const std::string& user, const std::string& role = {},
                        const std::string& password = {}) {
  return {.kind = kind, .user = user, .role = role, .password = password};
}

// One thing after the other, each of ten nanoseconds and in effect after five.
class Story {
 public:
  Story() {
    Change(OfUser(Kind::kAddUser, "root", {}, "r"));
    Change(OfUser(Kind::kGrantRole, "root", "root"));
    for (const char* name : {"ann", "ben"}) {
      Change({.kind = Kind::kAddRole, .role = RoleOf(name)});
      Change(OfUser(Kind::kAddUser, name, {}, "old"));
      Change(OfUser(Kind::kGrantRole, name, RoleOf(name)));
    }
    Change({.kind = Kind::kEnable});
    SignIn("ann", "old");
    SignIn("ben", "old");
  }

  static std::string RoleOf(const std::string& user) { return "role of " + user; }

  void Change(PermissionChange change, const std::string& by = "root") {
    history.changes.push_back(
        {.change = change, .by = by, .revision = log.last_revision(), .applied_ns = now + 5});
    history.calls.push_back(
        {.change = std::move(change), .called_ns = now, .returned_ns = now + 9});
    now += 10;
  }
  void SignIn(const std::string& user, const std::string& password) {
    identities[user] = {.user = user, .from_ns = now, .to_ns = now + 9};
    history.sign_ins.push_back({.password = password, .identity = identities[user]});
    now += 10;
  }

  UserOperation& Do(const std::string& user, KeyAccess keys, Outcome outcome = Outcome::kOk) {
    UserOperation& operation = history.operations.emplace_back();
    operation.text = ToString(keys);
    operation.by = identities[user];
    operation.called_ns = now;
    operation.returned_ns = now + 9;
    operation.outcome = outcome;
    if (outcome == Outcome::kFail) operation.error = kDenied;
    operation.keys = {std::move(keys)};
    now += 10;
    return operation;
  }
  UserOperation& Read(const std::string& user, const std::string& key,
                      Outcome outcome = Outcome::kOk) {
    return Do(user, {.key = key, .reads = true}, outcome);
  }
  UserOperation& Put(const std::string& user, const std::string& key,
                     Outcome outcome = Outcome::kOk, int64_t lease = 0) {
    const std::string value = fmt::format("value {}", now);
    if (outcome == Outcome::kOk) Store(key, value, lease);
    UserOperation& operation = Do(user, {.key = key, .writes = true}, outcome);
    operation.put = {value};
    if (outcome != Outcome::kOk) return operation;
    operation.revision = log.last_revision();
    operation.wrote = true;
    return operation;
  }
  void Store(const std::string& key, const std::string& value, int64_t lease = 0) {
    KvEvent event;
    event.key = key;
    event.value = value;
    event.lease = lease;
    event.create_revision = log.last_revision() + 1;
    event.version = 1;
    log.Add(log.last_revision() + 1, {event}, now + 5);
  }

  Report Check(uint64_t least = 0) const {
    return CheckPermissions(history, log,
                            {.allowed_min = least, .refused_min = least, .changes_min = least});
  }
  std::string Anomaly() const {
    const Report report = Check();
    EXPECT_NE(report.verdict, Verdict::kInvalid);
    return report.anomaly;
  }

  EventLog log;
  PermissionHistory history;
  std::map<std::string, Identity> identities;
  int64_t now = 10;
};

TEST(PermissionRulesTest, AUserHasWhatItsRolesHave) {
  Story story;
  story.Change(Grant(Story::RoleOf("ann"), {.key = "a", .range_end = "c", .reads = true}));
  story.Change(Grant(Story::RoleOf("ben"), {.key = "c", .range_end = "e", .reads = true}));
  story.Do("ann", {.key = "a", .range_end = "e", .reads = true}, Outcome::kFail);
  story.Change(OfUser(Kind::kGrantRole, "ann", Story::RoleOf("ben")));
  story.Do("ann", {.key = "a", .range_end = "e", .reads = true});
  story.Do("ann", {.key = "b", .range_end = "b", .reads = true});
  story.Do("ann", {.key = "b", .range_end = "a", .reads = true}, Outcome::kFail);
  story.Do("ann", {.key = "a", .range_end = std::string(1, '\0'), .reads = true}, Outcome::kFail);
  story.Read("ann", "e", Outcome::kFail);
  story.Put("ann", "a", Outcome::kFail);
  story.Change(
      Grant(Story::RoleOf("ann"), {.key = "d", .range_end = std::string(1, '\0'), .reads = true}));
  story.Do("ann", {.key = "a", .range_end = std::string(1, '\0'), .reads = true});
  story.Change({.kind = Kind::kDeleteRole, .role = Story::RoleOf("ann")});
  story.Read("ann", "a", Outcome::kFail);
  story.Read("ann", "c");
  EXPECT_TRUE(story.Check().passed()) << story.Check().explanation;
  story.Read("ann", "b");
  EXPECT_EQ(story.Anomaly(), "permission-exceeded");
}

TEST(PermissionRulesTest, BothOutcomesAreRightDuringAChange) {
  for (const Outcome outcome : {Outcome::kOk, Outcome::kFail}) {
    Story story;
    story.Read("ann", "a", outcome);
    story.now -= 10;
    story.Change(Grant(Story::RoleOf("ann"), {.key = "a", .reads = true}));
    EXPECT_TRUE(story.Check().passed()) << story.Check().explanation;
  }
}

TEST(PermissionRulesTest, AWatchGetsNoEventFromAfterTheRevocation) {
  for (const bool in_time : {true, false}) {
    Story story;
    story.Change(Grant(Story::RoleOf("ann"), {.key = "a", .reads = true}));
    story.Read("ann", "a");
    if (!in_time) story.Change(Revoke(Story::RoleOf("ann"), "a"));
    story.Store("a", "value");
    story.now += 10;
    if (in_time) story.Change(Revoke(Story::RoleOf("ann"), "a"));
    story.history.operations.back().events.push_back({story.log.last_revision(), story.now + 100});
    EXPECT_EQ(story.Anomaly(), in_time ? "" : "permission-watch-leak");
  }
}

TEST(PermissionRulesTest, AWatchIsCanceledOnlyAfterARevocation) {
  for (const bool revoked : {true, false}) {
    Story story;
    story.Change(Grant(Story::RoleOf("ann"), {.key = "a", .reads = true}));
    story.Store("a", "value");
    story.now += 10;
    story.Read("ann", "a");
    if (revoked) story.Change(Revoke(Story::RoleOf("ann"), "a"));
    story.history.operations.back().denial = WatchDelivery{story.log.last_revision(), story.now};
    EXPECT_EQ(story.Anomaly(), revoked ? "" : "permission-watch-canceled");
  }
}

// However long the call took.
TEST(PermissionRulesTest, AWriteIsJudgedAtItsPlace) {
  for (const bool in_time : {true, false}) {
    Story story;
    story.Change(Grant(Story::RoleOf("ann"), {.key = "a", .writes = true}));
    const int64_t called_ns = story.now;
    if (!in_time) story.Change(Revoke(Story::RoleOf("ann"), "a"));
    UserOperation& put = story.Put("ann", "a");
    put.called_ns = called_ns;
    put.returned_ns += 100;
    if (in_time) story.Change(Revoke(Story::RoleOf("ann"), "a"));
    EXPECT_EQ(story.Anomaly(), in_time ? "" : "permission-exceeded");
    // Nobody heard of it, but it is there.
    put.outcome = Outcome::kInfo;
    put.revision = 0;
    put.wrote = false;
    EXPECT_EQ(story.Anomaly(), in_time ? "" : "permission-exceeded");
  }
}

TEST(PermissionRulesTest, OnlyWhatMayLagIsJudgedByThePast) {
  Story story;
  story.Change(Grant(Story::RoleOf("ann"), {.key = "a", .reads = true}));
  story.Change(Revoke(Story::RoleOf("ann"), "a"));
  UserOperation& read = story.Read("ann", "a");
  EXPECT_EQ(story.Anomaly(), "permission-exceeded");
  read.may_lag = true;
  EXPECT_EQ(story.Anomaly(), "");
}

TEST(PermissionRulesTest, WhoUsesALeaseMayWriteItsKeys) {
  Story story;
  story.Change(Grant(Story::RoleOf("ann"), {.key = "a", .writes = true}));
  story.Change(Grant(Story::RoleOf("ben"), {.key = "a", .range_end = "c", .writes = true}));
  story.Put("ann", "a").leases = {7};
  story.Put("ben", "b", Outcome::kOk, 7);
  story.Put("ben", "a").leases = {7};
  story.Put("ann", "a", Outcome::kFail).leases = {7};
  EXPECT_TRUE(story.Check().passed()) << story.Check().explanation;
  story.Put("ann", "a").leases = {7};
  EXPECT_EQ(story.Anomaly(), "permission-exceeded");
}

TEST(PermissionRulesTest, ADeletedUserMayStillRevokeOnlyALeaseWithoutKeys) {
  Story story;
  story.Change(Grant(Story::RoleOf("ann"), {.key = "a", .writes = true}));
  story.Put("ann", "a", Outcome::kOk, 7);
  story.Change(OfUser(Kind::kDeleteUser, "ann"));
  const auto revoke = [&story](int64_t lease) {
    UserOperation& operation = story.Do("ann", {});
    operation.keys.clear();
    operation.leases = {lease};
  };
  revoke(8);
  EXPECT_TRUE(story.Check().passed()) << story.Check().explanation;
  revoke(7);
  EXPECT_EQ(story.Anomaly(), "permission-exceeded");
}

TEST(PermissionRulesTest, ASignInEndsWithItsPassword) {
  Story story;
  story.Change(Grant(Story::RoleOf("ann"), {.key = "a", .reads = true}));
  story.Change(OfUser(Kind::kChangePassword, "ann", {}, "new"));
  story.Read("ann", "a", Outcome::kFail).error = kOld;
  const Identity before = story.identities["ann"];
  story.SignIn("ann", "new");
  story.Read("ann", "a");
  EXPECT_TRUE(story.Check().passed()) << story.Check().explanation;
  story.Read("ann", "a").by = before;
  EXPECT_EQ(story.Anomaly(), "permission-exceeded");
}

TEST(PermissionRulesTest, ACertificateNeedsNoSignIn) {
  Story story;
  story.Change(Grant(Story::RoleOf("ann"), {.key = "a", .reads = true}));
  story.Change(OfUser(Kind::kChangePassword, "ann", {}, "new"));
  story.Read("ann", "a").by = {.user = "ann"};
  story.Read("ann", "a", Outcome::kFail).by = {.user = "ann"};
  EXPECT_EQ(story.Anomaly(), "permission-refused");
}

TEST(PermissionRulesTest, NobodyIsAskedForWhileThatIsOff) {
  Story story;
  story.Read("nobody", "a", Outcome::kFail);
  story.Change({.kind = Kind::kDisable});
  story.Read("nobody", "a");
  story.Change(Grant(Story::RoleOf("ann"), {.key = "a", .reads = true}), /*by=*/"");
  EXPECT_TRUE(story.Check().passed()) << story.Check().explanation;
  story.Change({.kind = Kind::kEnable}, /*by=*/"");
  story.Read("nobody", "a");
  EXPECT_EQ(story.Anomaly(), "permission-exceeded");
}

TEST(PermissionRulesTest, TooLittleSaysNothing) {
  Story story;
  EXPECT_EQ(story.Check(1).verdict, Verdict::kInvalid);
  story.Change(Grant(Story::RoleOf("ann"), {.key = "a", .reads = true}));
  story.Read("ann", "a");
  EXPECT_EQ(story.Check(1).verdict, Verdict::kInvalid);
  story.Read("ann", "b", Outcome::kFail);
  EXPECT_TRUE(story.Check(1).passed());
  EXPECT_EQ(story.Check(1).checked, 2u);
  EXPECT_EQ(story.Check(3).verdict, Verdict::kInvalid);
}

// ---- Damage. ----

// Single keys, which a set of them describes as well.
Story Generated(uint64_t seed) {
  Random random(seed);
  Story story;
  std::set<std::string> allowed;  // user, access and key
  for (int i = 0; i < 150; ++i) {
    const std::string user = random.OneIn(2) ? "ann" : "ben";
    const std::string key(1, static_cast<char>('a' + random.Below(4)));
    const bool writes = random.OneIn(2);
    const std::string right = user + (writes ? " writes " : " reads ") + key;
    const std::string other = user + (writes ? " reads " : " writes ") + key;
    if (random.OneIn(20)) {
      story.Change(OfUser(Kind::kChangePassword, user, {}, fmt::format("password {}", i)));
      story.SignIn(user, fmt::format("password {}", i));
    } else if (random.OneIn(3)) {
      story.Change(Grant(Story::RoleOf(user), {.key = key, .reads = !writes, .writes = writes}));
      allowed.insert(right);
      allowed.erase(other);
    } else if (random.OneIn(4) && (allowed.contains(right) || allowed.contains(other))) {
      story.Change(Revoke(Story::RoleOf(user), key));
      allowed.erase(right);
      allowed.erase(other);
    } else {
      const Outcome outcome = allowed.contains(right) ? Outcome::kOk : Outcome::kFail;
      writes ? story.Put(user, key, outcome) : story.Read(user, key, outcome);
    }
  }
  return story;
}

UserOperation& Pick(Story& story, Random& random,
                    const std::function<bool(const UserOperation&)>& fits) {
  std::vector<UserOperation*> fitting;
  for (UserOperation& operation : story.history.operations) {
    if (fits(operation)) fitting.push_back(&operation);
  }
  EXPECT_FALSE(fitting.empty());
  return *fitting[random.Below(fitting.size())];
}
bool IsRefusedPut(const UserOperation& operation) {
  return operation.outcome == Outcome::kFail && !operation.put.empty();
}
bool IsRead(const UserOperation& operation) { return operation.put.empty(); }

struct Damage {
  const char* anomaly;
  void (*inflict)(Story& story, Random& random);
};

const Damage kDamages[] = {
    {"permission-effect",
     [](Story& story, Random& random) {
       story.Store("a", Pick(story, random, IsRefusedPut).put[0]);
     }},
    {"permission-effect",
     [](Story& story, Random& random) {
       Pick(story, random, IsRead).seen = Pick(story, random, IsRefusedPut).put;
     }},
    {"permission-exceeded",
     [](Story& story, Random& random) {
       Pick(story, random, [](const UserOperation& operation) {
         return IsRead(operation) && operation.outcome == Outcome::kFail;
       }).outcome = Outcome::kOk;
     }},
    {"permission-refused",
     [](Story& story, Random& random) {
       UserOperation& refused = Pick(story, random, [](const UserOperation& operation) {
         return IsRead(operation) && operation.outcome == Outcome::kOk;
       });
       refused.outcome = Outcome::kFail;
       refused.error = kDenied;
     }},
    {"permission-old",
     [](Story& story, Random& random) {
       Pick(story, random, [](const UserOperation& operation) {
         return operation.outcome == Outcome::kFail;
       }).error = kOld;
     }},
    {"permission-change-lost",
     [](Story& story, Random& random) {
       auto& changes = story.history.changes;
       changes.erase(changes.begin() + static_cast<int64_t>(random.Below(changes.size())));
     }},
    {"permission-change-refused",
     [](Story& story, Random& random) {
       auto& calls = story.history.calls;
       calls[random.Below(calls.size())].outcome = Outcome::kFail;
     }},
    {"permission-change-exceeded",
     [](Story& story, Random& random) {
       auto& changes = story.history.changes;
       changes[random.Between(9, changes.size() - 1)].by = "ann";
     }},
    {"permission-sign-in",
     [](Story& story, Random& random) {
       auto& sign_ins = story.history.sign_ins;
       sign_ins[random.Below(sign_ins.size())].password = "another";
     }},
};

TEST(PermissionDamageTest, GeneratedHistoriesAreValid) {
  for (uint64_t seed = 1; seed <= 100; ++seed) {
    const Report report = Generated(seed).Check(5);
    ASSERT_TRUE(report.passed()) << seed << ": " << report.explanation;
  }
}

TEST(PermissionDamageTest, EachDamageIsFound) {
  for (const Damage& damage : kDamages) {
    for (uint64_t seed = 1; seed <= 30; ++seed) {
      Story story = Generated(seed);
      Random random(seed);
      damage.inflict(story, random);
      const Report report = story.Check();
      EXPECT_EQ(report.anomaly, damage.anomaly) << seed << ": " << report.explanation;
      if (HasFailure()) return;
    }
  }
}

}  // namespace
}  // namespace conclave::checker
