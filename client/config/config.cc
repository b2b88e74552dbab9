// The handle of conclave/config.h: each call becomes an operation on the lane.
#include "conclave/config.h"

#include <unistd.h>

#include <utility>

#include "client/config/reader.h"
#include "client/core/patience.h"
#include "client/core/runtime.h"

namespace conclave::config {

using core::Core;
using internal::ConfigHandle;

namespace {

std::string HostName() {
  char name[256] = {};
  return gethostname(name, sizeof name - 1) == 0 ? name : "unknown";
}

}  // namespace

Future<ConfigHandle> OpenWithConsumer(const Client& client, internal::ConfigRequest request,
                                      std::shared_ptr<Consumer> consumer, Presence presence) {
  if (request.instance.empty()) request.instance = HostName();
  request.start_timeout = core::Bounded(request.start_timeout);
  return client.runtime()->Run<ConfigHandle>(
      [request = std::move(request), consumer = std::move(consumer), presence](
          Core& core, internal::PendingBase::Impl* pending) {
        return Reader::Open(core, request, pending, consumer, presence, HostName());
      },
      [timeout = client.timeout()](
          const std::shared_ptr<core::Runtime>& runtime,
          absl::StatusOr<std::shared_ptr<Reader>> reader) -> absl::StatusOr<ConfigHandle> {
        if (!reader.ok()) return reader.status();
        return ConfigHandle(*std::move(reader), Client(runtime).WithTimeout(timeout));
      });
}

}  // namespace conclave::config

namespace conclave::internal {

using config::Reader;
using core::Core;

Future<ConfigHandle> ConfigHandle::Open(const Client& client, ConfigRequest request) {
  return config::OpenWithConsumer(client, std::move(request), nullptr, config::Presence::kInstance);
}

ConfigHandle::ConfigHandle(std::shared_ptr<Reader> reader, Client client)
    : client_(std::move(client)), reader_(std::move(reader)) {}
ConfigHandle::ConfigHandle(ConfigHandle&& other) noexcept = default;
ConfigHandle& ConfigHandle::operator=(ConfigHandle&& other) noexcept {
  ConfigHandle previous(std::move(other));
  std::swap(client_, previous.client_);
  std::swap(reader_, previous.reader_);
  return *this;
}
ConfigHandle::~ConfigHandle() {
  if (reader_ == nullptr) return;
  const core::Environment& environment = client_->runtime()->environment();
  if (environment.InForkedChild() || !environment.MayWait()) return;
  (void)client_->runtime()
      ->Run<void>([reader = reader_](Core&, PendingBase::Impl* pending) {
        return reader->Leave(pending, core::kFarewell);
      })
      .Wait();
}

std::shared_ptr<const void> ConfigHandle::Get() const { return reader_->value(); }
ConfigState ConfigHandle::state() const { return reader_->state(); }
void ConfigHandle::OnChange(const Changed& changed) const { reader_->OnChange(changed); }
std::optional<ConfigStaleness> ConfigHandle::staleness() const { return reader_->staleness(); }
void ConfigHandle::OnStaleness(const StalenessChanged& changed) const {
  reader_->OnStaleness(changed);
}
void ConfigHandle::ReportFailing(std::string_view reason) const { reader_->ReportFailing(reason); }

}  // namespace conclave::internal
