#include "kvstore/tree/tree_command.h"

#include "kvstore/tree/jute.h"

namespace conclave::kv::tree {

std::string EncodeTreeCommand(const Command& command) {
  size_t size = 128;
  for (const std::string_view item : command.items) size += 4 + item.size();
  std::string bytes;
  bytes.reserve(size);
  PutInt(bytes, static_cast<int32_t>(command.action));
  PutLong(bytes, command.session);
  PutLong(bytes, command.connection);
  PutLong(bytes, command.time_ms);
  PutBool(bytes, command.out_of_space);
  PutInt(bytes, command.timeout_ms);
  PutString(bytes, command.password_hash);
  PutCount(bytes, command.caller.size());
  for (const Identity& identity : command.caller) {
    PutString(bytes, identity.scheme);
    PutString(bytes, identity.id);
  }
  PutCount(bytes, command.items.size());
  for (const std::string_view item : command.items) PutString(bytes, item);
  return bytes;
}

std::optional<Command> DecodeTreeCommand(std::string_view bytes) {
  JuteReader in(bytes);
  Command command{.action = static_cast<Action>(in.Int()),
                  .session = in.Long(),
                  .connection = in.Long(),
                  .time_ms = in.Long(),
                  .out_of_space = in.Bool(),
                  .timeout_ms = in.Int(),
                  .password_hash = in.String()};
  command.caller.resize(in.Count());
  for (Identity& identity : command.caller) {
    identity.scheme = in.String();
    identity.id = in.String();
  }
  command.items.resize(in.Count());
  for (std::string_view& item : command.items) item = in.String();
  const bool known = command.action >= Action::kWrite && command.action <= Action::kEnable;
  const bool complete =
      command.action != Action::kOpen || (command.session != 0 && command.timeout_ms > 0);
  if (!in.ok() || in.remaining() != 0 || !known || !complete) return std::nullopt;
  return command;
}

Action ActionOf(std::string_view bytes) { return static_cast<Action>(JuteReader(bytes).Int()); }

}  // namespace conclave::kv::tree
