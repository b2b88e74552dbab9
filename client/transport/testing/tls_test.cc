// The transport's TLS beside a real etcd, with certificates made for the occasion.
#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "base/posix_launcher.h"
#include "base/text.h"
#include "client/transport/silent_port.h"
#include "client/transport/testing/transport_for_test.h"

namespace conclave::core {
namespace {

using testing::HasSubstr;

constexpr char kEtcd[] = "/usr/bin/etcd";

// Returns the endpoint of `port` and lets etcd listen there. The port stays bound, so the kernel
// gives it to no other process meanwhile.
std::string ShareWithEtcd(const SilentPort& port) {
  const int on = 1;
  EXPECT_EQ(setsockopt(port.socket(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)), 0);
  return port.endpoint();
}

// A process that ends with this object.
class Process {
 public:
  Process(const std::vector<std::string>& arguments, const std::string& log) {
    Launcher launcher;
    launcher.Open(log.c_str(), O_WRONLY | O_CREAT | O_APPEND, STDOUT_FILENO);
    launcher.Pass(STDOUT_FILENO, STDERR_FILENO);
    EXPECT_EQ(launcher.Start(arguments[0], arguments, pid_), 0);
  }
  ~Process() {
    if (pid_ <= 0) return;
    kill(pid_, SIGKILL);
    waitpid(pid_, nullptr, 0);
  }

 private:
  pid_t pid_ = 0;
};

// Two authorities, "ours" and "other". Ours has signed a server "store.test" and a client.
class TlsTest : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(std::filesystem::exists(kEtcd))
        << "there is no " << kEtcd << "; run scripts/install-deps --tests";
    std::string pattern = testing::TempDir() + "/transport_tls.XXXXXX";
    ASSERT_NE(mkdtemp(pattern.data()), nullptr);
    folder_ = pattern;
    const std::string make = "cd " + folder_ + R"( && exec 2>openssl.log && set -e
      new() { openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 "$@"; }
      for ca in ours other; do new -subj /CN=$ca -keyout $ca.key -out $ca.pem; done
      signed() { new -CA ours.pem -CAkey ours.key -addext basicConstraints=critical,CA:FALSE "$@"; }
      signed -subj /CN=server -addext subjectAltName=DNS:store.test -keyout server.key -out server.pem
      signed -subj /CN=wild -addext "subjectAltName=DNS:*.etcd" -keyout wild.key -out wild.pem
      signed -subj /CN=client -keyout client.key -out client.pem)";
    ASSERT_EQ(std::system(make.c_str()), 0) << Read("openssl.log");
  }
  void TearDown() override {
    etcd_.reset();
    if (!folder_.empty()) std::filesystem::remove_all(folder_);
  }

  std::string File(const std::string& name) const { return folder_ + "/" + name; }
  std::string Read(const std::string& name) const {
    std::ifstream in(File(name));
    return {std::istreambuf_iterator<char>(in), {}};
  }

  void StartEtcd(const std::vector<std::string>& more) {
    endpoint_ = "https://" + ShareWithEtcd(client_port_);
    const std::string peers = "http://" + ShareWithEtcd(peer_port_);
    std::vector<std::string> arguments = {kEtcd,
                                          "--data-dir=" + File("data"),
                                          "--listen-client-urls=" + endpoint_,
                                          "--advertise-client-urls=" + endpoint_,
                                          "--listen-peer-urls=" + peers,
                                          "--initial-advertise-peer-urls=" + peers,
                                          "--initial-cluster=default=" + peers,
                                          "--cert-file=" + File("server.pem"),
                                          "--key-file=" + File("server.key")};
    arguments.insert(arguments.end(), more.begin(), more.end());
    etcd_ = std::make_unique<Process>(arguments, File("etcd.log"));
  }

  // The first connection waits until etcd is there.
  void ExpectServed(const TlsOptions& tls) {
    TransportForTest client({.tls = tls});
    Happening state = client.ConnectAndWait(endpoint_);
    for (int i = 0; i < 600 && !state.status.ok(); ++i) {
      usleep(100'000);
      state = client.ConnectAndWait(endpoint_);
    }
    ASSERT_EQ(state.status, absl::OkStatus()) << Read("etcd.log");
    client.Begin({.method = "/etcdserverpb.Maintenance/Status"});
    EXPECT_THAT(client.Next().message, HasSubstr("3."));  // etcd's version
    EXPECT_EQ(client.Next().status, absl::OkStatus());
  }

  std::string WhyRefused(const TlsOptions& tls) {
    TransportForTest client({.tls = tls});
    const Happening down = client.ConnectAndWait(endpoint_);
    EXPECT_EQ(down.status.code(), absl::StatusCode::kUnavailable);
    return std::string(MessageOf(down.status));
  }

  const SilentPort client_port_{/*listens=*/false};
  const SilentPort peer_port_{/*listens=*/false};
  std::string folder_;
  std::string endpoint_;
  std::unique_ptr<Process> etcd_;
};

