#include "server/tls/security.h"

#include <ctime>
#include <map>
#include <set>
#include <utility>

#include "base/net/address.h"
#include "base/text.h"
#include "fmt/format.h"
#include "server/tls/context_source.h"
#include "server/tls/remote_names.h"
#include "server/tls/revocable_connections.h"

namespace conclave::server {

namespace {

constexpr Duration kAcceptLimit = Seconds(10);  // etcd's
constexpr Duration kExpiryCheckInterval = Seconds(5);

// So many refusals have a line of their own in each period, all different; the others are counted.
constexpr size_t kRefusalLines = 20;
constexpr Duration kRefusalPeriod = Seconds(30);

std::string Printable(std::string text) {
  for (char& c : text) {
    if (static_cast<unsigned char>(c) < ' ' || c == '\x7f') c = '?';
  }
  return text;
}

}  // namespace

// What the handshake lane works with. On that lane, but for CheckFiles.
class TlsSecurity::Ends : public std::enable_shared_from_this<Ends> {
 public:
  Ends(TlsSettings settings, std::string what, HandshakeLane* lane, FileSystem& files, LogLine log,
       ExpiryMonitor* expiry, std::shared_ptr<RevocableConnections> connections)
      : settings_(std::move(settings)),
        what_(std::move(what)),
        lane_(lane),
        log_(std::move(log)),
        expiry_(expiry),
        acceptor_(settings_, TlsEnd::kAcceptor, files, log_),
        dialer_(settings_, TlsEnd::kDialer, files, log_),
        connections_(std::move(connections)) {}

  std::shared_ptr<Ends> ForAnotherPort(TlsSettings settings, std::string what,
                                       FileSystem& files) const {
    return std::make_shared<Ends>(std::move(settings), std::move(what), lane_, files, log_, expiry_,
                                  connections_);
  }

  absl::Status CheckFiles(TlsEnd end) {
    return (end == TlsEnd::kAcceptor ? acceptor_ : dialer_).Current().status();
  }

  void WatchExpiry(TlsEnd end, const std::string& own_use, const std::string& ca_use) {
    watched_uses_[end] = own_use;
    if (const auto context = Reload(end); context.ok()) {
      const std::time_t now = std::time(nullptr);
      if (const auto& own = (*context)->own_expiry()) expiry_->OnLoaded(own_use, *own, now);
      if (const auto& ca = (*context)->ca_expiry()) expiry_->OnLoaded(ca_use, *ca, now);
      if (const size_t closed = connections_->CloseRevoked(*context); closed > 0) {
        log_(fmt::format("closed {} connections with revoked certificates: {}", what_, closed));
      }
    }
    lane_->RunAfter(kExpiryCheckInterval, [self = shared_from_this(), end, own_use, ca_use] {
      self->WatchExpiry(end, own_use, ca_use);
    });
  }

  void Accept(ScopedFd fd, Executor* home, Done done) {
    const std::optional<SocketAddress> remote = RemoteAddressOf(fd.get());
    auto context = Reload(TlsEnd::kAcceptor);
    if (!context.ok()) {
      Refuse(remote, context.status());
      return Finish(home, std::move(done), context.status());
    }
    auto stream = std::make_unique<TlsStream>(*std::move(context), TlsEnd::kAcceptor, "",
                                              std::make_unique<SocketStream>(std::move(fd)));
    lane_->Begin(std::move(stream), kAcceptLimit,
                 [self = shared_from_this(), remote, home, done = std::move(done)](
                     absl::Status failure, std::unique_ptr<TlsStream> accepted) mutable {
                   self->Accepted(remote, home, std::move(done), std::move(failure),
                                  std::move(accepted));
                 });
  }

  void Dial(ScopedFd fd, const std::string& host, Duration limit, Executor* home, Done done) {
    auto context = Reload(TlsEnd::kDialer);
    if (!context.ok()) return Finish(home, std::move(done), context.status());
    auto stream = std::make_unique<TlsStream>(*std::move(context), TlsEnd::kDialer,
                                              settings_.checks_server_name ? host : "",
                                              std::make_unique<SocketStream>(std::move(fd)));
    lane_->Begin(std::move(stream), limit,
                 [self = shared_from_this(), home, done = std::move(done)](
                     absl::Status failure, std::unique_ptr<TlsStream> dialled) mutable {
                   if (!failure.ok()) return Finish(home, std::move(done), std::move(failure));
                   self->Track(*dialled);
                   Finish(home, std::move(done), std::move(dialled));
                 });
  }

 private:
  // Reports a failure at once, so that the connection of `doctor` finds the state of the files.
  absl::StatusOr<std::shared_ptr<const TlsContext>> Reload(TlsEnd end) {
    TlsContextSource& source = end == TlsEnd::kAcceptor ? acceptor_ : dialer_;
    auto context = source.Current();
    if (const auto use = watched_uses_.find(end); use != watched_uses_.end()) {
      expiry_->OnReload(use->second, MessageOf(source.failure()));
      if (context.ok()) expiry_->OnTrust(what_, (*context)->trust());
    }
    return context;
  }

  void Track(TlsStream& stream) {
    if (stream.peer_certificate() != nullptr && expiry_ != nullptr) connections_->Add(stream);
  }

  static void Finish(Executor* home, Done done, Secured stream) {
    home->Post([done = std::move(done), stream = std::move(stream)]() mutable {
      done(std::move(stream));
    });
  }

