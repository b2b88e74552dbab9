#include <fmt/format.h>

#include <span>

#include "absl/strings/str_join.h"
#include "client/ctl/go_text.h"
#include "client/ctl/key_range.h"
#include "client/ctl/print/printer.h"
#include "client/ctl/terminal_text.h"

namespace conclave::ctl {
namespace {

std::string HexBytes(std::string_view bytes) {
  std::string text;
  for (const char c : bytes) text += fmt::format("\\x{:02x}", static_cast<unsigned char>(c));
  return text;
}

void PrintLines(const Rows& rows) {
  std::string text;
  for (const auto& row : std::span(rows).subspan(1)) {
    text += PrintableName(absl::StrJoin(row, ", ")) + "\n";
  }
  Print(text);
}

// A few words a line, for people and for `while read`.
class SimplePrinter : public Printer {
 public:
  SimplePrinter(bool hex, bool values_only)
      : Printer("simple"), hex_(hex), values_only_(values_only) {}

  void Range(const wire::RangeResponse& answer) override { Print(TextOf(answer)); }
  void Put(const wire::PutResponse& answer) override { Print(TextOf(answer)); }
  void Delete(const wire::DeleteRangeResponse& answer) override { Print(TextOf(answer)); }
  void Txn(const wire::TxnResponse& answer) override {
    std::string text = answer.succeeded() ? "SUCCESS\n" : "FAILURE\n";
    for (const wire::ResponseOp& each : answer.responses()) {
      text += "\n";
      if (each.has_response_range()) text += TextOf(each.response_range());
      if (each.has_response_put()) text += TextOf(each.response_put());
      if (each.has_response_delete_range()) text += TextOf(each.response_delete_range());
    }
    Print(text);
  }
  void Watch(const wire::WatchResponse& answer) override {
    std::string text;
    for (const wire::Event& event : answer.events()) {
      text += event.type() == wire::Event::DELETE ? "DELETE\n" : "PUT\n";
      if (event.has_prev_kv()) text += Pair(event.prev_kv());
      text += Pair(event.kv());
    }
    Print(text);
  }

  void Grant(const wire::LeaseGrantResponse& answer) override {
    Print(fmt::format("lease {:016x} granted with TTL({}s)\n", answer.id(), answer.ttl()));
  }
  void Revoke(std::int64_t id, const wire::LeaseRevokeResponse&) override {
    Print(fmt::format("lease {:016x} revoked\n", id));
  }
  void KeepAlive(const wire::LeaseKeepAliveResponse& answer) override {
    Print(fmt::format("lease {:016x} keepalived with TTL({})\n", answer.id(), answer.ttl()));
  }
  void TimeToLive(const wire::LeaseTimeToLiveResponse& answer, bool keys) override {
    if (answer.grantedttl() == 0 && answer.ttl() == -1) {
      Print(fmt::format("lease {:016x} already expired\n", answer.id()));
      return;
    }
    const std::string attached =
        keys ? ", attached keys([" + PrintableName(absl::StrJoin(answer.keys(), " ")) + "])" : "";
    Print(fmt::format("lease {:016x} granted with TTL({}s), remaining({}s){}\n", answer.id(),
                      answer.grantedttl(), answer.ttl(), attached));
  }
  void Leases(const wire::LeaseLeasesResponse& answer) override {
    std::string text = fmt::format("found {} leases\n", answer.leases_size());
    for (const wire::LeaseStatus& lease : answer.leases()) {
      text += fmt::format("{:016x}\n", lease.id());
    }
    Print(text);
  }

  void Members(const wire::MemberListResponse& answer) override { PrintLines(MemberRows(answer)); }
  void MemberAdded(const wire::MemberAddResponse& answer) override {
    Print(fmt::format("Member {:16x} added{}to cluster {:16x}\n", answer.member().id(),
                      answer.member().islearner() ? " as learner " : " ",
                      answer.header().cluster_id()));
  }
  void MembersChanged(std::string_view text, const wire::MemberListResponse&) override {
    PrintLine(text);
  }
  void LeaderMoved(std::string_view text, const wire::MoveLeaderResponse&) override {
    PrintLine(text);
  }
  void Alarms(const wire::AlarmResponse& answer) override {
    std::string text;
    for (const wire::AlarmMember& alarm : answer.alarms()) {
      text += fmt::format("memberID:{} alarm:{}\n", alarm.memberid(), NameOf(alarm.alarm()));
    }
    Print(text);
  }
  void Downgrade(std::string_view text, const wire::DowngradeResponse&) override {
    PrintLine(text);
  }

