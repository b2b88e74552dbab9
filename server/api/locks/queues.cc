#include "server/api/locks/queues.h"

#include <string_view>
#include <utility>

#include "kvstore/errors.h"
#include "server/api/common/client_redirect.h"
#include "server/api/locks/place_in_queue.h"

namespace conclave::server {

namespace {

// Tells the place that its client has gone.
class Presence final : public StreamHandler {
 public:
  explicit Presence(std::weak_ptr<PlaceInQueue> place) : place_(std::move(place)) {}
  void OnMessage(std::string_view) override {}
  void OnClosed() override {
    if (const std::shared_ptr<PlaceInQueue> place = place_.lock()) place->OnClientGone();
  }

 private:
  const std::weak_ptr<PlaceInQueue> place_;
};

}  // namespace

Queues::Queues() = default;
Queues::~Queues() = default;

void Queues::Stand(const ApiContext& context, const CallRef& call, QueueRequest request,
                   absl::AnyInvocable<void(const QueueTurn&)> reply) {
  if (places_.size() >= kPlacesMax) return call->Finish(kv::ErrTooManyRequests());
  const uint64_t number = next_++;
  const auto place =
      std::make_shared<PlaceInQueue>(context, call, std::move(request), std::move(reply),
                                     [this, number] { places_.erase(number); });
  places_.emplace(number, place);
  call->SetHandler(std::make_unique<Presence>(place));
  // A cut-off member would never notice that it is this client's turn.
  context.client_redirect->Track(call);
  place->Begin();
}

}  // namespace conclave::server
