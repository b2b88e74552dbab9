#include "kvstore/store_state.h"

#include <optional>

#include "base/coding.h"
#include "kvstore/engine/corrupt_entry.h"
#include "kvstore/mvcc/keys.h"

namespace conclave::kv {

std::string EncodeState(const StoreState& state) {
  std::string value;
  PutFixed64(value, state.position.index);
  PutFixed64(value, state.position.term);
  PutFixed64(value, static_cast<uint64_t>(state.revision));
  PutFixed64(value, state.chain);
  return value;
}

absl::StatusOr<StoreState> ReadState(const Engine& engine) {
  const std::optional<std::string> value = engine.Get(kStateKey);
  if (!value) return CorruptEntry("state", kStateKey, "the record to exist");
  ByteReader in(*value);
  StoreState state;
  state.position.index = in.Fixed64();
  state.position.term = in.Fixed64();
  state.revision = static_cast<int64_t>(in.Fixed64());
  state.chain = in.Fixed64();
  if (!in.finished()) {
    return CorruptEntry("state", kStateKey, "an index, a term, a revision and a state hash");
  }
  state.position.configuration = engine.Get(kConfigurationKey).value_or("");
  return state;
}

}  // namespace conclave::kv
