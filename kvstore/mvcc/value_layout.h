// Tells the engine where the values are in latest records and events (record.h), so that it can
// keep large ones in value files. The event owns a value, and the latest record shares it.
#pragma once

#include <cstddef>

#include "kvstore/engine/value_pointer.h"

namespace conclave::kv {

// Values of at least this size go to value files (decision 0024). If a later release raises it,
// deleted values between the old and the new size are not counted as dead.
inline constexpr size_t kSeparatedBytesMin = 1024;

ValueLayout StoreValueLayout();

}  // namespace conclave::kv
