// Client::Update: changes a key by compare-and-swap until there is no conflict. Updates of one
// client take turns (key_queues.h), and conflicts with others cause a random pause. Lane only.
#pragma once

#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "client/core/core.h"
#include "conclave/client.h"

namespace conclave::core {

// `pending` is the operation's Future, which decides where `update` runs.
Co<absl::StatusOr<Written>> Update(Core& core, std::string key,
                                   std::shared_ptr<UpdateFunction> update,
                                   internal::PendingBase::Impl* pending, Duration timeout);

}  // namespace conclave::core
