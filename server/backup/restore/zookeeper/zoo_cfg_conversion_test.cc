#include "server/backup/restore/zookeeper/zoo_cfg_conversion.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/text.h"
#include "base/time.h"

namespace conclave::server::zoocfg {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;
using ::testing::StartsWith;

// Converts /etc/zoo.cfg, and reads the result as the server does.
struct Machine {
  // Returns the error's message, or "".
  std::string Convert(const std::string& text) {
    files["/etc/zoo.cfg"] = text;
    const FileReader read = [this](const std::string& path) -> absl::StatusOr<std::string> {
      if (!files.contains(path)) return absl::NotFoundError(path);
      return files.at(path);
    };
    const absl::StatusOr<Conversion> converted = ConvertZooCfg(options, read);
    if (!converted.ok()) return std::string(MessageOf(converted.status()));
    files["result"] = converted->yaml;
    notes = converted->notes;
    const absl::StatusOr<ParseOutcome> parsed =
        ParseCommandLine({"--config-file=result"}, {}, read);
    EXPECT_THAT(parsed.value().warnings, Not(Contains(HasSubstr("unknown key"))));
    config = parsed.value().config;
    return "";
  }

  std::map<std::string, std::string> files;
  ConversionOptions options{.path = "/etc/zoo.cfg"};
  ServerConfig config;
  std::vector<std::string> notes;
};

TEST(ZooCfgTest, ConvertsAStandaloneServerAndNamesTheOtherLines) {
  Machine machine;
  ASSERT_EQ(machine.Convert("tickTime=2000\ninitLimit=10\ndataDir=/data/\ndataLogDir=/log\n"
                            "clientPort=1\nclientPort=2182\nclientPortAddress=::1\n"
                            "maxClientCnxns=60\nskipACL=no\nclientport=3\nzookeeper.superUser=x\n"
                            "jute.maxbuffer=0x400000\nmaxSessionTimeout=2000000000\n"),
            "");
  const ServerConfig& config = machine.config;
  EXPECT_EQ(config.data_dir, "/data/conclave");
  EXPECT_EQ(config.wal_dir, "/log/conclave-wal");
  EXPECT_THAT(ToStrings(config.listen_zookeeper_urls), ElementsAre("http://[::1]:2182"));
  EXPECT_EQ(config.zookeeper_min_session_timeout, Seconds(4));
  EXPECT_EQ(config.zookeeper_max_session_timeout, Seconds(24 * 3600));
  EXPECT_EQ(config.zookeeper_max_frame_bytes, 4 << 20);
  EXPECT_EQ(config.zookeeper_super_user, "");
  EXPECT_THAT(config.join, IsEmpty());
  EXPECT_THAT(machine.notes,
              ElementsAre(StartsWith("/etc/zoo.cfg:2: initLimit has no counterpart and needs none"),
                          "/etc/zoo.cfg:5: clientPort is overridden by /etc/zoo.cfg:6",
                          StartsWith("/etc/zoo.cfg:8: maxClientCnxns has no counterpart: "),
                          StartsWith("/etc/zoo.cfg:9: skipACL has no counterpart and needs none"),
                          HasSubstr(":10: clientport has no counterpart: the setting is unknown"),
                          HasSubstr(":11: zookeeper.superUser has no counterpart: "),
                          HasSubstr(":13: maxSessionTimeout is outside the range")));
}

TEST(ZooCfgTest, ReadsJavasSyntaxInAnyEncoding) {
  std::string utf16 = "\xff\xfe";
  for (const char c : std::string("dataDir=/d\xe9 \"x\"\r\nclientPort=2182\r\n"))
    utf16 += {c, '\0'};
  for (const std::string& text : std::vector<std::string>{
           "! comment \\\n  dataDir : /d\\u00e9\\ \\\n    \"x\"  \nclientPort 2182",
           "\xef\xbb\xbf"
           "dataDir=/d\xc3\xa9 \"x\"\rclientPort=2182\r",
           "# \xb6\xcb\x81\x40\ndataDir=/d\xe9 \"x\"\nclientPort\t=\t2182\n", utf16}) {
    Machine machine;
    ASSERT_EQ(machine.Convert(text), "") << text;
    EXPECT_EQ(machine.config.data_dir, "/d\xc3\xa9 \"x\"/conclave");
    EXPECT_EQ(machine.config.listen_zookeeper_urls.at(0).port, 2182);
    EXPECT_THAT(machine.notes, IsEmpty());
  }
}

TEST(ZooCfgTest, ConvertsEachServerOfADynamicConfiguration) {
  const std::string text = "dataDir=/data\ndynamicConfigFile=/conf/zoo.cfg.dynamic.1\n";
  Machine machine;
  EXPECT_THAT(machine.Convert(text), HasSubstr(":2: dynamicConfigFile: cannot find"));
  machine.files["/etc/zoo.cfg.dynamic.1"] =
      "server.10=[fd00::3]:2888:3888;2183\nserver.1=a:2888:3888:participant;0.0.0.0:2181\n"
      "server.2=a:2889:3889;10.0.0.1:2182\nserver.4=d:2890:3888:observer;d:2184\ngroup.1=1:2:10\n";
  EXPECT_THAT(machine.Convert(text), HasSubstr("pass --myid"));
  machine.files["/data/myid"] = "2\n";
  ASSERT_EQ(machine.Convert(text), "");
  const ServerConfig& config = machine.config;
  EXPECT_THAT(config.join, ElementsAre("a:2888", "a:2889", "[fd00::3]:2888"));
  EXPECT_EQ(config.cluster_size, 3);
  EXPECT_THAT(ToStrings(config.initial_advertise_peer_urls), ElementsAre("http://a:2889"));
  EXPECT_THAT(ToStrings(config.listen_zookeeper_urls), ElementsAre("http://10.0.0.1:2182"));
  EXPECT_THAT(ToStrings(config.listen_client_urls), ElementsAre("http://127.0.0.1:2389"));
  EXPECT_THAT(machine.notes, Contains(StartsWith("/etc/zoo.cfg.dynamic.1:5: group.1 has no")));
  machine.options.myid = 4;
  ASSERT_EQ(machine.Convert(text), "");
  EXPECT_TRUE(config.replica);
  EXPECT_THAT(machine.notes, Contains(HasSubstr(":4: server.4 names a host")));
  machine.options.myid = 3;
  EXPECT_THAT(machine.Convert(text), HasSubstr("has no line server.3"));
}

TEST(ZooCfgTest, NeedsTheServersIdOnlyIfTheSettingsDiffer) {
  const std::string text = "dataDir=/d\nclientPort=2181\nserver.1=a:1:2\nserver.2=b:1:2\n";
  Machine machine;
  ASSERT_EQ(machine.Convert(text + "server.3=c:1:2"), "");
  EXPECT_FALSE(machine.config.IsGiven("name"));
  machine.options.myid = 3;
  EXPECT_THAT(machine.Convert(text + "server.3=0.0.0.0:1:2"), HasSubstr("--advertise-host"));
  machine.options.advertise_host = "c";
  ASSERT_EQ(machine.Convert(text + "server.3=0.0.0.0:1:2"), "");
  EXPECT_THAT(machine.config.join, ElementsAre("a:1", "b:1", "c:1"));
}

TEST(ZooCfgTest, OpensNoListenerForThePortZero) {
  Machine machine;
  ASSERT_EQ(machine.Convert("dataDir=/d\nclientPort=0\nsecureClientPort=2281\n"), "");
  ASSERT_EQ(machine.config.listen_zookeeper_urls.size(), 1);
  EXPECT_TRUE(machine.config.listen_zookeeper_urls[0].IsTls());
  ASSERT_EQ(machine.Convert("dataDir=/d\nclientPort=2181\nsecureClientPort=0\n"), "");
  ASSERT_EQ(machine.config.listen_zookeeper_urls.size(), 1);
  EXPECT_FALSE(machine.config.listen_zookeeper_urls[0].IsTls());
}

TEST(ZooCfgTest, ConvertsSecuritySettingsAndRepeatsNoPassword) {
  Machine machine;
  ASSERT_EQ(machine.Convert("dataDir=/d\nserver.1=a:1:2\nserver.2=b:1:2\nsecureClientPort=2281\n"
                            "ssl.keyStore.location=/k.p12\nssl.keyStore.password=hunter2\n"
                            "ssl.trustStore.location=/ca.pem\nsslQuorum=TRUE\n"
                            "ssl.quorum.keyStore.location=/q\nssl.quorum.keyStore.type=PEM\n"
                            "authProvider.1=org.apache.zookeeper.server.auth."
                            "SASLAuthenticationProvider\nauthProvider.2=com.example.Own\n"
                            "kerberos.removeHostFromPrincipal=true\nsuperUser=admin\n"
                            "sessionRequireClientSASLAuth=true\nunknown.password=hunter2\n"),
            "");
  const ServerConfig& config = machine.config;
  EXPECT_THAT(ToStrings(config.listen_zookeeper_urls), ElementsAre("https://0.0.0.0:2281"));
  EXPECT_EQ(config.key_file, "/k.p12.pem");
  EXPECT_EQ(config.trusted_ca_file, "/ca.pem");
  EXPECT_EQ(config.peer_cert_file, "/q");
  EXPECT_FALSE(config.join_insecure);
  EXPECT_TRUE(config.zookeeper_kerberos_remove_host && !config.zookeeper_kerberos_remove_realm);
  EXPECT_EQ(config.zookeeper_super_user, "admin");
  EXPECT_EQ(config.zookeeper_require_auth, "true");
  for (const char* note :
       {":5: ssl.keyStore.location needs a PEM file", ":8: sslQuorum needs a PEM",
        ":11: authProvider.1 needs the JAAS", ":12: authProvider.2 has no",
        ":15: sessionRequireClientSASLAuth is weaker"}) {
    EXPECT_THAT(machine.notes, Contains(HasSubstr(note)));
  }
  EXPECT_THAT(machine.notes, Not(Contains(HasSubstr("hunter2"))));
}

TEST(ZooCfgTest, TheThirdPartOfAServerLineIsATlsPort) {
  Machine machine;
  ASSERT_EQ(machine.Convert("dataDir=/d\nserver.1=a:1:2;;2281"), "");
  EXPECT_THAT(ToStrings(machine.config.listen_zookeeper_urls), ElementsAre("https://0.0.0.0:2281"));
  EXPECT_THAT(machine.notes, Contains(HasSubstr(":2: server.1 needs a PEM file")));
  ASSERT_EQ(machine.Convert("dataDir=/d\nserver.1=a:1:2;2181;[::1]:2281\nsecureClientPort=9"), "");
  EXPECT_THAT(ToStrings(machine.config.listen_zookeeper_urls),
              ElementsAre("http://0.0.0.0:2181", "https://[::1]:2281"));
  EXPECT_THAT(machine.notes, Contains(HasSubstr(":3: secureClientPort is overridden")));
  EXPECT_THAT(machine.Convert("dataDir=/d\nserver.1=a:1:2;;3\nserver.2=b:1:2;;4"),
              HasSubstr("pass --myid"));
}

TEST(ZooCfgTest, ReadsSaslSettingsAsZooKeeperDoes) {
  Machine machine;
  ASSERT_EQ(machine.Convert("dataDir=/d\nclientPort=2181\nsuperUser.1=ann\nsuperUser.2=bob\n"
                            "sasl.serverconfig=Zk\nkerberos.removeHostFromPrincipal=True\n"),
            "");
  EXPECT_EQ(machine.config.zookeeper_super_user, "ann");
  EXPECT_FALSE(machine.config.zookeeper_kerberos_remove_host);
  EXPECT_THAT(machine.notes,
              ElementsAre(HasSubstr("--zookeeper-super-user takes only one value"),
                          HasSubstr("renamed to Server"), HasSubstr("counts as false")));
  ASSERT_EQ(machine.Convert("dataDir=/d\nclientPort=2181\nsasl.serverconfig=Server"), "");
  EXPECT_THAT(machine.notes, IsEmpty());
}

TEST(ZooCfgTest, ErrorsNameTheLineAndTheCause) {
  EXPECT_THAT(Machine().Convert("name: m1\n"), HasSubstr("sets no dataDir"));
  for (const auto& [line, error] : std::vector<std::pair<std::string, std::string>>{
           {"tickTime=2000 # ms", ":2: tickTime: expected a number"},
           {"clientPort=70000", ":2: clientPort: expected a number from 0 to 65535"},
           {"sslQuorum=yes", ":2: sslQuorum: expected true or false"},
           {"server.1=a:2888", ":2: server.1: expected server.ID=HOST:PORT:PORT"},
           {"server.1=a:1:2;3;4;5", ":2: server.1: expected server.ID"},
           {"clientPort\xc2\xa0=1", "has a no-break space"},
           {"dataLogDir=C:\\users", "line 2, column"},
           {"minSessionTimeout=70000", "expected at most --zookeeper-max-session-timeout"}}) {
    EXPECT_THAT(Machine().Convert("dataDir=/d\n" + line), HasSubstr(error));
  }
}

}  // namespace
}  // namespace conclave::server::zoocfg
