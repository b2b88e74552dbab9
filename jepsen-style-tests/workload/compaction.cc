// Compactions of revisions, at recent ones and at implausible ones: what others read and watch must
// bear it. Nothing is judged here; the revision oracle knows what was compacted, and every member
// is looked at when it has removed what is dead (kvstore/testing/kept_history.h).
#include <algorithm>
#include <string>
#include <string_view>

#include "jepsen-style-tests/workload/all_workloads.h"
#include "jepsen-style-tests/workload/requests.h"

namespace conclave::sim {

namespace {

// How far behind the present it compacts.
constexpr uint64_t kBehindMax = 60;
// There is no need for it as often as for others.
constexpr Duration kPauseMax = Seconds(3);
constexpr std::string_view kPrefix = "compaction/";
constexpr uint64_t kDeletedTogether = 8;

class Compaction : public Workload {
 public:
  Compaction(World* world, History* history, Random drawn)
      : Workload("compaction", world, history, drawn) {}

  void Start() override { Spawn(Client(NewSession())); }
  std::vector<checker::Report> Check() override { return {}; }

 private:
  Co<void> Client(Session& session) {
    while (loading()) {
      co_await session.SleepUpTo(kPauseMax);
      if (session.random().OneIn(3)) co_await Overtake(session);
      const int64_t revision = Revision(session.random());
      co_await session.Compact(revision, /*physical=*/session.random().OneIn(4));
    }
  }

  // Compacts at a revision of many deletes, and again while members may be in the midst of them:
  // removal takes a millisecond or 200 for a step, of one event or of many.
  Co<void> Overtake(Session& session) {
    co_await session.Compact(history().revision_seen(), /*physical=*/true);
    etcdserverpb::TxnRequest puts;
    for (uint64_t i = 0; i < kDeletedTogether; ++i) {
      *puts.add_success() = OpPut(std::string(kPrefix) + std::to_string(i), session.UniqueValue());
    }
    co_await session.Txn(puts);
    const auto deleted = co_await session.DeleteRange(DeleteOfPrefix(kPrefix));
    if (!deleted.ok()) co_return;
    co_await session.Compact(deleted.response.header().revision(), /*physical=*/false);
    co_await session.SleepUpTo(Milliseconds(int64_t{5} << session.random().Below(7)));
    const auto put = co_await session.Put(std::string(kPrefix) + "next", session.UniqueValue());
    if (!put.ok()) co_return;
    co_await session.Compact(put.response.header().revision(), /*physical=*/false);
  }

  int64_t Revision(Random& random) {
    const int64_t present = history().revision_seen();
    switch (random.Below(12)) {
      case 0:
        return present + static_cast<int64_t>(random.Between(1, 1000));  // of the future
      case 1:
        return static_cast<int64_t>(random.Below(static_cast<uint64_t>(present)));
      case 2:
        return present;
      default:
        return std::max<int64_t>(1, present - static_cast<int64_t>(random.Below(kBehindMax)));
    }
  }
};

}  // namespace

std::unique_ptr<Workload> MakeCompaction(World* world, History* history, Random random) {
  return std::make_unique<Compaction>(world, history, random);
}

}  // namespace conclave::sim
