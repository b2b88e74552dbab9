// What a name server says of the members of a new cluster.
#include <string>

#include "base/check.h"
#include "jepsen-style-tests/fuzz/target.h"
#include "server/bootstrap/srv_records.h"

namespace conclave::fuzz::srv_answer {
namespace {

void Run(std::string_view input) {
  const auto records = server::ParseSrvAnswer(std::string(input));
  CHECK(records.ok() || absl::IsDataLoss(records.status()));
  if (!records.ok()) return;
  for (const server::SrvRecord& record : *records) {
    CHECK(!record.host.empty() && record.host.find('\0') == std::string::npos);
  }
}

std::vector<std::string> Seeds() {
  using std::string_literals::operator""s;
  const std::string question = "\x0c_etcd-server\x04_tcp\x03org\0\0\x21\0\1"s;
  const std::string record = "\xc0\x0c\0\x21\0\1\0\0\0\x3c"s;  // name, type, class, time to live
  const std::string place = "\0\0\0\0\x09\x4c"s;               // priority, weight, port
  return {"\1\2\x81\x80\0\1\0\0\0\0\0\0"s + question,
          "\1\2\x81\x80\0\1\0\2\0\0\0\0"s + question + record + "\0\x0b"s + place +
              "\2m1\xc0\x1e"s + record + "\0\x0e"s + place + "\2m2\3org\0"s};
}

const AddTarget added({.name = "srv_answer", .seeds = Seeds, .run = Run});

}  // namespace
}  // namespace conclave::fuzz::srv_answer
