#include "conclave/testing/fake.h"

#include <stdexcept>
#include <string>
#include <utility>

#include "base/text.h"
#include "client/core/begin.h"
#include "client/core/runtime.h"
#include "jepsen-style-tests/tools/testkit/fake_environment.h"
#include "jepsen-style-tests/tools/testkit/fake_store.h"

namespace conclave::testing {
namespace {

void ExpectMethod(FakeStore& store, std::string_view method) {
  bool known = false;
  store.lane().Run([&] { known = store.network().HasMethod(method); });
  if (!known) throw std::invalid_argument("the store has no method " + std::string(method));
}

}  // namespace

Fake::Fake() : store_(std::make_shared<FakeStore>()) {}
Fake::~Fake() = default;

Client Fake::Connect(ClientOptions options, const Namespace& keys) const {
  options.endpoints = {"fake"};
  return internal::BeginIn(
      std::make_shared<FakeEnvironment>(store_, std::exchange(options.executor, nullptr)), options,
      keys);
}

void Fake::Advance(std::chrono::nanoseconds duration) const { store_->lane().Advance(duration); }

std::chrono::nanoseconds Fake::Elapsed() const {
  return store_->lane().Now() - store_->served_since();
}

void Fake::EndSession(std::int64_t lease) const {
  std::string trouble;
  store_->lane().Await([&](Task done) {
    store_->member().EndLease(
        lease, [&trouble, done = std::move(done)](const absl::Status& status) mutable {
          trouble = MessageOf(status);
          done();
        });
  });
  if (!trouble.empty()) throw std::invalid_argument(trouble);
}

void Fake::Pause() const {
  store_->lane().Run([this] { store_->network().CutAll(); });
}

void Fake::Cut(const Client& client) const {
  const auto* environment = dynamic_cast<const FakeEnvironment*>(&client.runtime()->environment());
  if (environment == nullptr || environment->store() != store_) {
    throw std::invalid_argument("the client was not created by this Fake");
  }
  store_->lane().Run([&] { store_->network().Cut(environment->number()); });
}

void Fake::Heal() const {
  store_->lane().Run([this] { store_->network().Heal(); });
}

void Fake::FailNext(std::string_view method, const absl::Status& status) const {
  ExpectMethod(*store_, method);
  store_->lane().Run([&] { store_->network().FailNext(std::string(method), status); });
}

void Fake::LoseNextAnswer(std::string_view method) const {
  if (!method.empty()) ExpectMethod(*store_, method);
  store_->lane().Run([&] { store_->network().LoseNextAnswer(std::string(method)); });
}

}  // namespace conclave::testing
