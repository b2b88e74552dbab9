// The key NAME/hold-at-least, with which `lock run --hold-at-least` keeps a lock taken. Its lease
// can outlast the requested time, because leases do not run during an outage, and etcd restarts
// them at a leader change. So the value records the end. Clocks of different machines may disagree,
// and only the machine that wrote the value can prove that the time is over.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>

#include "client/ctl/tool.h"
#include "conclave/kv.h"

namespace conclave::ctl {

// Returns the key that reserves the lock `name`.
std::string ReservationKey(const std::string& name);
// Returns a new ID for the lease of a reservation.
std::int64_t ReservationLeaseId();
// Returns the value of a reservation that lasts for `duration` from now.
std::string ReservationValue(std::string_view host, std::chrono::nanoseconds duration);

// Deletes `pair` if it is the reservation of `name` and its time is provably over. Leaves the lease
// alone. Returns true if the reservation is gone, and false after an error too.
bool DeleteEndedReservation(Tool& tool, const std::string& name, const KeyValue& pair);
// Prints a warning if `pair` is the reservation of `name`, and is overdue by the wall clock.
void WarnOfOverdueReservation(const std::string& name, const KeyValue& pair);

}  // namespace conclave::ctl
