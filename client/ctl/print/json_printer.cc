#include <fmt/format.h>

#include <nlohmann/json.hpp>

#include "absl/strings/escaping.h"
#include "absl/strings/str_replace.h"
#include "client/ctl/go_text.h"
#include "client/ctl/print/printer.h"

namespace conclave::ctl {
namespace {

// Members in the order in which they are set, as Go writes them.
using Json = nlohmann::ordered_json;

// Go leaves out what has its default value.
template <typename T>
void Set(Json& object, const char* name, const T& value) {
  if (value != T()) object[name] = value;
}
void SetBytes(Json& object, const char* name, const std::string& bytes) {
  if (!bytes.empty()) object[name] = absl::Base64Escape(bytes);
}
template <typename Strings>
void SetStrings(Json& object, const char* name, const Strings& strings) {
  for (const std::string& each : strings) object[name].push_back(each);
}

void PrintJson(const Json& json) {
  // Go writes what HTML could misread as numbers. These characters stand in strings only.
  PrintJsonText(absl::StrReplaceAll(json.dump(-1, ' ', false, Json::error_handler_t::replace),
                                    {{"<", "\\u003c"},
                                     {">", "\\u003e"},
                                     {"&", "\\u0026"},
                                     {"\u2028", "\\u2028"},
                                     {"\u2029", "\\u2029"}}) +
                "\n");
}

void SetHeader(Json& object, const wire::ResponseHeader& header) {
  Set(object, "cluster_id", header.cluster_id());
  Set(object, "member_id", header.member_id());
  Set(object, "revision", header.revision());
  Set(object, "raft_term", header.raft_term());
}

Json HeaderOf(const wire::ResponseHeader& header) {
  Json json = Json::object();
  SetHeader(json, header);
  return json;
}

// How most answers begin. Some of a store's have no header.
template <typename Answer>
Json Begun(const Answer& answer) {
  Json json = Json::object();
  if (answer.has_header()) json["header"] = HeaderOf(answer.header());
  return json;
}

Json PairOf(const wire::KeyValue& pair) {
  Json json = Json::object();
  SetBytes(json, "key", pair.key());
  Set(json, "create_revision", pair.create_revision());
  Set(json, "mod_revision", pair.mod_revision());
  Set(json, "version", pair.version());
  SetBytes(json, "value", pair.value());
  Set(json, "lease", pair.lease());
  return json;
}

Json JsonOf(const wire::RangeResponse& answer) {
  Json json = Begun(answer);
  for (const wire::KeyValue& pair : answer.kvs()) json["kvs"].push_back(PairOf(pair));
  Set(json, "more", answer.more());
  Set(json, "count", answer.count());
  return json;
}

Json JsonOf(const wire::PutResponse& answer) {
  Json json = Begun(answer);
  if (answer.has_prev_kv()) json["prev_kv"] = PairOf(answer.prev_kv());
  return json;
}

Json JsonOf(const wire::DeleteRangeResponse& answer) {
  Json json = Begun(answer);
  Set(json, "deleted", answer.deleted());
  for (const wire::KeyValue& pair : answer.prev_kvs()) json["prev_kvs"].push_back(PairOf(pair));
  return json;
}

Json JsonOf(const wire::TxnResponse& answer) {
  Json json = Begun(answer);
  Set(json, "succeeded", answer.succeeded());
  for (const wire::ResponseOp& each : answer.responses()) {
    Json inner = Json::object();
    if (each.has_response_range()) inner["response_range"] = JsonOf(each.response_range());
    if (each.has_response_put()) inner["response_put"] = JsonOf(each.response_put());
    if (each.has_response_delete_range()) {
      inner["response_delete_range"] = JsonOf(each.response_delete_range());
    }
    if (each.has_response_txn()) inner["response_txn"] = JsonOf(each.response_txn());
    json["responses"].push_back({{"Response", std::move(inner)}});
  }
  return json;
}

Json MemberOf(const wire::Member& member, bool hex) {
  Json json = Json::object();
  if (hex) {
    json["ID"] = fmt::format("{:x}", member.id());
  } else {
    Set(json, "ID", member.id());
  }
  Set(json, "name", member.name());
  SetStrings(json, "peerURLs", member.peerurls());
  SetStrings(json, "clientURLs", member.clienturls());
  Set(json, "isLearner", member.islearner());
  return json;
}

Json StatusOf(const wire::StatusResponse& status) {
  Json json{{"header", HeaderOf(status.header())}};
  Set(json, "version", status.version());
  Set(json, "dbSize", status.dbsize());
  Set(json, "leader", status.leader());
  Set(json, "raftIndex", status.raftindex());
  Set(json, "raftTerm", status.raftterm());
  Set(json, "raftAppliedIndex", status.raftappliedindex());
  SetStrings(json, "errors", status.errors());
  Set(json, "dbSizeInUse", status.dbsizeinuse());
  Set(json, "isLearner", status.islearner());
  Set(json, "storageVersion", status.storageversion());
  Set(json, "dbSizeQuota", status.dbsizequota());
  if (status.has_downgradeinfo()) {
    json["downgradeInfo"] = Json::object();
    Set(json["downgradeInfo"], "enabled", status.downgradeinfo().enabled());
    Set(json["downgradeInfo"], "targetVersion", status.downgradeinfo().targetversion());
  }
  return json;
}

// One line for each answer, keys and values in base64.
class JsonPrinter : public Printer {
 public:
  explicit JsonPrinter(bool hex) : Printer("json"), hex_(hex) {}

