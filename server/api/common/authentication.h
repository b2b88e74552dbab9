// Who calls: by a token that the client was given for its password, or by its certificate
// (etcd-v3-security.md sections 2, 5 and 7). Finds out nothing about what somebody may do; that is
// kvstore/auth's. On the raft lane.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/executor.h"
#include "kvstore/auth/auth_store.h"
#include "server/auth/passwords.h"
#include "server/auth/tokens.h"
#include "server/auth/work_queue.h"
#include "server/rpc/call.h"
#include "server/stages/node.h"

namespace conclave::server {

struct AuthenticationParts {
  std::unique_ptr<Tokens>
      tokens;  // null: passwords give none, and only certificates tell who calls
  std::unique_ptr<PasswordHash> password_hash;
  // Hashes passwords and does other slow work of calls; may block, and must outlive the rest.
  Executor* background = nullptr;
  std::function<std::string()> draw_token_prefix;  // that nobody can guess
  bool certificates_name_users = false;            // --client-cert-auth
  // TLS admits clients without a certificate, which then need a password.
  bool certificates_optional = false;
};

class Authentication : private kv::SignInObserver {
 public:
  Authentication(AuthenticationParts parts, Node* node);
  ~Authentication() override;
  Authentication(const Authentication&) = delete;
  Authentication& operator=(const Authentication&) = delete;

  // While users are asked for: sets the call's principal, to nobody if it names none.
  // ErrInvalidAuthToken if its token is not one, or not any more.
  absl::Status Identify(Call& call) const;

  // Returns true if the call's token was issued with TokenReach::kThisMember, by any member.
  static bool HasLocalToken(const Call& call);

  // Returns Unauthenticated for a client without the optional certificate while authentication is
  // disabled, because nothing else would restrict it.
  absl::Status CheckCertificate(const Call& call) const;

  // Whether the call's address may have another password hashed now. Who sends thousands is refused
  // before they cost anything else.
  bool HasRoomFor(const Call& call) const { return passwords_.HasRoomFor(call.peer().address); }

  // Which members learn of a simple token.
  enum class TokenReach : uint8_t {
    kCluster,     // all, through the log
    kThisMember,  // needs no quorum
  };
  // Compares the password with the local state, and gives a token. Identical logins from one
  // address share the comparison and the token. The errors are those of Authenticate.
  using TokenDone = absl::AnyInvocable<void(absl::StatusOr<std::string>)>;
  void SignIn(const CallRef& call, std::string_view user, std::string_view password,
              TokenReach reach, TokenDone done);

  // What the store keeps instead of a password. ErrPasswordTooLong; ErrTooManyRequests.
  using HashDone = absl::AnyInvocable<void(absl::StatusOr<std::string>)>;
  void HashPassword(const CallRef& call, std::string_view password, HashDone done);

 private:
  void OnSignedIn(std::string_view token, std::string_view user) override;
  void OnSignedOut(std::string_view user) override;
  void OnAllSignedOut() override;

  // Address, user, password, stored hash and reach.
  using LoginKey = std::tuple<std::string, std::string, std::string, std::string, TokenReach>;
  struct Login {
    CallRef call;
    TokenDone done;
  };
  using Logins = std::shared_ptr<std::vector<Login>>;

  void Compare(const LoginKey& key, const Logins& logins);
  // Keeps further logins from joining this comparison.
  void StopSharing(const LoginKey& key, const Logins& logins);
  void OnPasswordRight(std::string user, uint64_t revision, TokenReach reach, TokenDone done);

  const AuthenticationParts parts_;
  Node* const node_;
  WorkQueue passwords_;
  std::map<LoginKey, Logins> shared_logins_;  // the comparisons that further logins may join
};

}  // namespace conclave::server
