// The expected texts are what etcdctl 3.4.23 printed for the same answers, and etcdctl 3.7 for
// fields and columns that the older one does not have.
#include "client/ctl/print/printer.h"

#include <gtest/gtest.h>

#include <functional>

#include "client/ctl/failure.h"

namespace conclave::ctl {
namespace {

using Say = std::function<void(Printer&)>;

std::string Printed(const PrinterOptions& options, const Say& say) {
  testing::internal::CaptureStdout();
  std::string refusal;
  try {
    say(*MakePrinter(options));
  } catch (const Failure& failure) {
    refusal = std::to_string(failure.status()) + " " + failure.what();
  }
  return testing::internal::GetCapturedStdout() + refusal;
}

std::string Printed(const std::string& format, const Say& say) {
  return Printed(PrinterOptions{.format = format}, say);
}

void SetHeader(wire::ResponseHeader& header, std::int64_t revision) {
  header.set_cluster_id(7801232528081817440U);
  header.set_member_id(13458989633860879742U);
  header.set_revision(revision);
  header.set_raft_term(2);
}

wire::RangeResponse TwoPairs() {
  wire::RangeResponse answer;
  SetHeader(*answer.mutable_header(), 3);
  wire::KeyValue& a = *answer.add_kvs();
  a.set_key("a");
  a.set_value("b");
  a.set_create_revision(2);
  a.set_mod_revision(2);
  a.set_version(1);
  wire::KeyValue& k = *answer.add_kvs();
  k.set_key("k<\"&>\n");
  k.set_value("\x01\xff\u00e9z\u2028\x7f");
  k.set_create_revision(3);
  k.set_mod_revision(3);
  k.set_version(1);
  answer.set_count(2);
  return answer;
}

TEST(PrinterTest, Range) {
  const Say say = [](Printer& printer) { printer.Range(TwoPairs()); };
  EXPECT_EQ(Printed("simple", say), "a\nb\nk<\"&>\n\n\x01\xff\u00e9z\u2028\x7f\n");
  EXPECT_EQ(Printed(PrinterOptions{.hex = true}, say),
            "\\x61\n\\x62\n\\x6b\\x3c\\x22\\x26\\x3e\\x0a\n"
            "\\x01\\xff\\xc3\\xa9\\x7a\\xe2\\x80\\xa8\\x7f\n");
  EXPECT_EQ(Printed(PrinterOptions{.values_only = true}, say), "b\n\x01\xff\u00e9z\u2028\x7f\n");
  EXPECT_EQ(Printed("json", say),
            R"({"header":{"cluster_id":7801232528081817440,"member_id":13458989633860879742,)"
            R"("revision":3,"raft_term":2},"kvs":[{"key":"YQ==","create_revision":2,)"
            R"("mod_revision":2,"version":1,"value":"Yg=="},{"key":"azwiJj4K","create_revision":3,)"
            R"("mod_revision":3,"version":1,"value":"Af/DqXrigKh/"}],"count":2})"
            "\n");
  EXPECT_EQ(Printed("fields", say),
            "\"ClusterID\" : 7801232528081817440\n\"MemberID\" : 13458989633860879742\n"
            "\"Revision\" : 3\n\"RaftTerm\" : 2\n"
            "\"Key\" : \"a\"\n\"CreateRevision\" : 2\n\"ModRevision\" : 2\n\"Version\" : 1\n"
            "\"Value\" : \"b\"\n\"Lease\" : 0\n"
            "\"Key\" : \"k<\\\"&>\\n\"\n\"CreateRevision\" : 3\n\"ModRevision\" : 3\n"
            "\"Version\" : 1\n\"Value\" : \"\\x01\\xff\u00e9z\\u2028\\x7f\"\n\"Lease\" : 0\n"
            "\"More\" : false\n\"Count\" : 2\n");
  EXPECT_EQ(Printed("protobuf", say), TwoPairs().SerializeAsString());
  EXPECT_EQ(Printed("table", say), "4 table not supported as output format");
  EXPECT_EQ(Printed("foo", say), "4 unsupported output format");
}

TEST(PrinterTest, Transactions) {
  const Say say = [](Printer& printer) {
    wire::TxnResponse answer;
    SetHeader(*answer.mutable_header(), 4);
    answer.set_succeeded(true);
    answer.add_responses()->mutable_response_put()->mutable_header()->set_revision(4);
    wire::RangeResponse& range = *answer.add_responses()->mutable_response_range();
    range.mutable_header()->set_revision(4);
    range.add_kvs()->set_key("k");
    range.set_count(1);
    answer.add_responses()->mutable_response_delete_range()->mutable_header()->set_revision(4);
    printer.Txn(answer);
  };
  EXPECT_EQ(Printed("simple", say), "SUCCESS\n\nOK\n\nk\n\n\n0\n");
  EXPECT_EQ(Printed("json", say),
            R"({"header":{"cluster_id":7801232528081817440,"member_id":13458989633860879742,)"
            R"("revision":4,"raft_term":2},"succeeded":true,"responses":[)"
            R"({"Response":{"response_put":{"header":{"revision":4}}}},)"
            R"({"Response":{"response_range":{"header":{"revision":4},"kvs":[{"key":"aw=="}],)"
            R"("count":1}}},{"Response":{"response_delete_range":{"header":{"revision":4}}}}]})"
            "\n");
  EXPECT_EQ(Printed("table", say), "4 table not supported as output format");
}

TEST(PrinterTest, Alarms) {
  const Say say = [](Printer& printer) {
    wire::AlarmResponse answer;
    wire::AlarmMember& alarm = *answer.add_alarms();
    alarm.set_memberid(13458989633860879742U);
    alarm.set_alarm(wire::NOSPACE);
    printer.Alarms(answer);
  };
  EXPECT_EQ(Printed("simple", say), "memberID:13458989633860879742 alarm:NOSPACE\n");
  EXPECT_EQ(Printed("json", say), R"({"alarms":[{"memberID":13458989633860879742,"alarm":1}]})"
                                  "\n");
  EXPECT_EQ(Printed(PrinterOptions{.format = "fields", .hex = true}, say),
            "\"ClusterID\" : 0\n\"MemberID\" : 0\n\"RaftTerm\" : 0\n"
            "\"MemberID\" : bac7efc361f1457e\n\"AlarmType\" : NOSPACE\n\n");
}

TEST(PrinterTest, Roles) {
  const Say say = [](Printer& printer) {
    wire::AuthRoleGetResponse answer;
    const auto add = [&answer](wire::Permission::Type type, const std::string& key,
                               const std::string& end) {
      wire::Permission& permission = *answer.add_perm();
      permission.set_permtype(type);
      permission.set_key(key);
      permission.set_range_end(end);
    };
    add(wire::Permission::READ, "k", "");
    add(wire::Permission::READWRITE, "m", "x");
    add(wire::Permission::WRITE, "pp", "pq");
    add(wire::Permission::WRITE, "z", std::string(1, '\0'));
    printer.Role("r", answer);
  };
  EXPECT_EQ(Printed("simple", say),
            "Role r\nKV Read:\n\tk\n\t[m, x)\n"
            "KV Write:\n\t[m, x)\n\t[pp, pq) (prefix pp)\n\t[z, <open ended>\n");
  const Say root = [](Printer& printer) { printer.Role("root", {}); };
  EXPECT_EQ(Printed("simple", root),
            "Role root\nKV Read:\n\t[, <open ended>\nKV Write:\n\t[, <open ended>\n");
}

TEST(PrinterTest, Leases) {
  const Say grant = [](Printer& printer) {
    wire::LeaseGrantResponse answer;
    SetHeader(*answer.mutable_header(), 3);
    answer.set_id(5007618627105356557);
    answer.set_ttl(100);
    printer.Grant(answer);
  };
  EXPECT_EQ(Printed("simple", grant), "lease 457ea29c1f3e7b0d granted with TTL(100s)\n");
  EXPECT_EQ(Printed("json", grant),
            R"({"cluster_id":7801232528081817440,"member_id":13458989633860879742,"revision":3,)"
            R"("raft_term":2,"ID":5007618627105356557,"TTL":100,"Error":""})"
            "\n");
  const Say time = [](Printer& printer) {
    wire::LeaseTimeToLiveResponse answer;
    SetHeader(*answer.mutable_header(), 5);
    answer.set_id(5007618627105356559);
    answer.set_ttl(99);
    answer.set_grantedttl(100);
    answer.add_keys("l1");
    answer.add_keys("l2");
    printer.TimeToLive(answer, true);
  };
  EXPECT_EQ(Printed("simple", time),
            "lease 457ea29c1f3e7b0f granted with TTL(100s), remaining(99s), "
            "attached keys([l1 l2])\n");
  EXPECT_EQ(Printed("json", time),
            R"({"cluster_id":7801232528081817440,"member_id":13458989633860879742,"revision":5,)"
            R"("raft_term":2,"id":5007618627105356559,"ttl":99,"granted-ttl":100,)"
            R"("keys":["bDE=","bDI="]})"
            "\n");
}

TEST(PrinterTest, Members) {
  const Say say = [](Printer& printer) {
    wire::MemberListResponse answer;
    SetHeader(*answer.mutable_header(), 0);
    wire::Member& member = *answer.add_members();
    member.set_id(13458989633860879742U);
    member.set_name("default");
    member.add_peerurls("http://127.0.0.1:23792");
    member.add_clienturls("http://127.0.0.1:23791");
    printer.Members(answer);
  };
  EXPECT_EQ(Printed("simple", say),
            "bac7efc361f1457e, started, default, http://127.0.0.1:23792, http://127.0.0.1:23791, "
            "false\n");
  EXPECT_EQ(Printed("table", say), &R"(
┌──────────────────┬─────────┬─────────┬────────────────────────┬────────────────────────┬────────────┐
│        ID        │ STATUS  │  NAME   │       PEER ADDRS       │      CLIENT ADDRS      │ IS LEARNER │
├──────────────────┼─────────┼─────────┼────────────────────────┼────────────────────────┼────────────┤
│ bac7efc361f1457e │ started │ default │ http://127.0.0.1:23792 │ http://127.0.0.1:23791 │      false │
└──────────────────┴─────────┴─────────┴────────────────────────┴────────────────────────┴────────────┘
)"[1]);
  EXPECT_EQ(Printed(PrinterOptions{.format = "json", .hex = true}, say),
            R"({"header":{"cluster_id":"6c438ba6ce8a0f60","member_id":"bac7efc361f1457e",)"
            R"("raft_term":2},"members":[{"ID":"bac7efc361f1457e","name":"default",)"
            R"("peerURLs":["http://127.0.0.1:23792"],"clientURLs":["http://127.0.0.1:23791"]}]})"
            "\n");
}

TEST(PrinterTest, Endpoints) {
  const Say status = [](Printer& printer) {
    EndpointStatus each{.endpoint = "localhost:2379", .status = {}};
    SetHeader(*each.status.mutable_header(), 5);
    each.status.set_version("3.7.0");
    each.status.set_storageversion("3.7.0");
    each.status.set_dbsize(24576);
    each.status.set_dbsizeinuse(16384);
    each.status.set_dbsizequota(2147483648);
    each.status.set_leader(13458989633860879742U);
    each.status.set_raftindex(20);
    each.status.set_raftappliedindex(20);
    each.status.set_raftterm(5);
    printer.Status({each});
  };
  EXPECT_EQ(Printed("simple", status),
            "localhost:2379, bac7efc361f1457e, 3.7.0, 3.7.0, 25 kB, 16 kB, 34%, 2.1 GB, true, "
            "false, 5, 20, 20, , , false\n");
  EXPECT_EQ(Printed("protobuf", status), "4 protobuf not supported as output format");
  const Say health = [](Printer& printer) {
    printer.Health({{.endpoint = "127.0.0.1:23791",
                     .healthy = true,
                     .took = std::chrono::nanoseconds(2'142'097),
                     .error = ""}});
  };
  EXPECT_EQ(Printed("json", health),
            R"([{"endpoint":"127.0.0.1:23791","health":true,"took":"2.142097ms"}])"
            "\n");
  EXPECT_EQ(Printed("fields", health),
            "\"Endpoint\" : \"127.0.0.1:23791\"\n\"Health\" : true\n\"Took\" : 2.142097ms\n"
            "\"Error\" : \n\n");
}

TEST(PrinterTest, SnapshotFiles) {
  const Say snapshot = [](Printer& printer) {
    printer.Snapshot({.hash = 3'916'167'247,
                      .revision = 396,
                      .keys = 40,
                      .size = 1'105'920,
                      .version = "3.7.0"});
  };
  EXPECT_EQ(Printed("simple", snapshot), "e96bf84f, 396, 40, 1.1 MB, 3.7.0\n");
  EXPECT_EQ(Printed("json", snapshot),
            R"({"hash":3916167247,"revision":396,"totalKey":40,"totalSize":1105920,)"
            R"("version":"3.7.0"})"
            "\n");
  EXPECT_EQ(Printed("fields", snapshot),
            "\"Hash\" : 3916167247\n\"Revision\" : 396\n\"Keys\" : 40\n\"Size\" : 1105920\n"
            "\"Version\" : 3.7.0\n");
}

}  // namespace
}  // namespace conclave::ctl
