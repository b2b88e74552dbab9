// Saved histories: their format, and the errors for files that are truncated or corrupt.
#include "jepsen-style-tests/tools/chaos/clients/history_file.h"

#include <fmt/format.h>

#include <algorithm>
#include <sstream>
#include <string>

#include "base/crc32c.h"
#include "base/text.h"
#include "gtest/gtest.h"

namespace conclave::chaos {
namespace {

// Format 1, with one record of each kind. Later releases must still read it.
constexpr char kRecords[] = R"({"is":"history","format":1,"began_ns":5}
{"is":"instance","workload":"watch","doubt":"","initial_balances":[["a",10]],"config_name":"app","operated_leases":[7],"never_caught_up":"","repeats_requests":true}
{"is":"zookeeper","root":"/t"}
{"is":"transaction","id":1,"process":2,"called_ns":3,"returned_ns":4,"outcome":"ok","micro_ops":[{"kind":"read","key":"a","value":0,"observed":[5,6]}]}
{"is":"bank-transfer","id":1,"process":2,"called_ns":3,"returned_ns":4,"outcome":"fail","from":"a","to":"b","amount":5}
{"is":"bank-read","id":1,"process":2,"called_ns":3,"returned_ns":4,"balances":[["a",5]]}
{"is":"config-observation","process":1,"at_ns":2,"revision":3,"value":"{}","layer":"eu","at_rest":true,"has_refused":true,"processes_died":true}
{"is":"config-publication","process":1,"called_ns":2,"returned_ns":3,"based_on":4,"text":"{}","at_once":true}
{"is":"lease-grant","called_ns":1,"returned_ns":2,"outcome":"info","lease":9223372036854775807,"ttl_s":3}
{"is":"lease-keepalive","called_ns":1,"returned_ns":2,"outcome":"ok","lease":7,"ttl_s":3}
{"is":"lease-revoke","called_ns":1,"returned_ns":2,"outcome":"ok","lease":7,"revision":3}
{"is":"lock-acquisition","process":1,"called_ns":2,"returned_ns":3,"name":"a","key":"a/7","token":4,"revision":5,"kept_until_ns":6}
{"is":"lock-held","process":1,"at_ns":2,"lock_key":"a/7","lease":7,"ttl_s":3}
{"is":"fenced-update","id":1,"process":2,"called_ns":3,"returned_ns":4,"outcome":"ok","lock_key":"a/7","token":5,"target":"b","value":"c","succeeded":true,"revision":6}
{"is":"register-operation","id":1,"process":2,"called_ns":3,"returned_ns":4,"outcome":"ok","kind":"cas","key":"a","value":"\u0000\u0080\u00ff","expected":null,"succeeded":true}
{"is":"once-write","id":1,"process":2,"called_ns":3,"returned_ns":4,"outcome":"ok","key":"a","value":"b","attempts":2,"revision":5,"response":"c","repeated":[{"same":false,"outcome":"fail","response":"","refused_as_other":true}],"rejected_for_other_user":true}
{"is":"zookeeper-connection","process":1,"opened_ns":2,"seen_zxid":3,"resumes":true,"session":4,"timeout_ms":5,"expired_ns":0,"requests":[{"op":15,"parts":[{"op":15,"path":"/t","data":"a","mode":1,"version":-1,"watch":false}],"xid":1,"sent_ns":6}],"frames":[{"xid":1,"zxid":7,"received_ns":8,"malformed":false,"results":[{"error":-110,"text":"/t","names":["b"],"count":9,"stat":{"czxid":1,"mzxid":2,"pzxid":3,"version":4,"cversion":5,"aversion":6,"owner":7,"data_length":8,"children":9}}],"event":3,"path":"/t"}]}
{"is":"watcher","id":1,"synced_revision":9}
{"is":"watch-attempt","request":"key: \"a\" start_revision: 8 "}
{"is":"watch-response","received_ns":1,"response":"header { revision: 9 } events { kv { key: \"\\377\" } } "}
{"is":"store","before":7,"complete":true,"stream_error":{"anomaly":"watch-gap","explanation":"why","at_ns":1},"final_revision":9,"final_keys":[["a",9]]}
{"is":"acknowledged-write","process":1,"called_ns":2,"returned_ns":3,"kind":"delete","key":"a","range_end":"b","value":"","lease":0,"revision":9,"revision_before":8}
{"is":"revision","revision":9,"seen_ns":1,"events":[{"key":"a","value":"b","is_delete":false,"lease":7,"create_revision":9,"version":1}]}
{"is":"revision","revision":20,"seen_ns":2,"events":[]}
)";

std::string WithEnd(const std::string& records) {
  return records +
         fmt::format(R"({{"is":"end","lines":{},"crc32c":{}}})", std::ranges::count(records, '\n'),
                     Crc32c(records)) +
         "\n";
}

absl::StatusOr<RunHistory> LoadText(const std::string& text) {
  std::istringstream in(text);
  return LoadHistory(in);
}

std::string ErrorOf(const std::string& text) {
  const absl::Status status = LoadText(text).status();
  return std::string(MessageOf(status));
}

std::string RecordsWith(const std::string& from, const std::string& to) {
  std::string records = kRecords;
  return records.replace(records.find(from), from.size(), to);
}

TEST(HistoryFileTest, SavesExactlyWhatItLoaded) {
  const absl::StatusOr<RunHistory> history = LoadText(WithEnd(kRecords));
  ASSERT_TRUE(history.ok()) << history.status();
  const InstanceHistory& instance = history->instances.at(0);
  EXPECT_EQ(instance.evidence.registers.at(0).value, std::string("\0\x80\xff", 3));
  EXPECT_EQ(instance.evidence.registers.at(0).kind, checker::RegisterKind::kCompareAndSet);
  EXPECT_EQ(instance.store->log.At(9).at(0).value, "b");
  std::ostringstream out;
  SaveHistory(*history, out);
  EXPECT_EQ(out.str(), WithEnd(kRecords));
}

TEST(HistoryFileTest, RejectsEveryTruncationAndEveryChangedByte) {
  const std::string file = WithEnd(kRecords);
  // The last byte is the final line break, which holds no data.
  for (size_t i = 0; i + 1 < file.size(); ++i) {
    EXPECT_FALSE(LoadText(file.substr(0, i)).ok()) << i;
    std::string changed = file;
    changed[i] ^= 1;
    EXPECT_FALSE(LoadText(changed).ok()) << i;
  }
}

TEST(HistoryFileTest, ErrorsNameTheCause) {
  EXPECT_EQ(ErrorOf(""), "the file is empty: the run ended before it saved its history");
  EXPECT_EQ(ErrorOf("[1]\n"), "line 1 is not the header of a history");
  EXPECT_EQ(ErrorOf(kRecords), "the file is truncated: line 24 is not its end record");
  EXPECT_EQ(ErrorOf(WithEnd(kRecords) + WithEnd(kRecords)),
            "the file is corrupt: checksum mismatch");
  EXPECT_EQ(ErrorOf(WithEnd(RecordsWith("\"format\":1", "\"format\":2"))),
            "the file has format 2, but this release reads format 1");
  EXPECT_EQ(ErrorOf(WithEnd(RecordsWith("\"watch\"", "\"queue\""))),
            "line 2 is invalid: unknown workload \"queue\"");
  EXPECT_EQ(ErrorOf(WithEnd(RecordsWith("\"bank-read\"", "\"other\""))),
            "line 6 is invalid: unexpected record \"other\"");
  EXPECT_EQ(ErrorOf(WithEnd(RecordsWith("\"revision\":20", "\"revision\":3"))),
            "line 24 is invalid: revisions out of order");
}

}  // namespace
}  // namespace conclave::chaos
