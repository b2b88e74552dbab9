#include "server/zookeeper/handshake.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/probe.h"
#include "kvstore/restored_revision.h"
#include "kvstore/tree/jute.h"
#include "server/zookeeper/digests.h"

namespace conclave::server::zookeeper {
namespace {

constexpr size_t kPasswordBytes = 16;

absl::Status ErrExpired() {
  return absl::NotFoundError("the session has expired, or the password is wrong");
}

class Handshake : public std::enable_shared_from_this<Handshake> {
 public:
  using Done = absl::AnyInvocable<void(absl::StatusOr<Session>)>;

  Handshake(const Context* context, ConnectRequest request, std::function<bool()> wanted, Done done)
      : context_(*context),
        request_(std::move(request)),
        wanted_(std::move(wanted)),
        done_(std::move(done)) {}

  // The linearizable read keeps a lagging member from taking a live session for an expired one.
  void Start() {
    // The read may wait for a backlog of entries, and the session must not expire meanwhile.
    if (request_.session != 0 && request_.seen_zxid <= context_.revision()) {
      const std::optional<tree::SessionRecord> record = FindRequested();
      if (record && !IsRestored(*record)) {
        context_.renew(request_.session, [](const absl::StatusOr<bool>&) {});
      }
    }
    context_.node->Read([self = shared_from_this()](const absl::Status& status) {
      if (!self->wanted_()) return;
      if (!status.ok()) return self->done_(status);
      if (self->request_.seen_zxid > self->context_.revision()) {
        return self->done_(absl::OutOfRangeError(
            "the client has seen a later zxid than this cluster has; restart the client"));
      }
      self->request_.session == 0 ? self->Open() : self->Renew();
    });
  }

 private:
  std::optional<tree::SessionRecord> Find(int64_t id) const {
    return context_.nodes().NewSource(/*may_wait=*/true).Session(id);
  }

  // Returns the session that the client wants to resume, unless its password is wrong.
  std::optional<tree::SessionRecord> FindRequested() const {
    std::optional<tree::SessionRecord> record = Find(request_.session);
    if (record && !SameSecret(record->password_hash, Sha256(request_.password))) record.reset();
    return record;
  }

  // Returns true if the session's ephemeral nodes may differ from those that its client created.
  bool IsRestored(const tree::SessionRecord& record) const {
    return kv::PrecedesRestore(context_.node->store(), record.connection);
  }

  void Open() {
    const Options& options = context_.options;
    const Duration timeout = std::clamp(Milliseconds(request_.timeout_ms),
                                        options.session_timeout_min, options.session_timeout_max);
    session_ = {.id = context_.node->leases().DrawId(),
                .timeout_ms = static_cast<int32_t>(ToMilliseconds(timeout)),
                .password = options.random_bytes(kPasswordBytes),
                .renewed = context_.Now()};  // the lease starts to run later
    Propose({.action = tree::Action::kOpen,
             .session = session_.id,
             .timeout_ms = session_.timeout_ms,
             .password_hash = Sha256(session_.password)});
  }

  void Renew() {
    const std::optional<tree::SessionRecord> record = FindRequested();
    if (!record) return done_(ErrExpired());
    // A client that learns of the expiry creates its ephemeral nodes again, so they must be gone.
    if (record->has_ended()) {
      return done_(absl::UnavailableError("the nodes of its expired session are being deleted"));
    }
    if (IsRestored(*record)) {
      return done_(absl::UnavailableError(
          "its session began before the cluster was restored, and expires after its timeout"));
    }
    session_ = {.id = request_.session,
                .connection = record->connection,
                .timeout_ms = record->timeout_ms,
                .password = request_.password,
                .renewed = context_.Now()};
    context_.renew(session_.id, [self = shared_from_this()](const absl::StatusOr<bool>& alive) {
      if (!self->wanted_()) return;
      if (!alive.ok()) return self->done_(alive.status());
      *alive ? self->Resume() : self->done_(ErrExpired());
    });
  }

  // The entry names the connection that it replaces. If it is delayed, it therefore cannot take the
  // session from a newer one.
  void Resume() {
    SIM_REACHED("zookeeper.session_resumed");
    Propose({.action = tree::Action::kResume,
             .session = session_.id,
             .connection = session_.connection});
  }

  void Propose(tree::Command command) {
    context_.Propose(std::move(command),
                     [self = shared_from_this()](const kv::ApplyResult& result) {
                       if (self->wanted_()) self->OnApplied(result);
                     });
  }

  void OnApplied(const kv::ApplyResult& result) {
    if (!result.status.ok()) return done_(absl::UnavailableError(result.status.message()));
    session_.connection = result.tree_replies.front().revision;
    // A later entry of the same batch may have moved or ended the session.
    const std::optional<tree::SessionRecord> record = Find(session_.id);
    if (!record || record->connection != session_.connection) return done_(tree::ErrSessionLost());
    done_(std::move(session_));
  }

  const Context& context_;
  const ConnectRequest request_;
  const std::function<bool()> wanted_;
  Done done_;
  Session session_;
};

}  // namespace

std::optional<ConnectRequest> ParseConnect(std::string_view frame) {
  tree::JuteReader in(frame);
  in.Int();  // the protocol version
  ConnectRequest request{.seen_zxid = in.Long(),
                         .timeout_ms = in.Int(),
                         .session = in.Long(),
                         .password = std::string(in.String()),
                         .has_read_only = in.remaining() > 0};
  if (!in.ok()) return std::nullopt;
  return request;
}

std::string EncodeConnectReply(const ConnectRequest& request, const Session& session) {
  std::string frame;
  tree::PutInt(frame, 0);  // the protocol version
  tree::PutInt(frame, session.timeout_ms);
  tree::PutLong(frame, session.id);
  tree::PutString(frame, session.password);
  if (request.has_read_only) tree::PutBool(frame, false);
  return frame;
}

void OpenSession(const Context& context, ConnectRequest request, std::function<bool()> wanted,
                 absl::AnyInvocable<void(absl::StatusOr<Session>)> done) {
  std::make_shared<Handshake>(&context, std::move(request), std::move(wanted), std::move(done))
      ->Start();
}

}  // namespace conclave::server::zookeeper
