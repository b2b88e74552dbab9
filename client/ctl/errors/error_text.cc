#include "client/ctl/errors/error_text.h"

#include <fmt/format.h>

#include <algorithm>
#include <initializer_list>
#include <optional>
#include <string_view>

#include "absl/strings/ascii.h"
#include "absl/strings/str_replace.h"

namespace conclave::ctl {
namespace {

constexpr std::string_view kCannotConnect = "cannot connect to ";
constexpr char kCheckEndpoints[] =
    "Check that the member is running, and that --endpoints names its client address.";
constexpr char kRunStatus[] = "Run `conclavectl status` to see which members are affected.";

// The remedies for errors that the server words itself.
constexpr std::pair<std::string_view, std::string_view> kServerAdvice[] = {
    {"user name is empty", "Authentication is enabled. Pass --user NAME."},
    {"authentication failed", "Check the user name and the password."},
    {"invalid auth token", "The token has expired or is not valid here. Pass --user NAME."},
    {"permission denied",
     "The user's roles do not allow this. `conclavectl user get NAME --detail` lists them."},
    {"no leader",
     "This member cannot reach a majority of the cluster. Run `conclavectl status` for details."},
    {"request timed out", kRunStatus},
    {"unhealthy cluster", kRunStatus},
    {"corrupt cluster", kRunStatus},
    {"database space exceeded",
     "The quota or a disk is full. Run `conclavectl status` for the steps to take."},
    {"member not found", "`conclavectl member list` prints the names and IDs."},
    {"not supported for learner", "Name a voting member in --endpoints."}};

bool MentionsAny(std::string_view text, std::initializer_list<std::string_view> phrases) {
  return std::ranges::any_of(phrases, [text](std::string_view phrase) {
    return text.find(phrase) != std::string_view::npos;
  });
}

bool IsClosedConnection(std::string_view reason) {
  return MentionsAny(reason, {"Socket closed", "Connection reset by peer", "Broken pipe",
                              "Endpoint read failed", "Handshake read failed", "End of TCP stream",
                              "keepalive watchdog timeout", "Stream removed", "RST_STREAM"});
}

ErrorText ExplainUnverifiedCertificate(const ServerFacts& server) {
  if (!server.certificate_problem.empty()) {
    return {server.certificate_problem, "Renew the certificate, or correct this machine's clock."};
  }
  if (server.protocol != ServerFacts::Protocol::kTls) {
    return {"the server's certificate cannot be verified",
            "Check that --cacert names its CA, and that no certificate has expired."};
  }
  if (!server.is_for_servers) {
    return {"the server's certificate is not valid for server authentication",
            "Issue it again with the extended key usage serverAuth."};
  }
  return {fmt::format("the server's certificate is signed by an unknown CA ({})", server.issuer),
          "Pass the current certificate of that CA with --cacert."};
}

// Explains a connection that the server accepted, but on which it did not speak as expected.
ErrorText ExplainFailedHandshake(bool tls, std::string_view reason, const ServerFacts& server) {
  if (!server.waiting_reason.empty()) {
    return {"the node is waiting to join a cluster: " + server.waiting_reason, kWaitingNodeAdvice};
  }
  if (server.has_full_disk) {
    return {"the member serves no clients, because its disk is full",
            "Use another member, and free space on this one's disk."};
  }
  if (!tls && server.protocol == ServerFacts::Protocol::kTls) {
    return {"the server expects TLS, but the connection is plaintext",
            "Use an https:// endpoint, and pass the CA's certificate with --cacert."};
  }
  if (tls && (server.protocol == ServerFacts::Protocol::kPlaintext ||
              MentionsAny(reason, {"wrong version number"}))) {
    return {"the server does not use TLS",
            "Use an http:// endpoint, or leave out --cacert, --cert and --key."};
  }
  if (MentionsAny(reason, {"may require a client certificate"})) {
    return {
        "the server closed the connection; it may require a client certificate, and none is "
        "configured",
        "Pass a client certificate with --cert and --key, or with --certs-dir."};
  }
  if (MentionsAny(reason, {"may have rejected"})) {
    return {"the server closed the connection; it may have rejected the client certificate",
            "Check that the member is running, and that --cert is current and signed by a CA that "
            "the server trusts."};
  }
  return {IsClosedConnection(reason) ? "the server closed the connection"
                                     : "the server does not speak etcd's protocol",
          "Check that --endpoints names a member's client port (2379 by default)."};
}

// Returns the end of gRPC's "UNKNOWN: ipv4:10.0.0.1:2379: Failed to ...: No route to host".
std::string InnermostReason(std::string_view reason) {
  const std::size_t colon = reason.rfind(": ");
  std::string text(colon == std::string_view::npos ? reason : reason.substr(colon + 2));
  if (text.size() > 1 && absl::ascii_islower(static_cast<unsigned char>(text[1]))) {
    text[0] = absl::ascii_tolower(static_cast<unsigned char>(text[0]));
  }
  return text;
}

// `reason` lists one failure for each address of the host. The most specific one is reported.
ErrorText ExplainFailedConnection(const std::string& endpoint, std::string_view reason,
                                  const std::function<ServerFacts(const std::string&)>& probe) {
  if (const std::size_t alert = reason.find(" (TLS alert: "); alert != std::string_view::npos) {
    if (MentionsAny(reason, {"requires a client certificate"})) {
      return {"the server requires a client certificate, and none is configured",
              "Pass one with --cert and --key."};
    }
    const std::string_view name = reason.substr(alert, reason.find(')', alert) - alert + 1);
    return {fmt::format("the server rejected the client certificate{}", name),
            "Check that --cert is current, and signed by a CA that the server trusts."};
  }
  if (MentionsAny(reason, {"is not in peer certificate"})) {
    const std::string names = probe(endpoint).names;
    return {"the server's certificate is not valid for this host name or address" +
                (names.empty() ? "" : ", only for " + names),
            "Use one of the certificate's names in --endpoints, or add this one to it."};
  }
  if (MentionsAny(reason, {"certificate verify failed"})) {
    return ExplainUnverifiedCertificate(probe(endpoint));
  }
  if (IsClosedConnection(reason) ||
      MentionsAny(reason, {"HTTP/2", "http1.x", "wrong version number", "ALPN", "(TLS: "})) {
    return ExplainFailedHandshake(endpoint.starts_with("https://"), reason, probe(endpoint));
  }
  if (MentionsAny(reason, {"Ssl handshake failed"})) {
    return {"the TLS handshake failed (" + InnermostReason(reason.substr(reason.rfind(':') + 1)) +
            ")"};
  }
  if (MentionsAny(reason, {"Name or service not known", "address associated", "has no address"})) {
    return {"host name not found", "Check the spelling of the name in --endpoints."};
  }
  if (reason.starts_with("DNS resolution")) {
    return {"the DNS lookup failed", "Check the name in --endpoints, and this machine's DNS."};
  }
  if (MentionsAny(reason, {"Connection refused"})) return {"connection refused", kCheckEndpoints};
  if (reason.starts_with("no answer") || MentionsAny(reason, {"Timeout", "timed out"})) {
    return {"timed out", "Check --endpoints, and that no firewall drops the connection."};
  }
  return {InnermostReason(reason), kCheckEndpoints};
}

std::optional<ErrorText> ExplainTimeout(const absl::Status& status, const std::string& message) {
  if (!absl::IsDeadlineExceeded(status) && message != "context deadline exceeded") return {};
  const std::string cause = absl::StrReplaceAll(
      message, {{"context deadline exceeded", "the request timed out"},
                {"Deadline Exceeded", "the request timed out"},
                {"no answer in time from", "timed out waiting for"},
                {"no answer in time to the", "timed out waiting for the"},
                {"no member could be reached in time", "timed out while connecting"}});
  return ErrorText{cause, "Run `conclavectl status`, or allow more time with --command-timeout."};
}

}  // namespace

ErrorText ExplainError(const absl::Status& status,
                       const std::function<ServerFacts(const std::string&)>& probe) {
  const std::string message(status.message());
  if (message.find("etcdserver: ") != std::string::npos) {
    for (const auto& [phrase, advice] : kServerAdvice) {
      if (message.find(phrase) != std::string::npos) return {message, std::string(advice)};
    }
    return {message};
  }
  const bool is_transient = absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status);
  const std::size_t begin = message.find(kCannotConnect);
  const std::size_t end = message.find(": ", begin);
  if (is_transient && end != std::string::npos) {
    const std::size_t at = begin + kCannotConnect.size();
    ErrorText text = ExplainFailedConnection(message.substr(at, end - at),
                                             std::string_view(message).substr(end + 2), probe);
    text.cause.insert(0, message.substr(0, end + 2));
    return text;
  }
  if (std::optional<ErrorText> timeout = ExplainTimeout(status, message)) return *timeout;
  if (absl::IsCancelled(status)) return {"the request was canceled"};
  if ((is_transient || absl::IsInternal(status) || absl::IsUnknown(status)) &&
      IsClosedConnection(message)) {
    return {"the connection to the member was lost", kRunStatus};
  }
  if (absl::IsUnimplemented(status) && message.starts_with("unknown ")) {
    return {"the server does not support this command", "It needs a newer version of the server."};
  }
  return {message};
}

}  // namespace conclave::ctl
