#include "server/bootstrap/srv_discovery.h"

#include <arpa/inet.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cstdlib>
#include <map>
#include <thread>

#include "server/config/flags.h"

namespace conclave::server {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

std::string Number(uint16_t number) {
  return {static_cast<char>(number >> 8), static_cast<char>(number & 0xff)};
}

// "a.b" as DNS writes it.
std::string Labels(const std::string& name) {
  std::string bytes;
  for (size_t at = 0; at < name.size();) {
    const size_t dot = std::min(name.find('.', at), name.size());
    bytes += static_cast<char>(dot - at) + name.substr(at, dot - at);
    at = dot + 1;
  }
  return bytes + '\0';
}

// Answers each question with records it was given, and all others by "no such name".
class NameServer {
 public:
  explicit NameServer(std::map<std::string, std::vector<SrvRecord>> records)
      : records_(std::move(records)), socket_(::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0)) {
    address_.sin_family = AF_INET;
    address_.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof(address_);
    EXPECT_EQ(::bind(socket_, reinterpret_cast<sockaddr*>(&address_), size), 0);
    EXPECT_EQ(::getsockname(socket_, reinterpret_cast<sockaddr*>(&address_), &size), 0);
    thread_ = std::thread([this] { Serve(); });
  }
  ~NameServer() {
    ::shutdown(socket_, SHUT_RDWR);  // ends recvfrom
    thread_.join();
    ::close(socket_);
  }

  uint16_t port() const { return ntohs(address_.sin_port); }

 private:
  static constexpr size_t kHeaderSize = 12;

  void Serve() {
    char question[512];
    sockaddr_in from = {};
    socklen_t size = sizeof(from);
    for (;;) {
      const ssize_t got = ::recvfrom(socket_, question, sizeof(question), 0,
                                     reinterpret_cast<sockaddr*>(&from), &size);
      if (got <= static_cast<ssize_t>(kHeaderSize)) return;
      const std::string answer = AnswerTo(std::string(question, got));
      ::sendto(socket_, answer.data(), answer.size(), 0, reinterpret_cast<sockaddr*>(&from), size);
    }
  }

  std::string AnswerTo(const std::string& question) const {
    const std::string asked = question.substr(
        kHeaderSize, question.find('\0', kHeaderSize) + 5 - kHeaderSize);  // name, type, class
    const std::vector<SrvRecord>* found = nullptr;
    for (const auto& [name, records] : records_) {
      if (asked.starts_with(Labels(name))) found = &records;
    }
    constexpr uint16_t kResponse = 0x8180;
    constexpr uint16_t kNoSuchName = 3;
    std::string answer =
        question.substr(0, 2) + Number(found == nullptr ? kResponse | kNoSuchName : kResponse) +
        Number(1) + Number(found == nullptr ? 0 : found->size()) + Number(0) + Number(0) + asked;
    if (found == nullptr) return answer;
    for (const SrvRecord& record : *found) {
      const std::string data = Number(0) + Number(0) + Number(record.port) + Labels(record.host);
      answer += Number(0xc000 + kHeaderSize) + Number(33) + Number(1) + Number(0) + Number(60) +
                Number(static_cast<uint16_t>(data.size())) + data;
    }
    return answer;
  }

  const std::map<std::string, std::vector<SrvRecord>> records_;
  const int socket_;
  sockaddr_in address_ = {};
  std::thread thread_;
};

TEST(SrvRecordsTest, AreReadFromANameServer) {
  ASSERT_EQ(::setenv("RES_OPTIONS", "timeout:30 attempts:2", 1), 0);  // only a hang times out
  const std::vector<SrvRecord> records = {{"m1.example.org", 2380}, {"m2.example.org", 12380}};
  const NameServer server({{"_etcd-server._tcp.example.org", records}});
  EXPECT_EQ(*AskForSrvRecords("_etcd-server._tcp.example.org", server.port()), records);
  EXPECT_THAT(*AskForSrvRecords("_etcd-server-ssl._tcp.example.org", server.port()), IsEmpty());
}

TEST(SrvRecordsTest, AMalformedAnswerIsNone) {
  EXPECT_FALSE(ParseSrvAnswer("").ok());
  EXPECT_FALSE(ParseSrvAnswer(std::string(11, '\1')).ok());
}

class DiscoverClusterTest : public ::testing::Test {
 protected:
  DiscoverClusterTest() {
    config_.name = "m1";
    config_.discovery_srv = "example.org";
    config_.initial_advertise_peer_urls = *ParseUrls("http://10.0.0.1:2380");
  }
  absl::StatusOr<std::string> Discover() {
    const absl::StatusOr<std::vector<ClusterMember>> members = DiscoverCluster(
        config_,
        [this](const std::string& name) -> absl::StatusOr<std::vector<SrvRecord>> {
          asked_.push_back(name);
          if (!answers_) return absl::UnavailableError("nobody answers");
          return records_[name];
        },
        names_);
    if (!members.ok()) return members.status();
    return FormatInitialCluster(*members);
  }

  ServerConfig config_;
  bool answers_ = true;
  std::map<std::string, std::vector<SrvRecord>> records_;
  std::vector<std::string> asked_;
  HostNames names_{[](const std::string& host) {
    return std::vector<std::string>{host == "m1.example.org" ? "10.0.0.1" : "10.0.0.2"};
  }};
};

TEST_F(DiscoverClusterTest, TheRecordOfThisMemberIsFoundByItsAddress) {
  records_["_etcd-server._tcp.example.org"] = {{"m1.example.org", 2380}, {"m2.example.org", 2380}};
  EXPECT_EQ(*Discover(),
            "m1=http://m1.example.org:2380,m2.example.org:2380=http://m2.example.org:2380");
  EXPECT_THAT(asked_,
              ElementsAre("_etcd-server-ssl._tcp.example.org", "_etcd-server._tcp.example.org"));
}

TEST_F(DiscoverClusterTest, ANameMakesAServiceOfItsOwn) {
  config_.discovery_srv_name = "blue";
  config_.initial_advertise_peer_urls = *ParseUrls("https://m1.example.org:2380");
  records_["_etcd-server-ssl-blue._tcp.example.org"] = {{"m1.example.org", 2380}};
  EXPECT_EQ(*Discover(), "m1=https://m1.example.org:2380");
}

TEST_F(DiscoverClusterTest, WithoutItsOwnRecordAMemberDoesNotStart) {
  EXPECT_THAT(std::string(Discover().status().message()), HasSubstr("but there is none"));
  records_["_etcd-server._tcp.example.org"] = {{"m2.example.org", 2380}};
  const absl::Status status = Discover().status();
  EXPECT_TRUE(absl::IsInvalidArgument(status));
  EXPECT_THAT(std::string(status.message()),
              HasSubstr("(http://10.0.0.1:2380), but there are m2.example.org:2380=http://m2"));
  answers_ = false;
  EXPECT_TRUE(absl::IsUnavailable(Discover().status()));
}

}  // namespace
}  // namespace conclave::server