  void AuthChanged(std::string_view text, const wire::AuthEnableResponse&) override {
    PrintLine(PrintableName(text));
  }
  void AuthStatus(const wire::AuthStatusResponse& answer) override {
    Print(fmt::format("Authentication Status: {}\nAuthRevision: {}\n", answer.enabled(),
                      answer.authrevision()));
  }
  void User(const std::string& name, const wire::AuthUserGetResponse& answer) override {
    std::string text = fmt::format("User: {}\nRoles:", PrintableName(name));
    for (const std::string& role : answer.roles()) text += " " + PrintableName(role);
    PrintLine(text);
  }
  void Users(const wire::AuthUserListResponse& answer) override { PrintEach(answer.users()); }
  void Role(const std::string& name, const wire::AuthRoleGetResponse& answer) override {
    // Nobody grants root anything: it may do everything.
    const bool all = name == "root" && answer.perm().empty();
    const std::string any = all ? "\t[, <open ended>\n" : "";
    Print(fmt::format("Role {}\nKV Read:\n{}{}KV Write:\n{}{}", PrintableName(name), any,
                      Ranges(answer, wire::Permission::READ), any,
                      Ranges(answer, wire::Permission::WRITE)));
  }
  void Roles(const wire::AuthRoleListResponse& answer) override { PrintEach(answer.roles()); }

  void Health(const std::vector<EndpointHealth>& endpoints) override {
    for (const EndpointHealth& each : endpoints) {
      if (each.error.empty()) {
        Print(fmt::format("{} is healthy: successfully committed proposal: took = {}\n",
                          each.endpoint, DurationText(each.took)));
      } else {
        PrintError("{} is unhealthy: failed to commit proposal: {}\n", each.endpoint, each.error);
      }
    }
  }
  void Status(const std::vector<EndpointStatus>& endpoints) override {
    PrintLines(StatusRows(endpoints));
  }
  void Hashes(const std::vector<EndpointHash>& endpoints) override {
    PrintLines(HashRows(endpoints));
  }
  void Snapshot(const SnapshotNumbers& snapshot) override { PrintLines(SnapshotRows(snapshot)); }

 private:
  static void PrintLine(std::string_view text) { Print(std::string(text) + "\n"); }
  template <typename Strings>
  static void PrintEach(const Strings& lines) {
    std::string text;
    for (const std::string& line : lines) text += PrintableName(line) + "\n";
    Print(text);
  }

  // The keys that the role may read, or write.
  static std::string Ranges(const wire::AuthRoleGetResponse& role, wire::Permission::Type type) {
    std::string text;
    for (const wire::Permission& permission : role.perm()) {
      if (permission.permtype() != type && permission.permtype() != wire::Permission::READWRITE) {
        continue;
      }
      const std::string& key = permission.key();
      const std::string& end = permission.range_end();
      text += "\t";
      if (end.empty()) {
        text += PrintableName(key);
      } else if (end == kNoLimit) {
        text += fmt::format("[{}, <open ended>", PrintableName(key));
      } else {
        text += fmt::format("[{}, {})", PrintableName(key), PrintableName(end));
      }
      if (!key.empty() && !end.empty() && end == EndOfPrefix(key)) {
        text += fmt::format(" (prefix {})", PrintableName(key));
      }
      text += "\n";
    }
    return text;
  }

  std::string TextOf(const wire::RangeResponse& answer) const { return Pairs(answer.kvs()); }
  std::string TextOf(const wire::PutResponse& answer) const {
    return "OK\n" + (answer.has_prev_kv() ? Pair(answer.prev_kv()) : "");
  }
  std::string TextOf(const wire::DeleteRangeResponse& answer) const {
    return std::to_string(answer.deleted()) + "\n" + Pairs(answer.prev_kvs());
  }

  template <typename List>
  std::string Pairs(const List& pairs) const {
    std::string text;
    for (const wire::KeyValue& pair : pairs) text += Pair(pair);
    return text;
  }
  std::string Pair(const wire::KeyValue& pair) const {
    const std::string value = (hex_ ? HexBytes(pair.value()) : pair.value()) + "\n";
    if (values_only_) return value;
    return (hex_ ? HexBytes(pair.key()) : PrintableName(pair.key())) + "\n" + value;
  }

  const bool hex_;
  const bool values_only_;
};

}  // namespace

std::unique_ptr<Printer> MakeSimplePrinter(bool hex, bool values_only) {
  return std::make_unique<SimplePrinter>(hex, values_only);
}

}  // namespace conclave::ctl
