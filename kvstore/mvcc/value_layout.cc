#include "kvstore/mvcc/value_layout.h"

#include "kvstore/mvcc/keys.h"
#include "kvstore/mvcc/record.h"

namespace conclave::kv {
namespace {

ValueId IdOf(Revision revision) {
  return {static_cast<uint64_t>(revision.main), static_cast<uint32_t>(revision.sub)};
}

bool HasValues(std::string_view key) {
  return key.starts_with(kLatestPrefix) || key.starts_with(kHistoryPrefix);
}

std::optional<RowValue> LocateValue(std::string_view key, std::string_view row) {
  std::optional<RecordView> record;
  if (key.starts_with(kLatestPrefix)) {
    record = ParseRecord(row);
  } else if (const std::optional<Revision> revision = ParseHistoryKey(key)) {
    if (const std::optional<EventView> event = ParseEvent(row, *revision)) record = event->record;
  }
  if (!record) return std::nullopt;
  return RowValue{IdOf(record->mod), row.size() - record->value.size()};
}

std::string OwnerKey(ValueId id) { return HistoryKey({static_cast<int64_t>(id.main), id.sub}); }

std::optional<ValueId> OwnedId(std::string_view key) {
  const std::optional<Revision> revision = ParseHistoryKey(key);
  return revision ? std::optional(IdOf(*revision)) : std::nullopt;
}

}  // namespace

ValueLayout StoreValueLayout() {
  return {.locate = LocateValue,
          .owner_key = OwnerKey,
          .has_values = HasValues,
          .owned_id = OwnedId,
          .format_key = kFormatKey,
          .bytes_min = kSeparatedBytesMin};
}

}  // namespace conclave::kv
