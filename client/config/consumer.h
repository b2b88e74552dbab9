// A reader's counterpart for values that take effect outside the process, such as a file and the
// service that reads it. It replaces ConfigRequest::accept.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "client/config/service_health.h"
#include "client/documents/texts.h"
#include "conclave/config.h"
#include "nlohmann/json.hpp"

namespace conclave::config {

// Facts about the service that go into each report.
struct ServiceFacts {
  bool has_health_check = false;  // CheckHealth examines the service, and not only its process
  std::string overwritten = {};   // says that another program has replaced the value, or is empty

  friend bool operator==(const ServiceFacts&, const ServiceFacts&) = default;
};

// The reader calls these functions one at a time, and not on the I/O thread, so they may block.
// OnOpen, health_policy and facts are the exceptions. It retries a failed Accept or Activate.
// Cancelled means that the process is about to exit, and is not reported to the store.
class Consumer {
 public:
  virtual ~Consumer() = default;

  // Called first, on the I/O thread. `set_note` sets the reason in `applied` reports, for a problem
  // that no version has caused. Any thread may call it while the reader is open.
  virtual void OnOpen(std::function<void(std::string note)> set_note) = 0;
  // Returns the reader's next value for valid texts, or the reason to report them as `rejected`.
  virtual absl::StatusOr<std::shared_ptr<const void>> Accept(const Texts& texts,
                                                             const nlohmann::json& value) = 0;
  // Puts the reader's value into effect. The reader reports `trying` until this returns and a
  // health check passes.
  virtual absl::Status Activate(const void* value) = 0;
  // Checks the service after each activation, at intervals, and at the end of a rollout's stage.
  virtual absl::Status CheckHealth() = 0;
  virtual HealthPolicy health_policy() const = 0;
  // Must not block. After a change, call `set_note` to have the reader report it.
  virtual ServiceFacts facts() const { return {}; }
  // Called when the value becomes stale or current, or the reason changes. A stale first value is
  // announced before its Activate, and a current value after it.
  virtual void OnStaleness(const std::optional<ConfigStaleness>& /*now*/) {}
  // Called when the faults change that do not make the value stale. Empty: there are none.
  virtual void OnTrouble(const std::string& /*trouble*/) {}
  // Called when the store's version is rejected, for any cause, or the reason changes.
  virtual void OnRejected(const std::string& reason) = 0;
  // Called when the store cannot be read, or the error changes. `was_read` is true if an earlier
  // read has succeeded.
  virtual void OnReadError(const absl::Status& error, bool was_read) = 0;
};

enum class Presence {
  kInstance,  // reports its state and takes part in rollouts
  kObserver,  // writes nothing to the store, and takes only the version in force
};

// Works as ConfigHandle::Open does. Activate is also called for the fallback.
Future<internal::ConfigHandle> OpenWithConsumer(const Client& client,
                                                internal::ConfigRequest request,
                                                std::shared_ptr<Consumer> consumer,
                                                Presence presence);

}  // namespace conclave::config
