#include "server/root_reset.h"

#include <sstream>
#include <utility>

#include "base/net/private_file.h"
#include "base/text.h"
#include "base/utf8.h"
#include "client/credentials/files.h"
#include "fmt/format.h"
#include "kvstore/auth/auth_store.h"
#include "kvstore/errors.h"
#include "server/logging/log.h"

namespace conclave::server {
namespace {

constexpr size_t kResetRequestBytesMax = 256;
// A request that an interrupted command left behind must not take effect at a much later start.
constexpr Duration kResetRequestAgeMax = Seconds(600);
constexpr size_t kBcryptHashBytes = 60;

}  // namespace

RootReset::RootReset(std::string folder, FileSystem* files, Executor* background, Node* node,
                     AuditLog* audit_log)
    : folder_(std::move(folder)),
      files_(files),
      background_(background),
      node_(node),
      audit_log_(audit_log) {
  PollLater();
}

RootReset::~RootReset() {
  *alive_ = false;
  node_->lane()->CancelTimer(timer_);
}

void RootReset::PollLater() {
  Executor* const lane = node_->lane();
  timer_ = lane->RunAt(lane->Now() + Seconds(1), [this, lane] {
    background_->Post([this, lane, alive = alive_, path = folder_ + credentials::kResetRequest] {
      auto request = TakePrivateFile(path, kResetRequestBytesMax, kResetRequestAgeMax);
      lane->Post([this, alive, request = std::move(request)] {
        if (*alive) OnPolled(request);
      });
    });
  });
}

void RootReset::OnPolled(const absl::StatusOr<std::string>& request) {
  PollLater();
  // A file that cannot be removed is reported once.
  const bool repeated = std::exchange(last_poll_, request.status()) == request.status();
  if (absl::IsNotFound(request.status()) || (absl::IsUnavailable(request.status()) && repeated)) {
    return;
  }
  if (!request.ok()) {
    return Finish("", absl::Status(request.status().code(),
                                   fmt::format("{}{}: {}", folder_, credentials::kResetRequest,
                                               MessageOf(request.status()))));
  }
  std::string version, cluster, id, hash;
  std::istringstream(*request) >> version >> cluster >> id >> hash;
  if (version != credentials::kResetVersion || !hash.starts_with("$2") ||
      hash.size() != kBcryptHashBytes || !IsUtf8(hash)) {
    return Finish(id, absl::InvalidArgumentError(
                          "the request has an unknown format; use this release's conclavectl"));
  }
  if (cluster != HexId(node_->options().cluster_id)) {
    return Finish(id, absl::PermissionDeniedError("the request is for another cluster"));
  }
  node_->Read([this, alive = alive_, id, hash](const absl::Status& status) {
    if (!*alive) return;
    if (status.ok()) return Propose(id, hash);
    Finish(id,
           absl::UnavailableError(fmt::format(
               "{}; the password is unchanged, and a reset needs a quorum", MessageOf(status))));
  });
}

void RootReset::Propose(const std::string& id, const std::string& hash) {
  const conclavepb::StoredUser* const root = node_->store().auth().FindUser(kv::kRootUser);
  if (root == nullptr) return Finish(id, kv::ErrRootUserMissing());
  if (root->user().options().no_password()) {
    return Finish(id, absl::FailedPreconditionError(
                          "root was added with --no-password, so it can only use a certificate"));
  }
  conclavepb::AuthChange change;
  change.mutable_user_change_password()->set_name(std::string(kv::kRootUser));
  change.mutable_user_change_password()->set_hashedpassword(hash);
  node_->Propose(
      kv::CommandKind::kAuth, change.SerializeAsString(),
      [this, alive = alive_, id](const kv::ApplyResult& result) {
        if (*alive) Finish(id, result.status);
      },
      {}, kv::Principal::Member());
}

void RootReset::Finish(const std::string& id, const absl::Status& outcome) {
  if (outcome.ok()) {
    Log(LogLevel::kWarn, "reset the password of root, as requested in the data directory");
  } else {
    Log(LogLevel::kWarn, "cannot reset the password of root", {{"why", MessageOf(outcome)}});
  }
  if (audit_log_ != nullptr) {
    etcdserverpb::AuthUserChangePasswordRequest request;
    request.set_name(std::string(kv::kRootUser));
    audit_log_->Write({.address = "data-dir", .method = "/etcdserverpb.Auth/UserChangePassword"},
                      &request, outcome, Duration());
  }
  if (id.empty()) return;
  const std::string_view text = outcome.ok() ? credentials::kResetDone : MessageOf(outcome);
  background_->Post([files = files_, path = folder_ + credentials::kResetResult,
                     result = fmt::format("{} {}", id, text)] {
    // If this fails, conclavectl times out and refers to the log.
    ReplaceFile(*files, path, result).IgnoreError();
  });
}

}  // namespace conclave::server