TEST_F(TlsTest, ChecksTheServer) {
  StartEtcd({});
  const TlsOptions right = {File("ours.pem"), "", "", "store.test"};
  ExpectServed(right);
  EXPECT_THAT(WhyRefused({File("ours.pem"), "", "", ""}),
              HasSubstr("127.0.0.1 is not in peer certificate"));
  const auto unknown = HasSubstr("certificate verify failed");
  EXPECT_THAT(WhyRefused({File("other.pem"), "", "", "store.test"}), unknown);
  EXPECT_THAT(WhyRefused({"", "", "", "store.test"}), unknown);
}

TEST_F(TlsTest, ChecksTheNameAndNotItsAddress) {
  StartEtcd({});
  ExpectServed({File("ours.pem"), "", "", "store.test"});
  TransportForTest client({.tls = {File("ours.pem"), "", "", ""},
                           .look_up = [](const std::string&) { return Addresses{"127.0.0.1"}; }});
  const std::string port = endpoint_.substr(endpoint_.rfind(':'));
  EXPECT_EQ(client.ConnectAndWait("https://store.test" + port).status, absl::OkStatus());
  EXPECT_THAT(std::string(MessageOf(client.ConnectAndWait("https://other.test" + port).status)),
              HasSubstr("other.test is not in peer certificate"));
}

TEST_F(TlsTest, ShowsTheClient) {
  StartEtcd({"--client-cert-auth", "--trusted-ca-file=" + File("ours.pem")});
  ExpectServed({File("ours.pem"), File("client.pem"), File("client.key"), "store.test"});
  EXPECT_THAT(WhyRefused({File("ours.pem"), "", "", "store.test"}),
              HasSubstr("a client certificate, and none is configured"));
}

TEST_F(TlsTest, AcceptsAWildcardAboveOneLabel) {
  StartEtcd({"--cert-file=" + File("wild.pem"), "--key-file=" + File("wild.key")});
  ExpectServed({File("ours.pem"), "", "", "etcd-0.etcd"});
  for (const char* name : {"etcd-0.other", "a.etcd-0.etcd", "etcd"}) {
    EXPECT_THAT(WhyRefused({File("ours.pem"), "", "", name}), HasSubstr("not in peer certificate"));
  }
}

TEST_F(TlsTest, NamesFilesThatDoNotFit) {
  const auto why = [](const TlsOptions& tls) {
    TransportForTest client({.tls = tls});
    const absl::Status status = client.ConnectAndWait("https://127.0.0.1:1").status;
    EXPECT_EQ(status.code(), absl::StatusCode::kFailedPrecondition);
    return std::string(MessageOf(status));
  };
  const std::string cert = File("client.pem");
  const std::string key = File("server.key");
  EXPECT_EQ(why({"", cert, key, ""}), key + " is not the key of " + cert);
  EXPECT_THAT(why({"", cert, cert, ""}), HasSubstr(cert + " contains no unencrypted PEM key"));
  EXPECT_THAT(why({"", key, key, ""}), HasSubstr(key + " contains no PEM certificate"));
  EXPECT_THAT(why({key, "", "", ""}), HasSubstr(key + " contains no PEM certificate"));
}

TEST_F(TlsTest, ReadsFilesAgainForEachConnection) {
  StartEtcd({});
  ExpectServed({File("ours.pem"), "", "", "store.test"});
  std::filesystem::copy(File("other.pem"), File("ca.pem"));
  TransportForTest client({.tls = {File("ca.pem"), "", "", "store.test"}});
  EXPECT_EQ(client.ConnectAndWait(endpoint_).what, "down");
  std::filesystem::copy(File("ours.pem"), File("ca.pem"),
                        std::filesystem::copy_options::overwrite_existing);
  EXPECT_EQ(client.ConnectAndWait(endpoint_).what, "up");
}

}  // namespace
}  // namespace conclave::core
