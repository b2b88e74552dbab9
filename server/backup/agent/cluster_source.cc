#include "server/backup/agent/cluster_source.h"

#include <fmt/format.h>

#include <string>
#include <utility>

#include "client/core/follow_members.h"
#include "client/core/outcome.h"
#include "client/ctl/errors/error_text.h"

namespace conclave::backup {
namespace {

using StreamMessage = Result<std::optional<std::string>>;

absl::Status Explained(std::string_view operation, const absl::Status& status) {
  ctl::ErrorText text = ctl::ExplainError(status);
  if (absl::IsUnimplemented(status)) {
    text = {.cause = "the server does not support continuous backup",
            .advice = "Upgrade it, or use `conclavectl snapshot save`."};
  }
  if (absl::IsPermissionDenied(status)) text.advice = "A backup needs the role root.";
  const bool may_pass = (core::IsTemporary(status) && !core::IsTlsSetupError(status)) ||
                        absl::IsResourceExhausted(status);
  return absl::Status(may_pass ? absl::StatusCode::kUnavailable : status.code(),
                      fmt::format("cannot {}: {}{}{}", operation, text.cause,
                                  text.advice.empty() ? "" : ". ", text.advice));
}

template <typename Response>
absl::StatusOr<Response> Parsed(const std::string& bytes) {
  Response response;
  if (!response.ParseFromString(bytes)) return absl::InternalError("cannot parse a response");
  return response;
}

class ClusterSource : public Source {
 public:
  ClusterSource(const ClientOptions& options, const std::atomic<bool>& stopping)
      : client_(options), stopping_(stopping) {
    core::FollowCheckedMembers(client_);
  }

  absl::StatusOr<Checkpoint> Check(const conclavepb::BackupCheckpointRequest& request) override {
    const absl::StatusOr<std::string> answer =
        client_.Call("/conclavepb.Backup/Checkpoint", request.SerializeAsString()).Wait();
    if (!answer.ok()) return Explained("read from the cluster", answer.status());
    return Parsed<Checkpoint>(*answer);
  }

  void Watch(int64_t revision) override {
    CloseWatch();
    etcdserverpb::WatchRequest request;
    etcdserverpb::WatchCreateRequest& create = *request.mutable_create_request();
    create.set_key(std::string(1, '\0'));
    create.set_range_end(std::string(1, '\0'));
    create.set_start_revision(revision);
    create.set_fragment(true);
    watch_.emplace(client_.Stream("/etcdserverpb.Watch/Watch", request.SerializeAsString()));
  }

  void CloseWatch() override {
    next_.reset();
    watch_.reset();
  }

  absl::StatusOr<std::optional<etcdserverpb::WatchResponse>> Next(
      std::chrono::milliseconds longest) override {
    if (!next_) next_.emplace(watch_->Next());
    if (!next_->WaitFor(longest)) return std::optional<etcdserverpb::WatchResponse>();
    const StreamMessage message = next_->Wait();
    next_.reset();
    if (!message.ok()) return Explained("watch the cluster", message.status());
    if (!message->has_value()) return absl::UnavailableError("the member has closed the watch");
    absl::StatusOr<etcdserverpb::WatchResponse> response =
        Parsed<etcdserverpb::WatchResponse>(**message);
    if (!response.ok()) return response.status();
    return std::optional(*std::move(response));
  }

  absl::Status Snapshot(ByteSink sink) override {
    constexpr std::chrono::milliseconds kPoll(100);
    constexpr int kSilentPollsMax = 600;
    MessageStream stream = client_.Stream("/etcdserverpb.Maintenance/Snapshot", "");
    while (true) {
      Future<std::optional<std::string>> next = stream.Next();
      for (int polls = 0; !next.WaitFor(kPoll); ++polls) {
        if (stopping_) return absl::CancelledError("interrupted");
        if (polls == kSilentPollsMax) {
          return absl::UnavailableError(
              "cannot save a snapshot: the member has sent nothing for a minute");
        }
      }
      const StreamMessage message = next.Wait();
      if (!message.ok()) return Explained("save a snapshot", message.status());
      if (!message->has_value()) return absl::OkStatus();
      const auto response = Parsed<etcdserverpb::SnapshotResponse>(**message);
      if (!response.ok()) return response.status();
      if (absl::Status s = sink(response->blob()); !s.ok()) return s;
    }
  }

 private:
  const Client client_;
  const std::atomic<bool>& stopping_;
  std::optional<MessageStream> watch_;
  std::optional<Future<std::optional<std::string>>> next_;
};

}  // namespace

std::unique_ptr<Source> ConnectSource(const ClientOptions& options,
                                      const std::atomic<bool>& stopping) {
  return std::make_unique<ClusterSource>(options, stopping);
}

}  // namespace conclave::backup
