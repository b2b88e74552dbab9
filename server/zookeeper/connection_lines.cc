#include "server/zookeeper/words.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "fmt/format.h"
#include "kvstore/tree/protocol.h"

namespace conclave::server::zookeeper {
namespace {

constexpr int kLinesPerPart = 256;

// Returns ZooKeeper's abbreviation of a connection's last operation.
std::string_view AbbreviationOf(std::optional<tree::Op> op) {
  using enum tree::Op;
  using Named = std::pair<tree::Op, std::string_view>;
  static constexpr Named kNames[] = {{kPing, "PING"},          {kCreate, "CREA"},
                                     {kCreate2, "CREA"},       {kCreateContainer, "CREA"},
                                     {kCreateTtl, "CREA"},     {kDelete, "DELE"},
                                     {kExists, "EXIS"},        {kGetData, "GETD"},
                                     {kSetData, "SETD"},       {kGetAcl, "GETA"},
                                     {kSetAcl, "SETA"},        {kGetChildren, "GETC"},
                                     {kGetChildren2, "GETC"},  {kSync, "SYNC"},
                                     {kCheck, "CHEC"},         {kMulti, "MULT"},
                                     {kMultiRead, "MLTR"},     {kSetWatches, "SETW"},
                                     {kSetWatches2, "SETW"},   {kAddWatch, "ADDW"},
                                     {kCheckWatches, "CHKW"},  {kRemoveWatches, "REMW"},
                                     {kGetEphemerals, "GETE"}, {kGetAllChildrenNumber, "GETACN"},
                                     {kCloseSession, "CLOS"}};
  if (!op) return "SESS";
  const Named* const found = std::ranges::find(kNames, *op, &Named::first);
  return found != std::end(kNames) ? found->second : "NA";
}

std::string EndpointOf(const Connection& connection) {
  const std::string& address = connection.peer().address;
  const bool is_ipv6 = address.find(':') != std::string::npos;
  return fmt::format("/{}:{}", is_ipv6 ? "[" + address + "]" : address, connection.port());
}

std::string SessionFields(const Context& context, const Connection& connection) {
  const ConnectionStats& activity = connection.activity();
  const int64_t wall_ms = context.node->clock().WallMilliseconds();
  const auto wall_ms_of = [&](Instant at) { return wall_ms - ToMilliseconds(context.Now() - at); };
  const int64_t replies = std::max<int64_t>(static_cast<int64_t>(activity.replies), 1);
  return fmt::format(
      ",sid=0x{:x},lop={},est={},to={},lcxid=0x{:x},lzxid=0x{:x},lresp={},llat={},minlat={},"
      "avglat={},maxlat={}",
      connection.session().id, AbbreviationOf(activity.last_op), wall_ms_of(activity.established),
      connection.session().timeout_ms, activity.last_xid, activity.last_zxid,
      wall_ms_of(activity.last_reply), ToMilliseconds(activity.last_latency),
      ToMilliseconds(activity.latency_min), ToMilliseconds(activity.latency_sum) / replies,
      ToMilliseconds(activity.latency_max));
}

std::string LineOf(const Context& context, const Connection& connection, ConnectionForm form) {
  const int64_t session = connection.session().id;
  if (form == ConnectionForm::kDump) {
    return fmt::format("\tip: {} sessionId: 0x{:x}\n", EndpointOf(connection), session);
  }
  const ConnectionStats& activity = connection.activity();
  const bool with_session = form == ConnectionForm::kCons && session != 0;
  return fmt::format(" {}[1](queued={},recved={},sent={}{})\n", EndpointOf(connection),
                     connection.queued(), activity.received,
                     activity.replies + activity.notifications,
                     with_session ? SessionFields(context, connection) : "");
}

}  // namespace

AnswerSection ConnectionLines(const Service* service, ConnectionForm form) {
  // Later connections are left out, or the list might never end.
  const ConnectionId last =
      service->connections().empty() ? 0 : service->connections().rbegin()->first;
  return [service, form, last, after = ConnectionId{0}](const OnAnswerPart& done) mutable {
    auto next = service->connections().upper_bound(after);
    const auto end = service->connections().upper_bound(last);
    std::string text;
    for (int left = kLinesPerPart; next != end && left > 0; ++next, --left) {
      text += LineOf(service->context(), *next->second, form);
      after = next->first;
    }
    done({.text = std::move(text), .is_last = next == end});
  };
}

}  // namespace conclave::server::zookeeper
