// Keeps one configuration of this process up to date. A watch says that something has changed; then
// one transaction reads all of it, and the value is replaced if everything about the new one is
// right. Shared by its handle and the lane.
#pragma once

#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/config/consumer.h"
#include "client/config/last_good.h"
#include "client/config/reporter.h"
#include "client/core/aside.h"
#include "client/core/core.h"
#include "client/core/lane_tools.h"
#include "client/documents/check/merged.h"
#include "client/documents/store/reading.h"
#include "conclave/config.h"

namespace conclave::config {

class Reader {
 public:
  // Lane. Ends when there is a value, or can be none. `pending` is the operation that it is for.
  // `consumer` may be null. `host` is the name of this machine.
  static Co<absl::StatusOr<std::shared_ptr<Reader>>> Open(core::Core& core,
                                                          internal::ConfigRequest request,
                                                          internal::PendingBase::Impl* pending,
                                                          std::shared_ptr<Consumer> consumer,
                                                          Presence presence, std::string host);
  // Any thread.
  ~Reader();
  Reader(const Reader&) = delete;
  Reader& operator=(const Reader&) = delete;

  // ---- Any thread. ----

  std::shared_ptr<const void> value() const;
  ConfigState state() const;
  void OnChange(const internal::ConfigHandle::Changed& changed);
  std::optional<ConfigStaleness> staleness() const;
  void OnStaleness(const internal::ConfigHandle::StalenessChanged& changed);
  void ReportFailing(std::string_view reason);

  // ---- Lane. ----

  // An orderly end: it is told to the store, and the last good file.
  Co<absl::Status> Leave(internal::PendingBase::Impl* pending, Duration longest);

 private:
  struct State;

  explicit Reader(std::shared_ptr<State> state) : state_(std::move(state)) {}

  const std::shared_ptr<State> state_;
};

}  // namespace conclave::config
