#include "server/api/common/authentication.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <variant>

#include "base/probe.h"
#include "base/seeded_bug.h"
#include "kvstore/errors.h"

namespace conclave::server {

namespace {

// These bound the memory of the logins that wait for one comparison. Others get their own.
constexpr size_t kSharedLoginsMax = 1024;
constexpr size_t kSharedLoginBytesMax = 1024;  // of the name and the password
// A simple token ends with the index of its log entry, and no entry has this one.
constexpr std::string_view kLocalTokenSuffix = ".0";

// As the client sent it, in either of the two headers.
std::optional<std::string_view> TokenOf(const Call& call) {
  constexpr std::string_view kBearer = "Bearer ";
  std::optional<std::string_view> token = call.Metadata("token");
  if (!token) token = call.Metadata("authorization");
  if (token && token->starts_with(kBearer)) token->remove_prefix(kBearer.size());
  return token;
}

}  // namespace

Authentication::Authentication(AuthenticationParts parts, Node* node)
    : parts_(std::move(parts)), node_(node), passwords_({}, node->lane(), parts_.background) {
  node_->store().auth().SetObserver(this);
}

Authentication::~Authentication() { node_->store().auth().SetObserver(nullptr); }

absl::Status Authentication::Identify(Call& call) const {
  const uint64_t newest = node_->store().auth().revision();
  if (const std::optional<std::string_view> token = TokenOf(call)) {
    std::optional<TokenHolder> holder;
    if (parts_.tokens != nullptr) holder = parts_.tokens->Find(*token);
    if (!holder) return kv::ErrInvalidAuthToken();
    call.SetPrincipal(std::move(holder->user), std::min(holder->revision, newest));
  } else if (parts_.certificates_name_users && call.peer().has_certificate &&
             !call.Metadata("grpcgateway-accept")) {  // there, only a token names a user
    call.SetPrincipal(call.peer().certificate_name, newest);
  } else {
    call.SetPrincipal({}, 0);
  }
  return absl::OkStatus();
}

bool Authentication::HasLocalToken(const Call& call) {
  const std::optional<std::string_view> token = TokenOf(call);
  return token && token->ends_with(kLocalTokenSuffix);
}

absl::Status Authentication::CheckCertificate(const Call& call) const {
  if (!parts_.certificates_optional || call.peer().has_certificate ||
      node_->store().auth().enabled()) {
    return absl::OkStatus();
  }
  return absl::UnauthenticatedError(
      "conclave: a client certificate is required while authentication is disabled");
}

// ---- Passwords. ----

void Authentication::SignIn(const CallRef& call, std::string_view user, std::string_view password,
                            TokenReach reach, TokenDone done) {
  const kv::AuthStore& auth = node_->store().auth();
  if (!auth.enabled()) return done(kv::ErrAuthNotEnabled());
  const conclavepb::StoredUser* known = auth.FindUser(user);
  if (known != nullptr && known->user().options().no_password()) {
    return done(kv::ErrNoPasswordUser());
  }
  // Rejects identical logins too. Otherwise a client with a full queue could test guesses against
  // a pending login without paying for a comparison.
  if (!HasRoomFor(*call)) return done(kv::ErrTooManyRequests());
  // An unknown user is compared like a known one, so that the time does not tell which it is.
  const LoginKey key(call->peer().address, user, password,
                     known != nullptr ? known->user().password() : std::string(), reach);
  Logins& shared = shared_logins_[key];
  if (shared != nullptr && shared->size() < kSharedLoginsMax &&
      user.size() + password.size() <= kSharedLoginBytesMax) {
    shared->push_back({call, std::move(done)});
    return;
  }
  shared = std::make_shared<std::vector<Login>>();
  shared->push_back({call, std::move(done)});
  Compare(key, Logins(shared));  // a copy, because the map's entry can be erased at once
}

void Authentication::Compare(const LoginKey& key, const Logins& logins) {
  auto matches = std::make_shared<bool>(false);
  passwords_.Run(
      std::get<0>(key),
      [hash = parts_.password_hash.get(), matches, password = std::get<2>(key),
       stored = std::get<3>(key)] { *matches = hash->Matches(password, stored); },
      [this, matches, key, logins,
       revision = node_->store().auth().revision()](const absl::Status& status) {
        StopSharing(key, logins);
        const auto answer = [logins](const absl::StatusOr<std::string>& token) {
          for (Login& login : *logins) login.done(token);
        };
        if (!status.ok()) return answer(status);
        if (!*matches) return answer(kv::ErrAuthFailed());
        OnPasswordRight(std::get<1>(key), revision, std::get<TokenReach>(key), answer);
      },
      // Clients that time out and retry would otherwise keep the queue full of useless checks.
      [this, key, logins] {
        if (std::ranges::any_of(*logins, [](const Login& login) { return login.call->open(); }))
          return true;
        StopSharing(key, logins);
        return false;
      });
}

void Authentication::StopSharing(const LoginKey& key, const Logins& logins) {
  const auto shared = shared_logins_.find(key);
  if (shared != shared_logins_.end() && shared->second == logins) shared_logins_.erase(shared);
}

void Authentication::OnPasswordRight(std::string user, uint64_t revision, TokenReach reach,
                                     TokenDone done) {
  if (parts_.tokens == nullptr)
    return done(
        absl::UnknownError("auth: this member issues no tokens, because --auth-token is empty"));
  if (!parts_.tokens->born_in_log() || reach == TokenReach::kThisMember) {
    // No log entry repeats these checks.
    const kv::AuthStore& auth = node_->store().auth();
    if (!auth.enabled()) return done(kv::ErrAuthNotEnabled());
    const conclavepb::StoredUser* known = auth.FindUser(user);
    if (known == nullptr || known->since() > revision) return done(kv::ErrAuthOldRevision());
    if (!parts_.tokens->born_in_log()) {
      // Signing takes a while, too, but only of those whose password was right.
      return done(parts_.tokens->Make({.user = std::move(user), .revision = auth.revision()}));
    }
    SIM_REACHED("api.auth.local_token");
    std::string token = parts_.draw_token_prefix().append(kLocalTokenSuffix);
    parts_.tokens->Add(token, user);
    return done(std::move(token));
  }
  conclavepb::AuthChange change;
  conclavepb::SignIn& sign_in = *change.mutable_sign_in();
  sign_in.set_user(std::move(user));
  sign_in.set_revision(revision);
  sign_in.set_token_prefix(parts_.draw_token_prefix());
  node_->Propose(
      kv::CommandKind::kAuth, change.SerializeAsString(),
      [done = std::move(done)](kv::ApplyResult result) mutable {
        if (!result.status.ok()) return done(result.status);
        done(std::get<etcdserverpb::AuthenticateResponse>(result.response).token());
      },
      {}, kv::Principal::Member());
}

void Authentication::HashPassword(const CallRef& call, std::string_view password, HashDone done) {
  if (absl::Status status = CheckNewPassword(password); !status.ok()) return done(status);
  auto hashed = std::make_shared<std::string>();
  passwords_.Run(
      call->peer().address,
      [hash = parts_.password_hash.get(), hashed, password = std::string(password)] {
        *hashed = hash->Make(password);
      },
      [hashed, done = std::move(done)](const absl::Status& status) mutable {
        if (!status.ok()) return done(status);
        done(std::move(*hashed));
      });
}

// ---- Tokens, as the log has them. ----

void Authentication::OnSignedIn(std::string_view token, std::string_view user) {
  // What the log tells again after a start was given before it, and may have run out since.
  if (parts_.tokens != nullptr && node_->may_serve()) parts_.tokens->Add(token, user);
}

void Authentication::OnSignedOut(std::string_view user) {
  if (parts_.tokens != nullptr && !SEEDED_BUG(kSignInOutlivesPassword)) {
    parts_.tokens->DropOf(user);
  }
}

void Authentication::OnAllSignedOut() {
  if (parts_.tokens != nullptr) parts_.tokens->DropAll();
}

}  // namespace conclave::server