  void Accepted(const std::optional<SocketAddress>& remote, Executor* home, Done done,
                absl::Status failure, std::unique_ptr<TlsStream> stream) {
    if (!failure.ok()) {
      // Who leaves without a word only looked whether the port is open.
      if (stream->heard() || absl::IsDeadlineExceeded(failure)) Refuse(remote, failure);
      return Finish(home, std::move(done), std::move(failure));
    }
    const PeerCertificate* const certificate = stream->peer_certificate();
    if (certificate != nullptr && expiry_ != nullptr) {
      const Expiry expiry = stream->PeerExpiry();
      const std::time_t now = std::time(nullptr);
      expiry_->OnAccepted(what_, expiry, now);
      // Members report their own certificates.
      if (what_ != "peer") {
        stream->KeepInUse(expiry_->clients().OnConnected({expiry.subject, expiry.time}, now));
      }
    }
    Track(*stream);
    if (!settings_.checks_remote_address || certificate == nullptr || !remote.has_value()) {
      return Finish(home, std::move(done), std::move(stream));
    }
    const RemoteNames judged = JudgeRemote(*certificate, *remote);
    if (judged != RemoteNames::kAskNames) {
      return Judged(judged == RemoteNames::kFit, *remote, home, std::move(done), std::move(stream));
    }
    auto fits = std::make_shared<bool>(false);
    lane_->RunBlocking(
        [fits, remote, names = certificate->dns_names] { *fits = NamesLeadTo(names, *remote); },
        [self = shared_from_this(), fits, remote, home, done = std::move(done),
         stream = std::move(stream)]() mutable {
          self->Judged(*fits, *remote, home, std::move(done), std::move(stream));
        });
  }

  void Judged(bool fits, const SocketAddress& remote, Executor* home, Done done,
              std::unique_ptr<TlsStream> stream) {
    if (fits) return Finish(home, std::move(done), std::move(stream));
    const absl::Status why = absl::UnauthenticatedError(fmt::format(
        "the certificate of \"{}\" is refused: none of its names matches the remote address",
        Printable(stream->peer_certificate()->common_name)));
    Refuse(remote, why);
    Finish(home, std::move(done), why);
  }

  void Refuse(const std::optional<SocketAddress>& remote, const absl::Status& why) {
    if (lane_->Now() - period_began_ >= kRefusalPeriod) {
      if (not_logged_ > 0) log_(fmt::format("{} more {} connections rejected", not_logged_, what_));
      period_began_ = lane_->Now();
      not_logged_ = 0;
      logged_.clear();
    }
    // A member dials twice a second, each time from another port.
    const std::string reason = fmt::format(
        "{} {}", remote.has_value() ? remote->WithPort(0).ToString() : "", MessageOf(why));
    if (logged_.size() >= kRefusalLines || !logged_.insert(reason).second) {
      ++not_logged_;
      return;
    }
    const std::string from = remote.has_value() ? remote->ToString() : "a Unix socket";
    if (absl::IsUnauthenticated(why)) {
      log_(fmt::format("rejected {} connection from {}: {}", what_, from, MessageOf(why)));
    } else {
      log_(fmt::format("TLS handshake failed on a {} connection from {}: {}", what_, from,
                       MessageOf(why)));
    }
  }

  const TlsSettings settings_;
  const std::string what_;
  HandshakeLane* const lane_;
  const LogLine log_;
  ExpiryMonitor* const expiry_;
  TlsContextSource acceptor_;
  TlsContextSource dialer_;
  const std::shared_ptr<RevocableConnections> connections_;
  std::map<TlsEnd, std::string> watched_uses_;
  Instant period_began_;
  std::set<std::string> logged_;  // in this period: addresses and reasons
  int not_logged_ = 0;
};

TlsSecurity::TlsSecurity(TlsSettings settings, std::string what, HandshakeLane* lane,
                         FileSystem& files, LogLine log, ExpiryMonitor* expiry)
    : lane_(lane),
      ends_(std::make_shared<Ends>(std::move(settings), std::move(what), lane, files,
                                   std::move(log), expiry,
                                   std::make_shared<RevocableConnections>())) {}

TlsSecurity::TlsSecurity(TlsSettings settings, std::string what, const TlsSecurity& main,
                         FileSystem& files)
    : lane_(main.lane_),
      ends_(main.ends_->ForAnotherPort(std::move(settings), std::move(what), files)) {}

absl::Status TlsSecurity::CheckFiles(TlsEnd end) { return ends_->CheckFiles(end); }

void TlsSecurity::WatchExpiry(TlsEnd end, std::string own_use, std::string ca_use) {
  lane_->Post([ends = ends_, end, own_use = std::move(own_use), ca_use = std::move(ca_use)] {
    ends->WatchExpiry(end, own_use, ca_use);
  });
}

void TlsSecurity::Accept(ScopedFd fd, Executor* home, Done done) {
  lane_->Post([ends = ends_, fd = std::move(fd), home, done = std::move(done)]() mutable {
    ends->Accept(std::move(fd), home, std::move(done));
  });
}

void TlsSecurity::Dial(ScopedFd fd, const std::string& host, Duration limit, Executor* home,
                       Done done) {
  lane_->Post(
      [ends = ends_, fd = std::move(fd), host, limit, home, done = std::move(done)]() mutable {
        ends->Dial(std::move(fd), host, limit, home, std::move(done));
      });
}

}  // namespace conclave::server
