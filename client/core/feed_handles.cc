// The handles that read from a Feed (feed.h), and the functions of Client that make them.
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "client/core/connection_monitor.h"
#include "client/core/feed.h"
#include "client/core/outcome.h"
#include "client/core/page_reader.h"
#include "client/core/watch.h"
#include "conclave/client.h"

namespace conclave {
namespace core {

// Reads any streaming method. The stream is opened again only if the server rejects its token
// before the first response.
class RawStream {
 public:
  RawStream(Core* core, StreamSpec spec, Duration timeout)
      : calls_(&core->calls()), spec_(std::move(spec)), timeout_(timeout) {}

  Co<absl::StatusOr<std::optional<std::string>>> Next() {
    for (int sign_ins = 1;; ++sign_ins) {
      const bool first = stream_ == nullptr;
      if (first) {
        Co<absl::StatusOr<std::unique_ptr<Stream>>> open = calls_->Open(spec_, timeout_);
        absl::StatusOr<std::unique_ptr<Stream>> stream = co_await open;
        if (!stream.ok()) co_return stream.status();
        stream_ = *std::move(stream);
      }
      absl::StatusOr<std::optional<std::string>> message = co_await stream_->Next();
      const bool renewed =
          IsTokenEnded(message.status()) && calls_->sign_in().Renew(stream_->token());
      if (!renewed || !first || sign_ins == kSignInsMax) co_return message;
      stream_ = nullptr;
    }
  }

 private:
  Calls* const calls_;
  const StreamSpec spec_;
  const Duration timeout_;
  std::unique_ptr<Stream> stream_;
};

}  // namespace core

namespace {

template <typename T, typename Source, typename... Arguments>
std::shared_ptr<core::Feed<T>> MakeFeed(core::Runtime& runtime, Arguments&&... arguments) {
  return std::make_shared<core::Feed<T>>(
      &runtime,
      std::make_shared<Source>(runtime.core().get(), std::forward<Arguments>(arguments)...));
}

}  // namespace

// ---- Watcher. ----

Watcher Client::Watch(Keys keys, WatchOptions options) const {
  return {MakeFeed<Changes, core::Watch>(*runtime_, std::move(keys), options), runtime_};
}

Watcher::Watcher(std::shared_ptr<core::Feed<Changes>> state, std::shared_ptr<void> client)
    : client_(std::move(client)), state_(std::move(state)) {}
Watcher::Watcher(Watcher&& other) noexcept = default;
Watcher& Watcher::operator=(Watcher&& other) noexcept {
  Watcher previous(std::move(other));
  std::swap(client_, previous.client_);
  std::swap(state_, previous.state_);
  return *this;
}
Watcher::~Watcher() {
  if (state_ != nullptr) state_->Release();
}

Future<Changes> Watcher::Next() { return state_->Next(); }
void Watcher::Each(absl::AnyInvocable<void(absl::StatusOr<Changes>)> each) {
  state_->Each(std::move(each));
}
void Watcher::Cancel() { state_->Cancel(); }

// ---- Pager. ----

Pager Client::ListPages(Keys keys, ListOptions options) const {
  return {MakeFeed<std::optional<Listing>, core::PageReader>(*runtime_, std::move(keys), options,
                                                             timeout_),
          runtime_};
}

Pager::Pager(std::shared_ptr<core::Feed<std::optional<Listing>>> state,
             std::shared_ptr<void> client)
    : client_(std::move(client)), state_(std::move(state)) {}
Pager::~Pager() {
  if (state_ != nullptr) state_->Release();
}
Future<std::optional<Listing>> Pager::Next() { return state_->Next(); }

// ---- MessageStream. ----

MessageStream Client::Stream(std::string_view method, std::string_view message) const {
  core::StreamSpec spec{
      .method = std::string(method), .message = std::string(message), .needs_leader = false};
  return {
      MakeFeed<std::optional<std::string>, core::RawStream>(*runtime_, std::move(spec), timeout_),
      runtime_};
}

MessageStream::MessageStream(std::shared_ptr<core::Feed<std::optional<std::string>>> state,
                             std::shared_ptr<void> client)
    : client_(std::move(client)), state_(std::move(state)) {}
MessageStream::~MessageStream() {
  if (state_ != nullptr) state_->Release();
}
Future<std::optional<std::string>> MessageStream::Next() { return state_->Next(); }

// ---- ConnectionObserver. ----

ConnectionObserver Client::ObserveConnection() const {
  return {MakeFeed<ConnectionStatus, core::ConnectionMonitor>(*runtime_), runtime_};
}

ConnectionObserver::ConnectionObserver(std::shared_ptr<core::Feed<ConnectionStatus>> state,
                                       std::shared_ptr<void> client)
    : client_(std::move(client)), state_(std::move(state)) {}
ConnectionObserver::~ConnectionObserver() {
  if (state_ != nullptr) state_->Release();
}
Future<ConnectionStatus> ConnectionObserver::Next() { return state_->Next(); }
void ConnectionObserver::Each(absl::AnyInvocable<void(absl::StatusOr<ConnectionStatus>)> each) {
  state_->Each(std::move(each));
}
void ConnectionObserver::Cancel() { state_->Cancel(); }

}  // namespace conclave
