#include "server/config/flags.h"

#include <string>

#include "absl/strings/escaping.h"
#include "fmt/format.h"

namespace conclave::server {
namespace {

constexpr int64_t kShortestInterval = Milliseconds(100).count();
constexpr int64_t kLongestInterval = Seconds(24 * 3600).count();

constexpr Flag kZooKeeperFlags[] = {
    {.name = "listen-zookeeper-urls",
     .group = FlagGroup::kZooKeeper,
     .target = &ServerConfig::listen_zookeeper_urls,
     .help = "Comma-separated URLs to listen on for ZooKeeper clients. Permanently enables the "
             "tree, whose history is compacted after 5 minutes unless "
             "--auto-compaction-retention is set.",
     .differs = kNotInEtcd,
     .may_be_empty = true},
    {.name = "zookeeper-min-session-timeout",
     .group = FlagGroup::kZooKeeper,
     .target = &ServerConfig::zookeeper_min_session_timeout,
     .help = "Shortest session timeout that a client gets.",
     .differs = kNotInEtcd,
     .min = kShortestInterval,
     .max = kLongestInterval},
    {.name = "zookeeper-max-session-timeout",
     .group = FlagGroup::kZooKeeper,
     .target = &ServerConfig::zookeeper_max_session_timeout,
     .help = "Longest session timeout that a client gets.",
     .differs = kNotInEtcd,
     .min = kShortestInterval,
     .max = kLongestInterval},
    {.name = "zookeeper-reap-interval",
     .group = FlagGroup::kZooKeeper,
     .target = &ServerConfig::zookeeper_reap_interval,
     .help = "Interval at which the leader deletes emptied containers and expired TTL nodes.",
     .differs = kNotInEtcd,
     .min = Milliseconds(10).count(),
     .max = kLongestInterval},
    {.name = "zookeeper-max-frame-bytes",
     .group = FlagGroup::kZooKeeper,
     .target = &ServerConfig::zookeeper_max_frame_bytes,
     .help = "Size limit of a request, like jute.maxbuffer. At most --max-request-bytes, and so at "
             "most 16 MiB.",
     .differs = kNotInEtcd,
     .min = 1024,
     .max = 32 << 20},
    {.name = "zookeeper-watch-memory-bytes",
     .group = FlagGroup::kZooKeeper,
     .target = &ServerConfig::zookeeper_watch_memory_bytes,
     .help = "Total size of all watches. Above it, the connection with the most is closed. The "
             "default is at most an eighth of the container's memory limit.",
     .differs = kNotInEtcd,
     .min = 1 << 20},
    {.name = "zookeeper-specific-error-codes",
     .group = FlagGroup::kZooKeeper,
     .target = &ServerConfig::zookeeper_specific_error_codes,
     .help = "Send QuotaExceeded (-125) and Throttled (-127) instead of SystemError (-1). These "
             "codes crash or hang clients that are older than ZooKeeper 3.7.",
     .differs = kNotInEtcd},
    {.name = "zookeeper-require-auth",
     .group = FlagGroup::kZooKeeper,
     .target = &ServerConfig::zookeeper_require_auth,
     .help = "Serve only clients with a certificate or a SASL login. auto: while etcd "
             "authentication is enabled, or with --certs-dir and --client-cert-auth=false.",
     .differs = kNotInEtcd,
     .choices = "auto|true|false"},
    {.name = "zookeeper-sasl-users-file",
     .group = FlagGroup::kZooKeeper,
     .target = &ServerConfig::zookeeper_sasl_users_file,
     .help = "Path of a JAAS file. Its section Server lists the users for SASL DIGEST-MD5, or "
             "names the keytab and the principal for Kerberos.",
     .differs = kNotInEtcd},
    {.name = "zookeeper-kerberos-keytab",
     .group = FlagGroup::kZooKeeper,
     .target = &ServerConfig::zookeeper_kerberos_keytab,
     .help = "Path of the keytab for Kerberos logins (SASL GSSAPI). Overrides the JAAS file.",
     .differs = kNotInEtcd},
    {.name = "zookeeper-kerberos-principal",
     .group = FlagGroup::kZooKeeper,
     .target = &ServerConfig::zookeeper_kerberos_principal,
     .help = "Service principal, such as zookeeper/HOST@REALM. Overrides the JAAS file. Without "
             "either, or with *, clients may use any zookeeper/HOST of the keytab, or any "
             "principal if it has none.",
     .differs = kNotInEtcd},
    {.name = "zookeeper-kerberos-auth-to-local",
     .group = FlagGroup::kZooKeeper,
     .target = &ServerConfig::zookeeper_kerberos_auth_to_local,
     .help = "Rules that map a client's principal to a short name, like "
             "zookeeper.security.auth_to_local.",
     .differs = kNotInEtcd},
    {.name = "zookeeper-kerberos-remove-host",
     .group = FlagGroup::kZooKeeper,
     .target = &ServerConfig::zookeeper_kerberos_remove_host,
     .help = "Leave the host out of a client's identity, like kerberos.removeHostFromPrincipal.",
     .differs = kNotInEtcd},
    {.name = "zookeeper-kerberos-remove-realm",
     .group = FlagGroup::kZooKeeper,
     .target = &ServerConfig::zookeeper_kerberos_remove_realm,
     .help = "Leave the realm out of a client's identity, like kerberos.removeRealmFromPrincipal.",
     .differs = kNotInEtcd},
    {.name = "zookeeper-super-digest",
     .group = FlagGroup::kZooKeeper,
     .target = &ServerConfig::zookeeper_super_digest,
     .help = "Digest identity that passes every ACL: USER, a colon, and the Base64 SHA-1 of "
             "USER:PASSWORD.",
     .differs = kNotInEtcd},
    {.name = "zookeeper-super-user",
     .group = FlagGroup::kZooKeeper,
     .target = &ServerConfig::zookeeper_super_user,
     .help = "SASL user or certificate subject that passes every ACL.",
     .differs = kNotInEtcd},
};

bool IsDigestIdentity(const std::string& id) {
  constexpr size_t kSha1Bytes = 20;
  const size_t colon = id.find(':');
  std::string hash;
  return colon != id.npos && absl::Base64Unescape(id.substr(colon + 1), &hash) &&
         hash.size() == kSha1Bytes && absl::Base64Escape(hash) == id.substr(colon + 1);
}

}  // namespace

std::span<const Flag> ZooKeeperFlags() { return kZooKeeperFlags; }

absl::Status CheckZooKeeperFlags(const ServerConfig& config) {
  if (config.listen_zookeeper_urls.empty()) return absl::OkStatus();
  if (config.zookeeper_min_session_timeout > config.zookeeper_max_session_timeout) {
    return absl::InvalidArgumentError(
        "--zookeeper-min-session-timeout: expected at most --zookeeper-max-session-timeout");
  }
  if (const int64_t ceiling = FindFlag("max-request-bytes")->max;
      config.zookeeper_max_frame_bytes > ceiling) {
    return absl::InvalidArgumentError(fmt::format(
        "--zookeeper-max-frame-bytes: expected at most {}, the largest request that Conclave can "
        "replicate, not {}",
        ceiling, config.zookeeper_max_frame_bytes));
  }
  if (config.zookeeper_max_frame_bytes > config.max_request_bytes) {
    return absl::InvalidArgumentError(fmt::format(
        "--zookeeper-max-frame-bytes: expected at most --max-request-bytes ({}), not {}",
        config.max_request_bytes, config.zookeeper_max_frame_bytes));
  }
  if (!config.zookeeper_super_digest.empty() && !IsDigestIdentity(config.zookeeper_super_digest)) {
    return absl::InvalidArgumentError(
        "--zookeeper-super-digest: expected USER:HASH, where HASH is the output of: printf "
        "USER:PASSWORD | openssl sha1 -binary | base64");
  }
  return absl::OkStatus();
}

}  // namespace conclave::server