  void Range(const wire::RangeResponse& answer) override { PrintJson(JsonOf(answer)); }
  void Put(const wire::PutResponse& answer) override { PrintJson(JsonOf(answer)); }
  void Delete(const wire::DeleteRangeResponse& answer) override { PrintJson(JsonOf(answer)); }
  void Txn(const wire::TxnResponse& answer) override { PrintJson(JsonOf(answer)); }
  void Watch(const wire::WatchResponse& answer) override {
    Json events;
    for (const wire::Event& event : answer.events()) {
      Json json = Json::object();
      Set(json, "type", static_cast<int>(event.type()));
      json["kv"] = PairOf(event.kv());
      if (event.has_prev_kv()) json["prev_kv"] = PairOf(event.prev_kv());
      events.push_back(std::move(json));
    }
    PrintJson({{"Header", HeaderOf(answer.header())},
               {"Events", std::move(events)},
               {"CompactRevision", answer.compact_revision()},
               {"Canceled", answer.canceled()},
               {"Created", answer.created()},
               {"CancelReason", answer.cancel_reason()}});
  }

  void Grant(const wire::LeaseGrantResponse& answer) override {
    Json json = HeaderOf(answer.header());
    json["ID"] = answer.id();
    json["TTL"] = answer.ttl();
    json["Error"] = answer.error();
    PrintJson(json);
  }
  void Revoke(std::int64_t, const wire::LeaseRevokeResponse& answer) override {
    PrintJson({{"header", HeaderOf(answer.header())}});
  }
  void KeepAlive(const wire::LeaseKeepAliveResponse& answer) override {
    Json json = HeaderOf(answer.header());
    json["ID"] = answer.id();
    json["TTL"] = answer.ttl();
    PrintJson(json);
  }
  void TimeToLive(const wire::LeaseTimeToLiveResponse& answer, bool) override {
    Json json = HeaderOf(answer.header());
    json["id"] = answer.id();
    json["ttl"] = answer.ttl();
    json["granted-ttl"] = answer.grantedttl();
    json["keys"] = nullptr;
    for (const std::string& key : answer.keys()) json["keys"].push_back(absl::Base64Escape(key));
    PrintJson(json);
  }
  void Leases(const wire::LeaseLeasesResponse& answer) override {
    Json json = HeaderOf(answer.header());
    json["leases"] = Json::array();
    for (const wire::LeaseStatus& lease : answer.leases()) {
      json["leases"].push_back({{"id", lease.id()}});
    }
    PrintJson(json);
  }

