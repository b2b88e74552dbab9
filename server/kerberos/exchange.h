// The server's side of SASL GSSAPI (RFC 4752) without a security layer, on MIT's library.
// It reads and writes files, so it must not run on the main event loop. One thread at a time.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "server/kerberos/acceptor.h"

struct gss_ctx_id_struct;

namespace conclave::server::kerberos {

struct ServiceKeys {
  std::string keytab;        // a path
  std::string principal;     // empty: any principal of the keytab
  std::string replay_cache;  // the path of a file that is created at the first login
  std::string name = {};     // unless empty, limits an empty `principal` to NAME/HOST
};

class Exchange {
 public:
  Exchange() = default;
  ~Exchange();
  Exchange(const Exchange&) = delete;
  Exchange& operator=(const Exchange&) = delete;

  // Answers the client's next token. At the end, Step::user is the name that the client asks to act
  // as, if any, which the caller must check. Returns Unauthenticated with the cause and the remedy,
  // or Unavailable if a file cannot be used.
  absl::StatusOr<Step> Continue(const ServiceKeys& service, std::string_view token);

 private:
  enum class Expected : uint8_t { kTicket, kAcknowledgement, kChosenLayer, kNothing };

  absl::StatusOr<Step> AcceptTicket(const ServiceKeys& service, std::string_view token);
  absl::StatusOr<Step> OfferLayers();
  absl::StatusOr<Step> CheckChosenLayer(std::string_view token);

  Expected expected_ = Expected::kTicket;
  gss_ctx_id_struct* context_ = nullptr;
  std::string principal_;  // the client's
};

}  // namespace conclave::server::kerberos
