// The request of a log entry of CommandKind::kTree. It is encoded in jute, with all its fields in
// the order below.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kvstore/tree/acl.h"

namespace conclave::kv::tree {

// Numbers are on disk: never change or reuse one.
enum class Action : int32_t {
  kWrite = 1,   // runs `items`, each the opcode and the fields of a client's request
  kOpen = 2,    // creates the session and its lease
  kResume = 3,  // gives the session a new connection number, which fences the old connection
  kClose = 4,   // ends the session and deletes its ephemeral nodes
  kReap = 5,    // deletes those paths among `items` whose nodes have expired at `time_ms`
  kEnable = 6,  // creates the system nodes and raises the store's format
};

struct Command {
  Action action = Action::kWrite;
  int64_t session = 0;
  // A write, resume or close does nothing unless this is the session's current connection.
  int64_t connection = 0;
  int64_t time_ms = 0;                  // the proposer's time of day
  bool out_of_space = false;            // the proposer has found the store or a path full
  int32_t timeout_ms = 0;               // for kOpen
  std::string_view password_hash = {};  // for kOpen
  Identities caller = {};
  std::vector<std::string_view> items = {};
};

std::string EncodeTreeCommand(const Command& command);
// Returns nullopt if the bytes are not a command. The result points into them.
std::optional<Command> DecodeTreeCommand(std::string_view bytes);

// Returns the action of an encoded command without decoding the rest.
Action ActionOf(std::string_view bytes);

}  // namespace conclave::kv::tree