  void Members(const wire::MemberListResponse& answer) override {
    Json json{{"header", HeaderOf(answer.header())}};
    if (hex_) {
      json["header"]["cluster_id"] = fmt::format("{:x}", answer.header().cluster_id());
      json["header"]["member_id"] = fmt::format("{:x}", answer.header().member_id());
    }
    for (const wire::Member& member : answer.members()) {
      json["members"].push_back(MemberOf(member, hex_));
    }
    PrintJson(json);
  }
  void MemberAdded(const wire::MemberAddResponse& answer) override {
    Json json = Begun(answer);
    json["member"] = MemberOf(answer.member(), /*hex=*/false);
    AddMembers(answer.members(), json);
    PrintJson(json);
  }
  void MembersChanged(std::string_view, const wire::MemberListResponse& answer) override {
    Json json = Begun(answer);
    AddMembers(answer.members(), json);
    PrintJson(json);
  }
  void LeaderMoved(std::string_view, const wire::MoveLeaderResponse& answer) override {
    PrintJson(Begun(answer));
  }
  void Alarms(const wire::AlarmResponse& answer) override {
    Json json = Begun(answer);
    for (const wire::AlarmMember& alarm : answer.alarms()) {
      Json each = Json::object();
      Set(each, "memberID", alarm.memberid());
      Set(each, "alarm", static_cast<int>(alarm.alarm()));
      json["alarms"].push_back(std::move(each));
    }
    PrintJson(json);
  }
  void Downgrade(std::string_view, const wire::DowngradeResponse& answer) override {
    Json json = Begun(answer);
    Set(json, "version", answer.version());
    PrintJson(json);
  }

  void AuthChanged(std::string_view, const wire::AuthEnableResponse& answer) override {
    PrintJson(Begun(answer));
  }
  void AuthStatus(const wire::AuthStatusResponse& answer) override {
    Json json = Begun(answer);
    Set(json, "enabled", answer.enabled());
    Set(json, "authRevision", answer.authrevision());
    PrintJson(json);
  }
  void User(const std::string&, const wire::AuthUserGetResponse& answer) override {
    Json json = Begun(answer);
    SetStrings(json, "roles", answer.roles());
    PrintJson(json);
  }
  void Users(const wire::AuthUserListResponse& answer) override {
    Json json = Begun(answer);
    SetStrings(json, "users", answer.users());
    PrintJson(json);
  }
  void Role(const std::string&, const wire::AuthRoleGetResponse& answer) override {
    Json json = Begun(answer);
    for (const wire::Permission& permission : answer.perm()) {
      Json each = Json::object();
      Set(each, "permType", static_cast<int>(permission.permtype()));
      SetBytes(each, "key", permission.key());
      SetBytes(each, "range_end", permission.range_end());
      json["perm"].push_back(std::move(each));
    }
    PrintJson(json);
  }
  void Roles(const wire::AuthRoleListResponse& answer) override {
    Json json = Begun(answer);
    SetStrings(json, "roles", answer.roles());
    PrintJson(json);
  }

  void Health(const std::vector<EndpointHealth>& endpoints) override {
    Json json = Json::array();
    for (const EndpointHealth& each : endpoints) {
      json.push_back({{"endpoint", each.endpoint},
                      {"health", each.healthy},
                      {"took", DurationText(each.took)}});
      Set(json.back(), "error", each.error);
    }
    PrintJson(json);
  }
  void Status(const std::vector<EndpointStatus>& endpoints) override {
    Json json = Json::array();
    for (const auto& [endpoint, status] : endpoints) {
      json.push_back({{"Endpoint", endpoint}, {"Status", StatusOf(status)}});
    }
    PrintJson(json);
  }
  void Hashes(const std::vector<EndpointHash>& endpoints) override {
    Json json = Json::array();
    for (const auto& [endpoint, hash] : endpoints) {
      Json inner{{"header", HeaderOf(hash.header())}};
      Set(inner, "hash", hash.hash());
      Set(inner, "compact_revision", hash.compact_revision());
      Set(inner, "hash_revision", hash.hash_revision());
      json.push_back({{"Endpoint", endpoint}, {"HashKV", std::move(inner)}});
    }
    PrintJson(json);
  }
  void Snapshot(const SnapshotNumbers& snapshot) override {
    PrintJson({{"hash", snapshot.hash},
               {"revision", snapshot.revision},
               {"totalKey", snapshot.keys},
               {"totalSize", snapshot.size},
               {"version", snapshot.version}});
  }

 private:
  template <typename Members>
  static void AddMembers(const Members& members, Json& json) {
    for (const wire::Member& member : members) {
      json["members"].push_back(MemberOf(member, /*hex=*/false));
    }
  }

  const bool hex_;
};

}  // namespace

std::unique_ptr<Printer> MakeJsonPrinter(bool hex) { return std::make_unique<JsonPrinter>(hex); }

}  // namespace conclave::ctl
