// Uses the functions and fields that release 0a9ce963 added to the installed headers. The programs
// of 437198c cover the rest. Do not adapt it to later changes.
//
//   program HOST:PORT
#include <conclave/cache.h>
#include <conclave/client.h>
#include <conclave/config_store.h>
#include <conclave/connection.h>
#include <conclave/election.h>
#include <conclave/locks.h>

#include <chrono>
#include <cstdint>
#include <optional>
#include <semaphore>
#include <string>
#include <utility>
#include <vector>

#include "jepsen-style-tests/e2e/compat/released/expect.h"

namespace {

using released::Must;

constexpr std::chrono::seconds kHangLimit(60);
constexpr std::chrono::seconds kLongTtl(1000);

void UseKeys(const conclave::Client& client, const conclave::ClientOptions& options) {
  const conclave::Namespace team("team/");
  EXPECT(team.prefix() == "team/" && conclave::Namespace().prefix().empty());
  const conclave::Client inside(options, team);
  Must(inside.Put("a", "1").Wait());
  const std::int64_t revision = Must(inside.PutWithTtl("b", "2", kLongTtl).Wait()).revision;
  EXPECT(Must(client.GetAtLeast("team/b", revision).Wait()).value().lease != 0);

  const conclave::Keys keys = conclave::Keys::Prefix("team/");
  EXPECT(Must(client.ListAtLeast(keys, revision).Wait()).pairs.size() == 2);
  EXPECT(Must(client.ListAtLeast(keys, revision, {.limit = 1}).Wait()).pairs.size() == 1);
  conclave::Pager pages = client.ListPages(keys, {.limit = 1});
  EXPECT(Must(pages.Next().Wait()).value().pairs.at(0).key == "team/a");
  conclave::Pager moved = std::move(pages);
  EXPECT(Must(moved.Next().Wait()).value().pairs.at(0).key == "team/b");
  EXPECT(!Must(moved.Next().Wait()));
  EXPECT(Must(client.ListPages(keys).Next().Wait()));
}

void UseCache(const conclave::Client& client) {
  conclave::Future<conclave::Cache> opening =
      conclave::Cache::Open(client, conclave::Keys::Prefix("routes/"));
  EXPECT(opening.WaitFor(kHangLimit));
  const conclave::Cache cache = Must(opening.Wait());
  conclave::Cache copy = cache;
  copy = cache;
  const std::int64_t revision = Must(client.Put("routes/a", "1").Wait()).revision;
  Must(cache.WaitForRevision(revision).WithTimeout(kHangLimit).Wait());
  EXPECT(copy.Get("routes/a").value().value == "1" && copy.List().pairs.size() == 1);
  Must(cache.status());
  EXPECT(absl::IsDeadlineExceeded(
      cache.WaitForRevision(revision + 1000).WithTimeout(std::chrono::milliseconds(1)).Wait()));
}

void UseConnection(const conclave::Client& client) {
  using conclave::ConnectionState;
  const conclave::ConnectionStatus status{ConnectionState::kUnreachable, "endpoint",
                                          absl::AbortedError("")};
  EXPECT(status.state == ConnectionState::kUnreachable && status.endpoint == "endpoint" &&
         absl::IsAborted(status.reason));
  EXPECT(conclave::ConnectionStatus().state == ConnectionState::kInDoubt);
  Must(client.ObserveConnection().Next().WithTimeout(kHangLimit).Wait());

  std::counting_semaphore<> connected(0);
  conclave::ConnectionObserver observer = client.ObserveConnection();
  observer.Each([&connected](const absl::StatusOr<conclave::ConnectionStatus>& now) {
    if (now.ok() && now->state == ConnectionState::kConnected) connected.release();
  });
  EXPECT(connected.try_acquire_for(kHangLimit));
  observer.Cancel();
}

void UseRecipes(const conclave::Client& client) {
  EXPECT(conclave::HoldOptions().ttl == conclave::HoldOptions::kDefaultTtl);
  const conclave::Session session = Must(client.OpenSession({.ttl = kLongTtl}).Wait());
  // Named options and options in braces select different constructors.
  const conclave::HoldOptions named{"value", kLongTtl, session};
  Must(conclave::Mutex(client, "m1", named).Lock().Wait());
  Must(conclave::Mutex(client, "m2", {"value", kLongTtl, std::nullopt}).Lock().Wait());
  Must(conclave::RwMutex(client, "r1", named).Lock().Wait());
  Must(conclave::RwMutex(client, "r2", {.session = named.session}).Lock().Wait());
  Must(conclave::Semaphore(client, "s1", 2, named).Acquire().Wait());
  Must(conclave::Semaphore(client, "s2", 2, {.ttl = kLongTtl}).Acquire().Wait());
  Must(conclave::Election(client, "e1", named).Campaign().Wait());

  const conclave::Election election(client, "e2", {.value = "ada", .session = session});
  std::counting_semaphore<> elected(0);
  conclave::Observer observer = election.Observe();
  observer.Each([&elected](const absl::StatusOr<conclave::Leadership>& now) {
    if (now.ok() && now->leader && now->leader->value == "ada") elected.release();
  });
  const conclave::Hold lead = Must(election.Campaign().Wait());
  EXPECT(elected.try_acquire_for(kHangLimit));
  observer.Cancel();
}

void UseConfigFields() {
  const conclave::ConfigLogEntry entry{{1}, "format", "user", "id"};
  EXPECT(entry.number == 1 && entry.format == "format" && entry.user == "user" &&
         entry.id == "id" && entry != conclave::ConfigLogEntry());
  const conclave::ConfigDetails details{{1}, "format"};
  EXPECT(details.version == 1 && details.format == "format");
  const conclave::ConfigUpdate update{{{"a", "text"}},
                                      {{"a", "format"}},
                                      {{"a", "schema"}},
                                      {{"a", 1}},
                                      {{"a", "seen"}},
                                      {"author"},
                                      true,
                                      false,
                                      true};
  EXPECT(update.texts.at("a") == "text" && update.formats.at("a") == "format" &&
         update.schemas.at("a") == "schema" && update.based_on.at("a") == 1 &&
         update.based_on_schemas.at("a") == "seen" && update.change.author == "author" &&
         update.dry_run && !update.emergency && update.force);
  const conclave::ConfigUpdate dry{{}, {}, {}, {}, {}, {}, true};
  EXPECT(dry.dry_run && !dry.force);
  const conclave::ConfigResult result{"name",           1,        true, false, {{"a", "before"}},
                                      {{"a", "after"}}, "format", 2,    3,     {"warning"}};
  EXPECT(result.name == "name" && result.version == 1 && result.changed && !result.schema_changed &&
         result.before.at("a") == "before" && result.after.at("a") == "after" &&
         result.format == "format" && result.restores == 2 && result.abandoned_version == 3 &&
         result.warnings.at(0) == "warning");
  const conclave::ConfigRolloutOptions options{
      2, true, kLongTtl,
      [](const conclave::ConfigStage&, const std::vector<conclave::ConfigInstance>&) {},
      [](const std::string&) {}};
  EXPECT(options.version == 2 && options.force && options.wait == kLongTtl && options.progress &&
         options.waiting);
}

void UseConfigStore(const conclave::Client& client) {
  const conclave::ConfigStore store(client);
  const conclave::ConfigChange change{"ada", "test"};
  conclave::ConfigUpdate update{
      .texts = {{"shop", "size = 1\n"}}, .formats = {{"shop", "toml"}}, .change = change};
  EXPECT(Must(store.Apply(update).Wait()).at(0).version == 1);
  EXPECT(Must(store.ReadDetails("shop").Wait()).format == "toml");

  update.texts["shop"] = "size = 2\n";
  update.change.steps = conclave::ConfigSteps{{50}, std::chrono::seconds(1)};
  Must(store.Apply(update).Wait());
  EXPECT(Must(store.RunRollout("shop", {.version = 2, .force = true}).Wait()).empty());
  EXPECT(Must(store.Restore("shop", 1, change).Wait()).restores == 1);
  EXPECT(Must(store.Log("shop").Wait()).size() == 3);
  EXPECT(Must(store.Log("shop", 1).Wait()).at(0).format == "toml");
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 2) return 2;
  const conclave::ClientOptions options{.endpoints = {argv[1]}, .timeout = kHangLimit};
  const conclave::Client client(options);
  UseKeys(client, options);
  UseCache(client);
  UseConnection(client);
  UseRecipes(client);
  UseConfigFields();
  UseConfigStore(client);
}
