// What a member with a bug or bad memory might say instead of a message: something that no sound
// member can have said, and that would end whoever took it for true (raft/core/message_check.h). So
// it must be refused, and nothing may come of it.
#pragma once

#include <cstdint>

#include "raft/core/message.h"

namespace conclave::sim {

// `chance` is any number, and decides what is wrong with it.
raft::Message Garbled(raft::Message message, uint64_t chance);

}  // namespace conclave::sim
