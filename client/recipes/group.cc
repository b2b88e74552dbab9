#include "conclave/group.h"

#include <utility>

#include "client/core/key_calls.h"
#include "client/core/patience.h"
#include "client/core/runtime.h"
#include "client/recipes/membership.h"

namespace conclave {

using core::Core;
using core::Membership;

namespace {

Co<absl::StatusOr<std::vector<KeyValue>>> ReadMembers(Core& core, std::string name,
                                                      Duration timeout) {
  Co<absl::StatusOr<Listing>> list = core::List(core, Keys::Prefix(name + "/"), {}, timeout);
  absl::StatusOr<Listing> listing = co_await list;
  if (!listing.ok()) co_return listing.status();
  co_return std::move(listing->pairs);
}

}  // namespace

// ---- Member. ----

Member::Member(std::shared_ptr<Membership> membership, Client client)
    : client_(std::move(client)), membership_(std::move(membership)) {}
Member::Member(Member&& other) noexcept = default;
Member& Member::operator=(Member&& other) noexcept {
  Member previous(std::move(other));
  std::swap(client_, previous.client_);
  std::swap(membership_, previous.membership_);
  return *this;
}
Member::~Member() {
  if (membership_ == nullptr || !client_->runtime()->environment().MayWait()) return;
  (void)client_->runtime()
      ->Run<void>([membership = membership_](Core&) { return membership->Leave(core::kFarewell); })
      .Wait();
}

const std::string& Member::key() const { return membership_->key(); }

Future<void> Member::SetValue(std::string_view value) const {
  return client_->runtime()->Run<void>(
      [membership = membership_, value = std::string(value), timeout = client_->timeout()](Core&) {
        return membership->SetValue(value, timeout);
      });
}

Future<void> Member::Leave() const {
  return client_->runtime()->Run<void>([membership = membership_, timeout = client_->timeout()](
                                           Core&) { return membership->Leave(timeout); });
}

// ---- Group. ----

Group::Group(Client client, std::string name, SessionOptions options)
    : client_(std::move(client)), name_(std::move(name)), options_(options) {}

Future<Member> Group::Join(std::string_view id, std::string_view value) const {
  const std::chrono::milliseconds timeout = client_.timeout();
  return client_.runtime()->Run<Member>(
      [key = name_ + "/" + std::string(id), value = std::string(value),
       ttl = core::Bounded(options_.ttl),
       timeout](Core& core) { return Membership::Join(core, key, value, ttl, timeout); },
      [timeout](const std::shared_ptr<core::Runtime>& runtime,
                absl::StatusOr<std::shared_ptr<Membership>> membership) -> absl::StatusOr<Member> {
        if (!membership.ok()) return membership.status();
        return Member(*std::move(membership), Client(runtime).WithTimeout(timeout));
      });
}

Future<std::vector<KeyValue>> Group::Members() const {
  return client_.runtime()->Run<std::vector<KeyValue>>(
      [name = name_, timeout = client_.timeout()](Core& core) {
        return ReadMembers(core, name, timeout);
      });
}

}  // namespace conclave
