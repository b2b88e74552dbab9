#include "server/config/config_file.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "server/config/command_line.h"
#include "server/config/config_text.h"

namespace conclave::server {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::EndsWith;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::StartsWith;

absl::StatusOr<ParseOutcome> Read(const std::string& yaml, std::vector<std::string> more = {},
                                  const Environment& environment = {}) {
  more.push_back("--config-file=/c.yaml");
  return ParseCommandLine(more, environment, [&](const std::string& path) {
    EXPECT_EQ(path, "/c.yaml");
    return absl::StatusOr<std::string>(yaml);
  });
}

std::string Error(const std::string& yaml) {
  const absl::Status status = Read(yaml).status();
  EXPECT_EQ(status.code(), absl::StatusCode::kInvalidArgument) << yaml;
  return std::string(status.message());
}

TEST(ConfigFileTest, SettingsOfEveryKindAreRead) {
  const absl::StatusOr<ParseOutcome> outcome = Read(
      "name: m1\n"
      "data-dir: /var/lib/m1   # a comment\n"
      "wal-dir:\n"
      "max-txn-ops: 7\n"
      "unsafe-no-fsync: yes\n"
      "grpc-keepalive-timeout: 3000000000\n"
      "log-outputs: [stdout, /var/log/m1]\n"
      "auto-compaction-retention: '5'\n"
      "listen-peer-urls: http://127.0.0.1:1,http://127.0.0.1:2\n"
      "initial-advertise-peer-urls: http://127.0.0.1:1\n"
      "socket-options:\n"
      "  reuse-port: false\n"
      "client-transport-security: {cert-file: '', client-cert-auth: false}\n");
  ASSERT_TRUE(outcome.ok()) << outcome.status();
  const ServerConfig& config = outcome->config;
  EXPECT_EQ(config.name, "m1");
  EXPECT_EQ(config.data_dir, "/var/lib/m1");
  EXPECT_FALSE(config.IsGiven("wal-dir"));
  EXPECT_EQ(config.max_txn_ops, 7);
  EXPECT_TRUE(config.unsafe_no_fsync);
  EXPECT_EQ(config.grpc_keepalive_timeout, Seconds(3));
  EXPECT_THAT(config.log_outputs, ElementsAre("stdout", "/var/log/m1"));
  EXPECT_EQ(config.listen_peer_urls.size(), 2u);
  EXPECT_TRUE(config.IsGiven("socket-reuse-port"));
  EXPECT_THAT(outcome->warnings, IsEmpty());
}

TEST(ConfigFileTest, JsonIsYaml) {
  const absl::StatusOr<ParseOutcome> outcome = Read("{\"name\": \"m1\", \"max-txn-ops\": 9}");
  ASSERT_TRUE(outcome.ok()) << outcome.status();
  EXPECT_EQ(outcome->config.name, "m1");
  EXPECT_EQ(outcome->config.max_txn_ops, 9);
}

TEST(ConfigFileTest, AnEmptyFileIsAllDefaults) {
  const absl::StatusOr<ParseOutcome> outcome = Read("");
  ASSERT_TRUE(outcome.ok()) << outcome.status();
  EXPECT_EQ(outcome->config.data_dir, "default.etcd");
}

TEST(ConfigFileTest, ItReplacesFlagsAndEnvironment) {
  const absl::StatusOr<ParseOutcome> outcome =
      Read("name: m1\n", {"--name=m2", "--max-txn-ops=5"}, {{"ETCD_MAX_REQUEST_BYTES", "1"}});
  ASSERT_TRUE(outcome.ok()) << outcome.status();
  EXPECT_EQ(outcome->config.name, "m1");
  EXPECT_EQ(outcome->config.max_txn_ops, 128);
  EXPECT_EQ(outcome->config.max_request_bytes, 1572864);
  EXPECT_THAT(outcome->warnings, ElementsAre(HasSubstr("all other flags are ignored")));
}

TEST(ConfigFileTest, TheEnvironmentCanNameIt) {
  const absl::StatusOr<ParseOutcome> outcome =
      ParseCommandLine({}, {{"ETCD_CONFIG_FILE", "/e.yaml"}}, [](const std::string& path) {
        return absl::StatusOr<std::string>("name: from" + path.substr(1, 1) + "\n");
      });
  ASSERT_TRUE(outcome.ok()) << outcome.status();
  EXPECT_EQ(outcome->config.name, "frome");
}

TEST(ConfigFileTest, ErrorsNameTheLineTheFlagAndWhatWasExpected) {
  struct Case {
    std::string yaml;
    std::string start;
    std::string expected;
  };
  const Case cases[] = {
      {"name: m1\nmax-txn-ops: x\n", "--max-txn-ops (from /c.yaml line 2): ", "an integer"},
      {"grpc-keepalive-timeout: 20 seconds\n",
       "--grpc-keepalive-timeout (from /c.yaml line 1): ", "use ns, us, ms, s, m or h"},
      {"name: [a, b]\n", "--name (from /c.yaml line 1): ", "a single value"},
      {"log-outputs: [[a]]\n", "--log-outputs (from ", "a list of single values"},
      {"unsafe-no-fsync: 7\n", "--unsafe-no-fsync (from ", "true or false"},
      {"discovery-config:\n  token: /x\n",
       "--discovery-token (from /c.yaml line 2): ", "not supported"},
      {"discovery: x\nenable-v2: true\nmax-txn-ops: 0\n",
       "--discovery (from /c.yaml line 1), --enable-v2 (from /c.yaml line 2): not "
       "supported",
       "; --max-txn-ops (from /c.yaml line 3): "},
      {"compaction-batch-limit: 5\nexperimental-compaction-batch-limit: 6\n",
       "--compaction-batch-limit (from /c.yaml line 2): ", "set once"},
      {"a: b: c\n", "--config-file: expected YAML or JSON in /c.yaml, but line 1: ", ""},
      {"just a text\n", "--config-file: expected settings", "/c.yaml"},
      {"name: m1\nsocket-options:\n\treuse-port: false\n",
       "--config-file: expected YAML or JSON in /c.yaml, but line 3 ", "is indented with a tab"},
      {"name:\u00a0m1\ndata-dir: x\n", "--config-file: ", "line 1 has a no-break space (U+00A0)"},
      {"name:\u00a0m1\ndata-dir:\u00a0x\n", "--config-file: ", "line 1 has a no-break space"},
      {"name: m1\u00a0\n", "--name (from /c.yaml line 1): ", "a no-break space (U+00A0) around it"},
      {"name: \u201cm1\u201d\n", "--name (from ", "a curly quote (U+201C) around it"},
      {"# m\nname=m1\ndata-dir=x\n", "--config-file: ", "line 2 has no colon with a space after"},
      {"name:m1\ndata-dir:x\n", "--config-file: ", "line 1 has no colon with a space after"},
      {"```yaml\nname: m1\n```\n", "--config-file: ", "line 1 is a Markdown code fence"},
      {"{\"name\": \"m1\",\n// the first\n\"log-level\": \"info\"}",
       "--config-file: ", "line 2 begins with //"},
      {"name: @m1\n",
       "--config-file: ", "line 1: unknown token: expected quotes around a value that begins"},
      {"name: \"m1\n", "--config-file: ", "line 1: a quote is opened and never closed"},
      {"name: 'it''s'\ndata-dir: 'd\nlog-level: info\n",
       "--config-file: ", "line 2: a quote is opened and never closed"},
      {std::string("name: m1\n\0\n", 11), "--config-file: ", "line 2 has a NUL byte"},
      {"\xff\xfen", "--config-file: ", "looks like UTF-16, but ends within a character"},
      {"heartbeat-interval: 500\n", "--election-timeout: ", "2500 ms"},
  };
  for (const Case& c : cases) {
    EXPECT_THAT(Error(c.yaml), AllOf(StartsWith(c.start), HasSubstr(c.expected)));
  }
}

TEST(ConfigFileTest, UnknownKeysAreWarnedOf) {
  const absl::StatusOr<ParseOutcome> outcome =
      Read("names: x\nv: 1\nclient-transport-security: {skip-client-san-verification: x}\n");
  ASSERT_TRUE(outcome.ok()) << outcome.status();
  EXPECT_THAT(
      outcome->warnings,
      ElementsAre(
          "/c.yaml line 1: unknown key \"names\" is ignored: perhaps you meant name",
          HasSubstr("\"v\" is ignored: it can only be given as a flag"),
          EndsWith("\"client-transport-security.skip-client-san-verification\" is ignored")));
}

TEST(ConfigFileTest, AnUnknownKeyIsSaidToBeTheLikelyOne) {
  const std::pair<const char*, const char*> cases[] = {
      {"data_dir", "data-dir"},
      {"dataDir", "data-dir"},
      {"listen-client-url", "listen-client-urls"},
      {"cert-file", "client-transport-security.cert-file"},
      {"peer-cert-file", "peer-transport-security.cert-file"},
      {"initial_advertise_peer_urls", "initial-advertise-peer-urls"},
  };
  for (const auto& [key, meant] : cases) {
    const absl::StatusOr<ParseOutcome> outcome = Read(std::string(key) + ": x\n");
    ASSERT_TRUE(outcome.ok()) << outcome.status();
    EXPECT_THAT(outcome->warnings,
                ElementsAre(EndsWith(": perhaps you meant " + std::string(meant))));
  }
  EXPECT_THAT(Read("xyzzy: 1\n")->warnings, ElementsAre(EndsWith("is ignored")));
  EXPECT_THAT(Read("socket-options:\n\u00a0\u00a0reuse-port: false\n")->warnings,
              ElementsAre(HasSubstr("has a no-break space")));
}

TEST(ConfigFileTest, DurationsHaveAUnitOrAreNanoseconds) {
  const auto read = [](const std::string& value) {
    const absl::StatusOr<ParseOutcome> outcome = Read("grpc-keepalive-timeout: " + value + "\n");
    EXPECT_TRUE(outcome.ok()) << outcome.status();
    return outcome->config.grpc_keepalive_timeout;
  };
  EXPECT_EQ(read("40s"), Seconds(40));
  EXPECT_EQ(read("1h30m"), Seconds(5400));
  EXPECT_EQ(read("'40s'"), Seconds(40));
  EXPECT_EQ(read("40000000000"), Seconds(40));
  EXPECT_EQ(read("4e+10"), Seconds(40));
  EXPECT_THAT(Read("grpc-keepalive-timeout: 40\n")->warnings,
              ElementsAre(AllOf(HasSubstr("40ns"), HasSubstr("as in 40s"))));
}

TEST(ConfigFileTest, NumbersAndListsAsOtherProgramsWriteThem) {
  const absl::StatusOr<ParseOutcome> outcome = Read(
      "quota-backend-bytes: 8.589934592e+09\n"
      "log-outputs: stdout,\n"
      "advertise-client-urls: [http://127.0.0.1:1, http://127.0.0.1:2]\n"
      "initial-cluster: >-\n  default=http://localhost:2380,\n  m2=http://127.0.0.1:2,\n");
  ASSERT_TRUE(outcome.ok()) << outcome.status();
  EXPECT_EQ(outcome->config.quota_backend_bytes, int64_t{8} << 30);
  EXPECT_THAT(outcome->config.log_outputs, ElementsAre("stdout"));
  EXPECT_EQ(outcome->config.advertise_client_urls.size(), 2u);
  EXPECT_EQ(outcome->config.initial_cluster.size(), 2u);
  EXPECT_THAT(Error("quota-backend-bytes: 1.5\n"), HasSubstr("\"1.5\": expected an integer"));
}

// In UTF-16, each character of `ascii` has a zero beside it.
std::string InUtf16(const std::string& ascii, bool big_endian) {
  std::string bytes;
  for (const char c : ascii) bytes += big_endian ? std::string{'\0', c} : std::string{c, '\0'};
  return bytes;
}

TEST(ConfigFileTest, FilesOfEverySystemAreRead) {
  const std::string unix = "# \xc3\xa9\nname: m1\nmax-txn-ops: 7\n";
  const std::string plain = "name: m1\nmax-txn-ops: 7\n";
  const std::string files[] = {
      unix,
      "\xef\xbb\xbf" + unix,
      "name: m1\r\nmax-txn-ops: 7\r\n",
      "name: m1\r\r\nmax-txn-ops: 7\r\r\n",
      "name: m1\rmax-txn-ops: 7\r",
      "name: m1\rmax-txn-ops: 7",
      "\xef\xbb\xbf\xef\xbb\xbf" + unix,
      "# Latin-1: \xe9\n" + plain,
      std::string("\xff\xfe\0\0", 4) + InUtf16(InUtf16(plain, false), false),  // UTF-32
      "\xff\xfe" + InUtf16(plain, false),
      "\xfe\xff" + InUtf16(plain, true),
      InUtf16(plain, false),
      InUtf16(plain, true),
      "\xff\xfe" + InUtf16("name: m1\rmax-txn-ops: 7\r", false),
  };
  for (const std::string& file : files) {
    const absl::StatusOr<ParseOutcome> outcome = Read(file);
    ASSERT_TRUE(outcome.ok()) << outcome.status();
    EXPECT_EQ(outcome->config.name, "m1") << file;
    EXPECT_EQ(outcome->config.max_txn_ops, 7) << file;
  }
  // A letter and one beyond the first 65,536, which takes two units.
  const std::string wide("\xff\xfen\0:\0 \0\xe9\0\x3d\xd8\x00\xde", 14);
  EXPECT_EQ(*DecodeConfigText(wide), "n: \u00e9\U0001f600");
  EXPECT_FALSE(DecodeConfigText(wide.substr(0, 12)).ok()) << "half a pair";
}

// What etcd's sample file holds, with its defaults and empty settings.
TEST(ConfigFileTest, TheSampleOfEtcdStarts) {
  const absl::StatusOr<ParseOutcome> outcome = Read(
      "name: 'default'\ndata-dir:\nwal-dir:\nsnapshot-count: 10000\nheartbeat-interval: 100\n"
      "election-timeout: 1000\nquota-backend-bytes: 0\nlisten-peer-urls: http://localhost:2380\n"
      "listen-client-urls: http://localhost:2379\nmax-snapshots: 5\nmax-wals: 5\ncors:\n"
      "initial-advertise-peer-urls: http://localhost:2380\n"
      "advertise-client-urls: http://localhost:2379\ndiscovery:\ndiscovery-fallback: 'proxy'\n"
      "discovery-proxy:\ndiscovery-srv:\ninitial-cluster:\ninitial-cluster-token: 'etcd-cluster'\n"
      "initial-cluster-state: 'new'\nstrict-reconfig-check: false\nenable-pprof: true\n"
      "proxy: 'off'\nproxy-failure-wait: 5000\n"
      "client-transport-security:\n  cert-file:\n  client-cert-auth: false\n  auto-tls: false\n"
      "peer-transport-security:\n  cert-file:\n  allowed-cn:\n  allowed-hostname:\n"
      "self-signed-cert-validity: 1\nlog-level: debug\nlogger: zap\nlog-outputs: [stderr]\n"
      "force-new-cluster: false\nauto-compaction-mode: periodic\nauto-compaction-retention: \"1\"\n"
      "cipher-suites: [\n  TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,\n"
      "  TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384\n]\n"
      "tls-min-version: 'TLS1.2'\ntls-max-version: 'TLS1.3'\n");
  ASSERT_TRUE(outcome.ok()) << outcome.status();
  EXPECT_THAT(outcome->warnings,
              ::testing::Contains(HasSubstr("--cipher-suites, --tls-max-version: ignored")));
}

}  // namespace
}  // namespace conclave::server
