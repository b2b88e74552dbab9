#include "jepsen-style-tests/simulator/runner/bit_rot.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kvstore/mvcc/keys.h"
#include "kvstore/mvcc/value_layout.h"

namespace conclave::sim {

struct RottenValue {
  Member* member;
  std::string key;
  std::string value;
  uint64_t passes = 0;  // of the scrubber, when the value was corrupted
};

namespace {

constexpr Duration kRotPause = Milliseconds(100);
constexpr Duration kRepairedWithin = Seconds(50);

// Returns the member's value files that contain these bytes.
std::vector<std::string> FilesWith(Member& member, const std::string& bytes) {
  using Names = std::vector<std::string>;
  Names paths;
  for (const std::string& engine : member.disk().List("db").value_or(Names())) {
    for (const std::string& name : member.disk().List("db/" + engine).value_or(Names())) {
      const std::string path = fmt::format("db/{}/{}", engine, name);
      if (!name.ends_with(".values")) continue;
      if (member.disk().Contents(path).find(bytes) != std::string::npos) paths.push_back(path);
    }
  }
  return paths;
}

uint64_t ScrubPasses(Member& member) {
  return member.running() ? member.node().stats().scrub_passes : 0;
}

Co<void> ReadRotten(World& world, Session& session, const RottenValue& rotten) {
  session.GoTo(rotten.member->position());
  const auto read = co_await session.Get(rotten.key);
  if (read.ok() && (read.response.kvs().empty() || read.response.kvs(0).value() != rotten.value)) {
    world.Report(fmt::format("scrub: served: {} returns a corrupt value", rotten.member->name()));
  }
}

// Looks at the disks, because a read would repair the values.
Co<void> AwaitRepairs(World& world, Session& session, std::vector<RottenValue> left) {
  const Instant began = world.scheduler().Now();
  while (!left.empty()) {
    co_await session.Sleep(kRotPause);
    std::erase_if(left, [&](const RottenValue& rotten) {
      const std::string name = rotten.member->name();
      // The first pass to end may have begun before the corruption.
      const bool scrubbed = ScrubPasses(*rotten.member) >= rotten.passes + 2;
      if (!FilesWith(*rotten.member, Member::WrongCopy(rotten.value)).empty()) {
        world.Report(fmt::format("scrub: wrong repair: {} has stored a wrong copy", name));
      } else if (world.scheduler().Now() >
                 began + (scrubbed ? kRepairedWithin : kTwoPassesWithin)) {
        world.Report(fmt::format("scrub: not repaired: {} still has a corrupt value", name));
      }
      return !FilesWith(*rotten.member, rotten.value).empty();
    });
  }
}

// Makes the page between two new values unreadable, so that neither can be overwritten.
Co<void> RotPage(World& world, Session& session, Member& member) {
  constexpr size_t kValueBytes = 5000;
  RottenValue rotten{&member, "", ""};
  for (int i = 0; i < 2; ++i) {
    rotten.key = fmt::format("rot/page{}", i);
    rotten.value = "unreadable " + session.UniqueValue();
    rotten.value.resize(kValueBytes, '.');
    const auto put = co_await session.Put(rotten.key, rotten.value);
    if (!put.ok()) co_return;
    while (!member.running() || member.store().revision() < put.response.header().revision()) {
      co_await session.Sleep(kRotPause);
    }
  }
  world.Note("a page becomes unreadable on {}", member.name());
  rotten.passes = ScrubPasses(member);
  member.node().engine().Flush();
  for (const std::string& path : FilesWith(member, rotten.value)) {
    member.disk().MakeUnreadable(path, member.disk().Contents(path).find(rotten.value));
  }
  co_await ReadRotten(world, session, rotten);
  const std::vector<RottenValue> awaited(1, rotten);
  co_await AwaitRepairs(world, session, awaited);
}

Co<void> RotIndex(World& world, Session& session, const RottenValue& rotten) {
  Member& member = *rotten.member;
  const std::string path = FilesWith(member, rotten.value).back();
  world.Note("the index of {} rots on {}", path, member.name());
  // Only synced files can rot, and a repair is not synced.
  (*member.disk().Open(path, OpenMode::kMustExist))->Sync().IgnoreError();
  member.disk().FlipBits(path, member.disk().Contents(path).size() - 1, 1);
  while (member.running() && (member.disk().Exists(path) || member.node().fenced())) {
    member.node().engine().Flush();  // removes the file if the collector has replaced it
    // A reader may have held the file. The simulated collector has no retry timer, and runs only
    // after a flush that writes something.
    if (FilesWith(member, rotten.value).size() > 1) {
      co_await session.Put("rot/flush", session.UniqueValue());
    }
    co_await session.Sleep(kRotPause);
  }
}

// Deletes the key, and brings its record back on some voters, perhaps a majority.
Co<void> ReturnKey(World& world, Session& session, std::vector<RottenValue> all, Random random) {
  const std::string key = all.front().key;
  const std::string row = kv::LatestKey(key);
  if (!all.front().member->running()) co_return;
  const std::optional<std::string> record =
      all.front().member->node().engine().GetValueOrPointer(row);
  const auto deleted = co_await session.Delete(key);
  if (!record || !deleted.ok()) co_return;
  const auto is_correct = [&](const RottenValue& voter) {
    return voter.member->running() && !voter.member->node().fenced() &&
           !voter.member->node().engine().GetValueOrPointer(row);
  };
  while (!std::ranges::all_of(all, is_correct)) co_await session.Sleep(kRotPause);
  std::swap(all.back(), all[random.Below(all.size())]);
  all.resize(random.Between(1, all.size() - 1));
  kv::WriteBatch batch;
  batch.Put(row, *record);
  for (RottenValue& voter : all) {
    world.Note("a deleted key returns on {}", voter.member->name());
    voter.member->node().engine().Write(batch);
    voter.passes = voter.member->node().stats().key_scrub_passes;
  }
  while (!std::ranges::all_of(all, is_correct)) {
    co_await session.Sleep(kRotPause);
    for (RottenValue& voter : all) {
      if (!voter.member->running()) continue;
      const uint64_t passes = voter.member->node().stats().key_scrub_passes;
      if (is_correct(voter)) voter.passes = passes;
      if (passes < voter.passes + 2) continue;
      world.Report(fmt::format("scrub: not repaired: {} has a deleted key", voter.member->name()));
    }
  }
}

}  // namespace

Co<void> RotValues(World& world, Session& session, bool may_quarantine, Random random) {
  std::vector<RottenValue> all;
  int64_t revision = 0;
  for (const size_t position : world.Voters()) {
    RottenValue rotten{&world.member(position), fmt::format("rot/{}", position),
                       "rotten " + session.UniqueValue()};
    rotten.value.resize(kv::kSeparatedBytesMin, '.');
    const auto put = co_await session.Put(rotten.key, rotten.value);
    if (!put.ok()) co_return;  // the store may be at its quota
    revision = put.response.header().revision();
    all.push_back(rotten);
  }
  const auto is_ready = [revision](const RottenValue& rotten) {
    return rotten.member->running() && rotten.member->store().revision() >= revision;
  };
  while (!std::ranges::all_of(all, is_ready)) co_await session.Sleep(kRotPause);
  world.Note("a value rots on every voter");
  for (RottenValue& rotten : all) {
    rotten.passes = ScrubPasses(*rotten.member);
    SimDisk& disk = rotten.member->disk();
    rotten.member->node().engine().Flush();
    rotten.member->ExpectRot();
    for (const std::string& path : FilesWith(*rotten.member, rotten.value)) {
      const size_t at = disk.Contents(path).find(rotten.value) + random.Below(rotten.value.size());
      disk.FlipBits(path, at, static_cast<uint8_t>(1 << random.Below(8)));
    }
  }
  for (const RottenValue& rotten : all) {
    if (random.OneIn(2)) co_await ReadRotten(world, session, rotten);
  }
  co_await AwaitRepairs(world, session, all);
  co_await RotPage(world, session, *all[random.Stream("page").Below(all.size())].member);
  if (may_quarantine) co_await RotIndex(world, session, all[random.Below(all.size())]);
  for (const RottenValue& rotten : all) co_await ReadRotten(world, session, rotten);
  if (may_quarantine) co_await ReturnKey(world, session, all, random.Stream("returned"));
}

}  // namespace conclave::sim
