// What commands work with: the options, the store and the printer. Made once a command line is
// parsed. One thread.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/core/key_namespace.h"
#include "client/ctl/errors/server_probe.h"
#include "client/ctl/failure.h"
#include "client/ctl/options.h"
#include "client/ctl/print/printer.h"
#include "conclave/client.h"

namespace conclave::ctl {

// Writes a line to the standard error, with escapes for control characters. Ignores write errors.
void PrintNotice(std::string_view text);
inline void Warn(const std::string& text) { PrintNotice("Warning: " + text); }

// Returns the client's namespace, which Client::Call and Client::Stream do not apply.
const core::KeyNamespace& NamespaceOf(const Client& client);

class Tool {
 public:
  explicit Tool(GlobalOptions options) : options_(std::move(options)) {}

  const GlobalOptions& options() const { return options_; }

  // Connects on the first call of anything.
  const Client& client() {
    if (!client_) OpenClient();
    return *client_;
  }
  // Makes the calls of client() wait for a rate limit, with one warning. Call it before client().
  void WaitForRateLimits() { waits_for_rate_limits_ = true; }
  // One that asks no other member.
  Client ClientOf(const std::string& endpoint) {
    return {ClientOptionsFor(endpoint), Namespace(options_.key_namespace)};
  }

  Printer& printer() {
    if (!printer_) printer_ = MakePrinter({options_.format, options_.hex, values_only_});
    return *printer_;
  }
  void PrintValuesOnly() { values_only_ = true; }

  // A unary call, such as Call<wire::PutResponse>("KV/Put", request). Throws the store's error.
  template <typename Response, typename Request>
  Response Call(std::string_view method, const Request& request) {
    absl::StatusOr<Response> response = CallOn<Response>(client(), method, request);
    if (!response.ok()) Fail(response.status());
    return *std::move(response);
  }

  // As Call, but returns the error. Both apply the client's namespace to the keys.
  template <typename Response, typename Request>
  static absl::StatusOr<Response> CallOn(const Client& client, std::string_view method,
                                         const Request& request) {
    const core::KeyNamespace& keys = NamespaceOf(client);
    Request sent;
    sent.CopyFrom(request);
    if constexpr (requires { keys.AddTo(sent); }) keys.AddTo(sent);
    absl::StatusOr<Response> response = Parse<Response>(
        method,
        client.Call("/etcdserverpb." + std::string(method), sent.SerializeAsString()).Wait());
    if constexpr (requires { keys.RemoveFrom(*response); }) {
      if (response.ok()) keys.RemoveFrom(*response);
    }
    return response;
  }

  // Returns the parsed response, the error of the call, or Internal if the response is malformed.
  template <typename Response>
  static absl::StatusOr<Response> Parse(std::string_view method,
                                        const absl::StatusOr<std::string>& answer) {
    if (!answer.ok()) return answer.status();
    Response response;
    if (!response.ParseFromString(*answer)) {
      return absl::InternalError("the answer to " + std::string(method) + " cannot be read");
    }
    return response;
  }

  // Returns the cause of a failed call in plain words. May block to diagnose a TLS error.
  static std::string TextOf(const absl::Status& status);
  // Ends the command with what the store, or the way to it, had to say. `around` may wrap the text:
  // "failed to grant lease ({})".
  [[noreturn]] void Fail(const absl::Status& status, int exit_status = kError,
                         std::string_view around = "{}") const;

 private:
  void OpenClient();
  ClientOptions ClientOptionsFor(const std::string& endpoint) {
    if (!client_options_) client_options_ = ClientOptionsOf(options_);  // may ask for a password
    ClientOptions options = *client_options_;
    if (!endpoint.empty()) options.endpoints = {AddressOf(options_, endpoint)};
    AllowProbes(options.endpoints, options.tls);
    return options;
  }

  const GlobalOptions options_;
  std::optional<ClientOptions> client_options_;
  std::optional<Client> client_;
  std::unique_ptr<Printer> printer_;
  bool values_only_ = false;
  bool waits_for_rate_limits_ = false;
};

}  // namespace conclave::ctl
