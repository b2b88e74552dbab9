#include "server/zookeeper/watch_requests.h"

#include <array>
#include <optional>

#include "base/probe.h"
#include "base/seeded_bug.h"

namespace conclave::server::zookeeper {
namespace {

using kv::tree::Error;
using kv::tree::EventType;
using kv::tree::NodeRecord;
using kv::tree::Op;

// The lists of a setWatches2, in their order. A setWatches has the first three.
enum List : size_t { kDataList, kExistList, kChildList, kPersistentList, kRecursiveList };
constexpr std::array kKindOfList = {kDataWatch, kDataWatch, kChildWatch, kPersistentWatch,
                                    kRecursiveWatch};

std::optional<EventType> MissedBy(size_t list, const std::optional<NodeRecord>& node,
                                  int64_t seen_zxid) {
  if (list == kExistList) return node ? std::optional(EventType::kCreated) : std::nullopt;
  if (!node) return EventType::kDeleted;
  if (list == kDataList && node->mzxid > seen_zxid) return EventType::kDataChanged;
  if (list == kChildList && node->pzxid > seen_zxid) return EventType::kChildrenChanged;
  return std::nullopt;
}

}  // namespace

void WatchAfterRead(const kv::tree::Request& read, Error outcome, ConnectionId connection,
                    WatchTable& table) {
  if (read.op == Op::kMultiRead || !read.parts.front().watch) return;
  const bool awaits_creation = read.op == Op::kExists && outcome == Error::kNoNode;
  if (outcome != Error::kOk && !awaits_creation) return;
  const bool of_children = read.op == Op::kGetChildren || read.op == Op::kGetChildren2;
  table.Add(connection, read.parts.front().path, of_children ? kChildWatch : kDataWatch);
}

Error ChangeWatch(Op op, kv::tree::JuteReader& in, ConnectionId connection, WatchTable& table,
                  std::string& out) {
  const std::string_view path = in.String();
  const int32_t type = in.Int();
  if (!in.ok()) return Error::kMarshalling;
  if (op == Op::kAddWatch) {
    if (type != 0 && type != 1) return Error::kMarshalling;
    table.Add(connection, path, type == 0 ? kPersistentWatch : kRecursiveWatch);
    kv::tree::PutInt(out, 0);
    return Error::kOk;
  }
  constexpr std::array kKindsOfType = {kChildWatch, kDataWatch, kAnyWatch, kPersistentWatch,
                                       kRecursiveWatch};
  if (type < 1 || type > std::ssize(kKindsOfType)) return Error::kMarshalling;
  const WatchKinds kinds = kKindsOfType[static_cast<size_t>(type) - 1];
  const bool found = op == Op::kCheckWatches ? table.Has(connection, path, kinds)
                                             : table.Remove(connection, path, kinds);
  return found ? Error::kOk : Error::kNoWatcher;
}

Error SetWatches(Op op, kv::tree::JuteReader& in, kv::tree::Source& source, ConnectionId connection,
                 WatchTable& table, std::vector<MissedEvent>& missed) {
  struct Watch {
    std::string_view path;
    WatchKinds kind;
    std::optional<EventType> event;
  };
  std::vector<Watch> watches;
  const int64_t seen_zxid = in.Long();
  const size_t last_list = op == Op::kSetWatches2 ? kRecursiveList : kChildList;
  for (size_t list = kDataList; list <= last_list; ++list) {
    for (size_t left = in.Count(); left > 0 && in.ok(); --left) {
      Watch& watch = watches.emplace_back(Watch{in.String(), kKindOfList[list], std::nullopt});
      if (list <= kChildList) watch.event = MissedBy(list, source.Node(watch.path), seen_zxid);
    }
  }
  if (!in.ok()) return Error::kMarshalling;
  if (!source.misses().empty()) return Error::kOk;
  for (const Watch& watch : watches) {
    if (watch.event && !SEEDED_BUG(kMissedEventNotSent)) {
      SIM_REACHED("zookeeper.missed_event_sent");
      missed.push_back({*watch.event, watch.path});
    } else {
      table.Add(connection, watch.path, watch.kind);
    }
  }
  return Error::kOk;
}

}  // namespace conclave::server::zookeeper
