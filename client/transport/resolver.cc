#include "client/transport/resolver.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <strings.h>

#include <algorithm>
#include <mutex>
#include <random>
#include <thread>
#include <utility>

#include "client/transport/blocked_signals.h"
#include "fmt/format.h"

namespace conclave::core {
namespace {

// After this long, a lookup no longer delays connections to a name with known addresses.
constexpr Duration kSlowLookup = Milliseconds(250);

Addresses StartAfter(Addresses sorted, const std::string& used) {
  auto first = std::upper_bound(sorted.begin(), sorted.end(), used);
  if (used.empty()) first = sorted.begin() + std::random_device()() % sorted.size();
  std::rotate(sorted.begin(), first, sorted.end());
  return sorted;
}

}  // namespace

absl::StatusOr<Addresses> LookUpInSystem(const std::string& host) {
  if (strcasecmp(host.c_str(), "localhost") == 0) return Addresses{"127.0.0.1", "::1"};
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  const int error = getaddrinfo(host.c_str(), nullptr, &hints, &found);
  if (error != 0) {
    return absl::Status(
        error == EAI_NONAME ? absl::StatusCode::kNotFound : absl::StatusCode::kUnavailable,
        fmt::format("DNS resolution failed: {}", gai_strerror(error)));
  }
  Addresses addresses;
  for (const addrinfo* entry = found; entry != nullptr; entry = entry->ai_next) {
    char text[NI_MAXHOST];
    if (getnameinfo(entry->ai_addr, entry->ai_addrlen, text, sizeof(text), nullptr, 0,
                    NI_NUMERICHOST) == 0) {
      addresses.emplace_back(text);
    }
  }
  freeaddrinfo(found);
  return addresses;
}

bool IsNumericAddress(const std::string& host) {
  in_addr ignored{};
  return host.find(':') != std::string::npos || inet_pton(AF_INET, host.c_str(), &ignored) == 1;
}

// Lets lookup threads outlive the resolver.
struct Resolver::Mailbox {
  std::mutex mutex;
  Resolver* resolver = nullptr;  // written on the executor, with the mutex
};

Resolver::Resolver(Executor* executor, LookUpFunction look_up)
    : executor_(executor), look_up_(std::move(look_up)), mailbox_(std::make_shared<Mailbox>()) {
  mailbox_->resolver = this;
}

Resolver::~Resolver() {
  for (const auto& [host, name] : names_) executor_->CancelTimer(name.slow_timer);
  const std::lock_guard lock(mailbox_->mutex);
  mailbox_->resolver = nullptr;
}

void Resolver::Resolve(const std::string& host, std::weak_ptr<Resolved> resolved) {
  Name& name = names_[host];
  std::erase_if(name.waiters, [](const auto& waiter) { return waiter.expired(); });
  name.waiters.push_back(std::move(resolved));
  if (!std::exchange(name.looking_up, true)) StartLookup(host);
  if (name.addresses.empty() || name.slow_timer != 0) return;
  name.slow_timer = executor_->RunAt(executor_->Now() + kSlowLookup,
                                     [this, &name] { Answer(name, absl::OkStatus()); });
}

void Resolver::SetUsed(const std::string& host, const std::string& address) {
  const auto name = names_.find(host);
  if (name != names_.end()) name->second.used = address;
}

size_t Resolver::Count(const std::string& host) const {
  const auto name = names_.find(host);
  return name == names_.end() ? 0 : name->second.addresses.size();
}

void Resolver::StartLookup(const std::string& host) {
  const BlockedSignals blocked;
  // The thread is detached because getaddrinfo cannot be interrupted.
  std::thread([mailbox = mailbox_, look_up = look_up_, host] {
    absl::StatusOr<Addresses> result = look_up(host);
    const std::lock_guard lock(mailbox->mutex);
    if (mailbox->resolver == nullptr) return;
    mailbox->resolver->executor_->Post([mailbox, host, result = std::move(result)]() mutable {
      if (mailbox->resolver != nullptr) mailbox->resolver->HandleResult(host, std::move(result));
    });
  }).detach();
}

void Resolver::HandleResult(const std::string& host, absl::StatusOr<Addresses> result) {
  Name& name = names_[host];
  name.looking_up = false;
  if (result.ok() && result->empty()) result = absl::NotFoundError("the name has no address");
  if (result.ok()) {
    std::sort(result->begin(), result->end());
    result->erase(std::unique(result->begin(), result->end()), result->end());
    name.addresses = *result;
  } else if (!absl::IsUnavailable(result.status())) {
    name.addresses.clear();
  }
  Answer(name, name.addresses.empty() ? result.status() : absl::OkStatus());
}

void Resolver::Answer(Name& name, const absl::Status& status) {
  executor_->CancelTimer(std::exchange(name.slow_timer, 0));
  for (std::weak_ptr<Resolved>& waiter : std::exchange(name.waiters, {})) {
    if (waiter.expired()) continue;
    absl::StatusOr<Addresses> answer =
        status.ok() ? absl::StatusOr<Addresses>(StartAfter(name.addresses, name.used)) : status;
    if (answer.ok()) name.used = answer->front();
    // Posted, because a waiter may destroy the resolver.
    executor_->Post([waiter = std::move(waiter), answer = std::move(answer)]() mutable {
      if (const auto resolved = waiter.lock()) (*resolved)(std::move(answer));
    });
  }
}

}  // namespace conclave::core
