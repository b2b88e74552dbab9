#include "client/ctl/watch_stream.h"

#include <utility>

#include "client/core/outcome.h"
#include "client/core/runtime.h"
#include "client/ctl/tool.h"

namespace conclave::ctl {
namespace {

std::string ProgressRequest() {
  wire::WatchRequest request;
  request.mutable_progress_request();
  return request.SerializeAsString();
}

// Returns the error of the stream, or the reason for which the server has canceled the watch.
absl::Status FailureOf(const absl::StatusOr<std::optional<std::string>>& message) {
  if (!message.ok() || !message->has_value()) return message.status();
  constexpr std::size_t kCancellationSizeMax = 1024;  // avoids parsing large batches twice
  wire::WatchResponse response;
  if ((*message)->size() > kCancellationSizeMax || !response.ParseFromString(**message) ||
      !response.canceled()) {
    return absl::OkStatus();
  }
  return absl::UnknownError(response.cancel_reason());
}

}  // namespace

// Lane only.
struct WatchStream::Opened {
  core::StreamSpec spec;
  std::unique_ptr<core::Stream> stream = nullptr;
  int asked_before = 0;         // the stream was there
  bool token_rejected = false;  // also read by the thread that has waited for Next

  static Co<absl::StatusOr<std::optional<std::string>>> Next(core::Core& core,
                                                             std::shared_ptr<Opened> opened) {
    if (opened->stream == nullptr) {
      Co<absl::StatusOr<std::unique_ptr<core::Stream>>> open = core.calls().Open(opened->spec);
      absl::StatusOr<std::unique_ptr<core::Stream>> stream = co_await open;
      if (!stream.ok()) co_return stream.status();
      opened->stream = *std::move(stream);
      for (; opened->asked_before > 0; --opened->asked_before) {
        opened->stream->Send(ProgressRequest());
      }
    }
    absl::StatusOr<std::optional<std::string>> message = co_await opened->stream->Next();
    opened->token_rejected = core::IsTokenEnded(FailureOf(message)) &&
                             core.calls().sign_in().Renew(opened->stream->token());
    // Cancelled is reserved for a client that is closed. Here it comes from a member that exits.
    if (core::IsPassing(message.status())) {
      co_return absl::UnavailableError(message.status().message());
    }
    co_return message;
  }
};

WatchStream::WatchStream(const Client& client, const wire::WatchCreateRequest& request)
    : client_(client) {
  wire::WatchRequest first;
  *first.mutable_create_request() = request;
  const core::KeyNamespace& keys = NamespaceOf(client);
  if (!keys.prefix().empty()) keys.AddTo(*first.mutable_create_request());
  opened_ = std::make_shared<Opened>(Opened{.spec = {.method = "/etcdserverpb.Watch/Watch",
                                                     .message = first.SerializeAsString(),
                                                     .more = true}});
}

WatchStream::~WatchStream() {
  client_.runtime()->core()->Post([opened = std::move(opened_)]() mutable { opened.reset(); });
}

Result<std::optional<std::string>> WatchStream::Next() {
  return client_.runtime()
      ->Run<std::optional<std::string>>(
          [opened = opened_](core::Core& core) { return Opened::Next(core, opened); })
      .Wait();
}

bool WatchStream::TokenWasRejected() const { return opened_->token_rejected; }

void WatchStream::AskProgress() {
  client_.runtime()->core()->Post([opened = opened_] {
    if (opened->stream == nullptr) {
      ++opened->asked_before;
    } else {
      opened->stream->Send(ProgressRequest());
    }
  });
}

}  // namespace conclave::ctl
