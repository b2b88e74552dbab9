#include "server/bootstrap/srv_records.h"

#include <arpa/inet.h>
#include <arpa/nameser.h>
#include <netdb.h>
#include <netinet/in.h>
#include <resolv.h>

#include <algorithm>
#include <array>

#include "fmt/format.h"

namespace conclave::server {
namespace {

constexpr size_t kAnswerMax = 65'535;  // of DNS over TCP

// The resolver's settings and sockets.
class Resolver {
 public:
  explicit Resolver(uint16_t port) : good_(::res_ninit(&state_) == 0) {
    if (port == 0) return;
    state_.nscount = 1;
    state_.nsaddr_list[0] = {};
    state_.nsaddr_list[0].sin_family = AF_INET;
    state_.nsaddr_list[0].sin_port = htons(port);
    state_.nsaddr_list[0].sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  }
  ~Resolver() {
    if (good_) ::res_nclose(&state_);
  }
  Resolver(const Resolver&) = delete;
  Resolver& operator=(const Resolver&) = delete;

  absl::StatusOr<std::string> Ask(const std::string& name) {
    std::string answer(kAnswerMax, '\0');
    const int size = good_ ? ::res_nsearch(&state_, name.c_str(), ns_c_in, ns_t_srv,
                                           reinterpret_cast<unsigned char*>(answer.data()),
                                           static_cast<int>(answer.size()))
                           : -1;
    if (size >= 0) {
      answer.resize(std::min<size_t>(size, answer.size()));
      return answer;
    }
    const int why = good_ ? state_.res_h_errno : NETDB_INTERNAL;
    if (why == HOST_NOT_FOUND || why == NO_DATA) return absl::NotFoundError(name);
    return absl::UnavailableError(
        fmt::format("DNS lookup of {} failed: {}", name, ::hstrerror(why)));
  }

 private:
  struct __res_state state_ = {};
  const bool good_;
};

// Priority, weight and port come before the host; all members are asked alike, so only the port
// counts.
bool ParseRecord(const ns_msg& message, const ns_rr& record, std::vector<SrvRecord>& records) {
  constexpr size_t kPortAt = 4;
  constexpr size_t kHostAt = 6;
  std::array<char, NS_MAXDNAME> host;
  const unsigned char* const data = ns_rr_rdata(record);
  if (ns_rr_rdlen(record) <= kHostAt ||
      ::ns_name_uncompress(ns_msg_base(message), ns_msg_end(message), data + kHostAt, host.data(),
                           host.size()) < 0) {
    return false;
  }
  const uint16_t port = ns_get16(data + kPortAt);
  // The root as a host says that the service is decidedly not there.
  const std::string name(host.data());
  if (!name.empty() && name != ".") records.push_back({.host = name, .port = port});
  return true;
}

}  // namespace

absl::StatusOr<std::vector<SrvRecord>> ParseSrvAnswer(const std::string& answer) {
  const absl::Status malformed = absl::DataLossError("malformed DNS response");
  ns_msg message = {};
  if (::ns_initparse(reinterpret_cast<const unsigned char*>(answer.data()),
                     static_cast<int>(answer.size()), &message) != 0) {
    return malformed;
  }
  std::vector<SrvRecord> records;
  for (int i = 0; i < ns_msg_count(message, ns_s_an); ++i) {
    ns_rr record = {};
    if (::ns_parserr(&message, ns_s_an, i, &record) != 0) return malformed;
    if (ns_rr_type(record) != ns_t_srv) continue;  // an alias on the way
    if (!ParseRecord(message, record, records)) return malformed;
  }
  return records;
}

absl::StatusOr<std::vector<SrvRecord>> AskForSrvRecords(const std::string& name, uint16_t port) {
  const absl::StatusOr<std::string> answer = Resolver(port).Ask(name);
  if (absl::IsNotFound(answer.status())) return std::vector<SrvRecord>();
  if (!answer.ok()) return answer.status();
  return ParseSrvAnswer(*answer);
}

}  // namespace conclave::server
