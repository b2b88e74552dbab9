#include "server/kerberos/keytab_acceptor.h"

#include <cstddef>
#include <string>
#include <utility>

#include "base/posix_executor.h"
#include "server/kerberos/keytab.h"

namespace conclave::server::kerberos {
namespace {

// Further tokens get Unavailable while so many wait for the thread.
constexpr size_t kWaitingTokensMax = 1024;
// Active Directory's tickets, which list the user's groups, have at most 64 KiB.
constexpr size_t kTokenBytesMax = 128 << 10;

class KeytabAcceptor final : public Acceptor, public std::enable_shared_from_this<KeytabAcceptor> {
 public:
  KeytabAcceptor(ServiceKeys service, NameRules rules, std::string default_realm)
      : service_(std::move(service)),
        rules_(std::move(rules)),
        default_realm_(std::move(default_realm)) {}

  std::unique_ptr<Login> NewLogin() override;

  void Continue(std::shared_ptr<Exchange> exchange, std::string token, Executor* caller,
                Login::Done done) {
    absl::Status status;
    if (token.size() > kTokenBytesMax) {
      status = absl::UnauthenticatedError("the token is larger than 128 KiB");
    } else if (waiting_ >= kWaitingTokensMax) {
      status = absl::UnavailableError("too many logins are waiting; check the keytab's disk");
    }
    ++waiting_;
    auto finish = [weak = weak_from_this(),
                   done = std::move(done)](absl::StatusOr<Step> step) mutable {
      const std::shared_ptr<KeytabAcceptor> self = weak.lock();
      if (self == nullptr) return;
      --self->waiting_;
      done(std::move(step));
    };
    if (!status.ok()) {
      return caller->Post([finish = std::move(finish), status]() mutable { finish(status); });
    }
    thread_.Post([this, exchange = std::move(exchange), token = std::move(token), caller,
                  finish = std::move(finish)]() mutable {
      absl::StatusOr<Step> step = exchange->Continue(service_, token);
      if (step.ok() && !step->challenge) step = Authorize(*step);
      caller->Post([finish = std::move(finish), step = std::move(step)]() mutable {
        finish(std::move(step));
      });
    });
  }

  // The library's destructors take locks that it also holds while it reads files.
  void Release(std::shared_ptr<Exchange> exchange) {
    thread_.Post([exchange = std::move(exchange)]() mutable { exchange.reset(); });
  }

 private:
  // A client may act only as itself (RFC 4752, section 3.2), but may leave out its host or realm.
  absl::StatusOr<Step> Authorize(Step step) const {
    const std::string asked =
        std::exchange(step.user, rules_.Shorten(step.principal, default_realm_));
    if (asked.empty() || asked == step.user || asked == step.principal ||
        step.principal.starts_with(asked + "@") || step.principal.starts_with(asked + "/")) {
      return step;
    }
    return absl::UnauthenticatedError(
        "the client asks to act as another user; remove its authorization ID");
  }

  const ServiceKeys service_;
  const NameRules rules_;
  const std::string default_realm_;
  size_t waiting_ = 0;
  PosixExecutor thread_{"kerberos"};  // last, because its tasks use the other members
};

class KeytabLogin final : public Login {
 public:
  explicit KeytabLogin(std::weak_ptr<KeytabAcceptor> acceptor) : acceptor_(std::move(acceptor)) {}
  ~KeytabLogin() override {
    if (const auto acceptor = acceptor_.lock()) acceptor->Release(std::move(exchange_));
  }
  KeytabLogin(const KeytabLogin&) = delete;
  KeytabLogin& operator=(const KeytabLogin&) = delete;

  void Continue(std::string token, Executor* caller, Done done) override {
    if (const auto acceptor = acceptor_.lock()) {
      acceptor->Continue(exchange_, std::move(token), caller, std::move(done));
    }
  }

 private:
  const std::weak_ptr<KeytabAcceptor> acceptor_;
  std::shared_ptr<Exchange> exchange_ = std::make_shared<Exchange>();
};

std::unique_ptr<Login> KeytabAcceptor::NewLogin() {
  return std::make_unique<KeytabLogin>(weak_from_this());
}

}  // namespace

absl::StatusOr<std::shared_ptr<Acceptor>> OpenKeytabAcceptor(ServiceKeys service, NameRules rules) {
  const absl::StatusOr<Keytab> keytab = ReadKeytab(service.keytab);
  if (!keytab.ok()) return keytab.status();
  if (!service.principal.empty()) {
    if (service.principal.find('@') == std::string::npos) {
      service.principal += "@" + keytab->default_realm;
    }
    if (!keytab->versions.contains(service.principal)) {
      return absl::InvalidArgumentError("the keytab " + service.keytab + " has no key for " +
                                        service.principal + ", only for " + Describe(*keytab));
    }
  }
  // Tickets for other services of a shared keytab are not valid here (RFC 4752, section 3.2).
  // Without a key for the usual name, the site has chosen its own name, which is unknown.
  for (const auto& [principal, versions] : keytab->versions) {
    if (principal.starts_with("zookeeper/")) service.name = "zookeeper";
  }
  return std::make_shared<KeytabAcceptor>(std::move(service), std::move(rules),
                                          keytab->default_realm);
}

}  // namespace conclave::server::kerberos
