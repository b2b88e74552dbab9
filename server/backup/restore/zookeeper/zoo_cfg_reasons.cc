// Why a line of zoo.cfg has no counterpart among the server's flags.
#include <fmt/format.h>

#include <string>
#include <string_view>

#include "absl/strings/ascii.h"
#include "absl/strings/str_split.h"
#include "base/text.h"
#include "server/backup/restore/zookeeper/zoo_cfg.h"

namespace conclave::server::zoocfg {
namespace {

struct Reason {
  std::string_view keys;  // with spaces between them; a * at the end matches any rest
  std::string_view text;
  // The line is harmless with one of these values, or always with *. Empty: never.
  std::string_view harmless = {};
};

constexpr Reason kReasons[] = {
    {"initLimit syncLimit connectToLearnerMasterLimit cnxTimeout electionAlg "
     "electionPortBindRetry leaderServes tcpKeepAlive",
     "members use Raft, with --heartbeat-interval and --election-timeout", "*"},
    {"autopurge.* snapCount snapSizeLimitInKb preAllocSize snapshot.* txnLogSizeLimitInKb "
     "commitLogCount syncEnabled",
     "members compact their logs by themselves", "*"},
    {"4lw.commands.whitelist", "all supported four-letter commands are always on", "*"},
    {"extendedTypesEnabled", "TTL nodes are always on", "*"},
    {"serverCnxnFactory clientCnxnSocket nio.* netty.* commitProcessor.* jvm.pause.* "
     "quorum.cnxn.threads.size clientPortListenBacklog fsync.warningthresholdms digest.enabled",
     "it tunes ZooKeeper's implementation", "*"},
    {"standaloneEnabled quorumListenOnAllIPs observerMasterPort multiAddress.* portUnification",
     "--join sets up the connections between members", "*"},
    {"jaasLoginRenew", "a member reads its keytab at each login", "*"},
    {"sslQuorumReloadCertFiles client.certReload", "members reload changed certificates", "*"},
    {"metricsProvider.*", "Prometheus metrics are served at /metrics, under other names", "*"},
    {"globalOutstandingLimit", "members limit their queues by themselves", "*"},
    {"maxClientCnxns maxCnxns",
     "connections are not limited, but --rate-limits-file can slow down new ones", "0"},
    {"reconfigEnabled", "change members with `conclavectl cluster`, not with reconfig", "false"},
    {"group.* weight.* oraclePath", "a quorum is always a majority of the voters"},
    {"admin.*", "there is no admin server; use the web console and `conclavectl`", "false"},
    {"skipACL", "ACLs are always enforced", "no false"},
    {"forceSync", "writes are synced, unless you accept data loss with --unsafe-no-fsync",
     "yes true"},
    {"readonlymode.enabled", "a member without a quorum serves no ZooKeeper client", "false"},
    {"localSessionsEnabled localSessionsUpgradingEnabled", "all sessions are global", "false"},
    {"enforceQuota", "quotas on paths are not enforced", "false"},
    {"DigestAuthenticationProvider.digestAlg",
     "digests use SHA-1, so ACLs with other digests match no client", "sha1 sha-1"},
    {"DigestAuthenticationProvider.enabled", "the scheme digest is always on", "true"},
    {"client.portUnification", "a port serves either TLS or plain TCP; give TLS its own port",
     "false"},
    {"quorum.auth.*", "members authenticate each other with certificates; see --certs-dir",
     "false"},
    {"requireClientAuthScheme allowSaslFailedClients enforce.auth.schemes",
     "--zookeeper-require-auth true admits any client with a certificate or a SASL login"},
    {"ssl.ciphersuites ssl.quorum.ciphersuites",
     "members offer all secure suites, unless you restrict those of TLS 1.2 with --cipher-suites"},
    {"ssl.protocol ssl.enabledProtocols ssl.quorum.protocol ssl.quorum.enabledProtocols",
     "members accept TLS 1.2 and 1.3, unless you set --tls-min-version or --tls-max-version"},
    {"ssl.crl ssl.ocsp ssl.quorum.crl ssl.quorum.ocsp",
     "revocation lists are files; see --client-crl-file and --peer-crl-file", "false"},
    {"ssl.hostnameVerification ssl.clientHostnameVerification ssl.allowReverseDnsLookup",
     "a client's address is not compared with its certificate", "false"},
    {"ssl.quorum.hostnameVerification ssl.quorum.clientHostnameVerification",
     "a member's certificate must name its host", "true"},
    {"ssl.quorum.allowReverseDnsLookup",
     "a member may use reverse DNS to check the certificate of another member", "true"},
    {"zookeeper.*",
     "ZooKeeper ignores it too, because it adds the prefix \"zookeeper.\" by itself; to convert "
     "the line, remove that prefix"},
};

bool ListsWord(std::string_view list, std::string_view word) {
  for (const absl::string_view part : absl::StrSplit(ToAbsl(list), ' ', absl::SkipEmpty())) {
    const std::string_view pattern = FromAbsl(part);
    if (pattern.ends_with('*') ? word.starts_with(pattern.substr(0, pattern.size() - 1))
                               : word == pattern) {
      return true;
    }
  }
  return false;
}

}  // namespace

std::string WhyNoCounterpart(const Line& line) {
  for (const Reason& reason : kReasons) {
    if (!ListsWord(reason.keys, line.key)) continue;
    const bool harmless = ListsWord(reason.harmless, absl::AsciiStrToLower(line.value));
    return fmt::format("has no counterpart{}: {}", harmless ? " and needs none" : "", reason.text);
  }
  return "has no counterpart: the setting is unknown; check its spelling and its case";
}

}  // namespace conclave::server::zoocfg
