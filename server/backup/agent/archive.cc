#include "server/backup/agent/archive.h"

#include <fmt/format.h>
#include <zlib.h>

#include <algorithm>
#include <utility>

#include "base/coding.h"
#include "base/hash64.h"
#include "base/text.h"
#include "kvstore/proto/raise_marker.h"
#include "server/backup/restore/digest.h"

namespace conclave::backup {
namespace {

// An object is: this magic, the format version (4 bytes), the size of the content (4 bytes), the
// content in zlib format, and the SHA-256 of the key followed by all of the above.
constexpr std::string_view kObjectMagic = "CONCLAVE";
constexpr uint32_t kArchiveFormat = 1;
constexpr size_t kObjectHeadBytes = kObjectMagic.size() + 8;
constexpr size_t kObjectBytesMin = kObjectHeadBytes + server::Digest::kBytes;

absl::StatusOr<std::string> DecodeObject(const std::string& key,
                                         const absl::StatusOr<std::string>& object) {
  if (absl::IsNotFound(object.status())) {
    return absl::DataLossError(fmt::format("object {} is missing", key));
  }
  if (absl::IsDataLoss(object.status())) return CorruptObject(key, MessageOf(object.status()));
  if (!object.ok()) return object.status();
  if (object->size() < kObjectBytesMin) return CorruptObject(key, "truncated");
  const std::string_view bytes(object->data(), object->size() - server::Digest::kBytes);
  if (!object->ends_with(server::Digest().Add(key).Add(bytes).Finish())) {
    return CorruptObject(key, "SHA-256 mismatch");
  }
  const uint32_t format = LoadFixed32(bytes.data() + kObjectMagic.size());
  if (!bytes.starts_with(kObjectMagic) || format != kArchiveFormat) {
    return absl::FailedPreconditionError(
        fmt::format("cannot read object {}: it has format {}, and this release reads format {}; "
                    "upgrade conclave-backup",
                    key, format, kArchiveFormat));
  }
  uLongf size = LoadFixed32(bytes.data() + kObjectMagic.size() + 4);
  if (size > kObjectBytesMax) return CorruptObject(key, "invalid size");
  std::string content(size, '\0');
  if (uncompress(reinterpret_cast<Bytef*>(content.data()), &size,
                 reinterpret_cast<const Bytef*>(bytes.data() + kObjectHeadBytes),
                 bytes.size() - kObjectHeadBytes) != Z_OK ||
      size != content.size()) {
    return CorruptObject(key, "invalid compressed data");
  }
  return content;
}

bool IsTooShort(const Name& listed) { return listed.listed_bytes < kObjectBytesMin; }

}  // namespace

absl::StatusOr<std::vector<Timeline>> ListTimelines(ObjectStore& store) {
  CatalogBuilder catalog;
  const absl::Status status =
      store.List([&catalog](std::string_view key, uint64_t bytes) { catalog.Add(key, bytes); });
  if (!status.ok()) return status;
  return std::move(catalog).Finish();
}

absl::Status WriteObject(ObjectStore& store, const std::string& key, std::string_view content) {
  uLongf size = compressBound(content.size());
  if (kObjectHeadBytes + size + server::Digest::kBytes > kObjectBytesMax) {
    return absl::FailedPreconditionError(fmt::format(
        "cannot store {}: it has {} bytes, and the limit is {}", key, size, kObjectBytesMax));
  }
  std::string bytes(kObjectMagic);
  PutFixed32(bytes, kArchiveFormat);
  PutFixed32(bytes, static_cast<uint32_t>(content.size()));
  bytes.reserve(kObjectHeadBytes + size + server::Digest::kBytes);
  bytes.resize(kObjectHeadBytes + size);
  CHECK(compress2(reinterpret_cast<Bytef*>(bytes.data() + kObjectHeadBytes), &size,
                  reinterpret_cast<const Bytef*>(content.data()), content.size(),
                  Z_BEST_SPEED) == Z_OK);
  bytes.resize(kObjectHeadBytes + size);
  bytes += server::Digest().Add(key).Add(bytes).Finish();
  return store.Put(key, bytes);
}

absl::Status CorruptObject(const std::string& key, std::string_view cause) {
  return absl::DataLossError(fmt::format("object {} is corrupt: {}", key, cause));
}

absl::StatusOr<std::string> ReadObject(ObjectStore& store, const std::string& key) {
  return DecodeObject(key, store.Get(key));
}

absl::Status ReadMessage(ObjectStore& store, const std::string& key,
                         google::protobuf::MessageLite& message) {
  return DecodeMessage(key, store.Get(key), message);
}

absl::Status DecodeMessage(const std::string& key, const absl::StatusOr<std::string>& object,
                           google::protobuf::MessageLite& message) {
  const absl::StatusOr<std::string> content = DecodeObject(key, object);
  if (!content.ok()) return content.status();
  return message.ParseFromString(*content) ? absl::OkStatus() : CorruptObject(key, "unreadable");
}

absl::Status ReadEvents(ObjectStore& store, const Timeline& timeline, const Segment& segment,
                        int64_t after,
                        absl::FunctionRef<absl::Status(const mvccpb::Event&)> visit) {
  const auto visit_all = [&](const Segment& holder) {
    for (const mvccpb::Event& event : holder.events()) {
      if (event.kv().mod_revision() <= after) continue;
      if (absl::Status s = visit(event); !s.ok()) return s;
    }
    return absl::OkStatus();
  };
  for (const std::string& text : segment.parts()) {
    const std::optional<Name> name = Name::Parse(text);
    if (!name) return absl::DataLossError("a segment has a part with an invalid name");
    if (name->last <= after) continue;  // it may have been pruned
    Segment part;
    if (absl::Status s = ReadMessage(store, timeline.KeyOf(*name), part); !s.ok()) return s;
    if (absl::Status s = visit_all(part); !s.ok()) return s;
  }
  return visit_all(segment);
}

absl::Status CheckPrevious(ObjectStore& store, const Timeline& timeline, const Segment& segment) {
  const std::optional<Name> previous = Name::Parse(segment.previous());
  if (!previous || timeline.IsPruned(*previous) ||
      std::ranges::binary_search(timeline.segments, *previous)) {
    return absl::OkStatus();
  }
  // A listing can miss an object that was written while it ran.
  return ReadObject(store, timeline.KeyOf(*previous)).status();
}

absl::Status CheckListedObjects(ObjectStore& store, const Timeline& timeline,
                                const Name& snapshot) {
  for (const Name& segment : timeline.segments) {
    if (!IsTooShort(segment) || segment.Precedes(snapshot)) continue;
    if (absl::Status s = ReadObject(store, timeline.KeyOf(segment)).status(); !s.ok()) return s;
  }
  return CheckListedParts(store, timeline, snapshot);
}

absl::Status CheckListedParts(ObjectStore& store, const Timeline& timeline, const Name& snapshot) {
  Manifest manifest;
  if (absl::Status s = ReadMessage(store, timeline.KeyOf(snapshot), manifest); !s.ok()) return s;
  for (const std::string& text : manifest.parts()) {
    const std::optional<Name> part = Name::Parse(text);
    if (!part) return CorruptObject(timeline.KeyOf(snapshot), "invalid name of a part");
    const auto listed = std::ranges::lower_bound(timeline.others, *part);
    if (listed != timeline.others.end() && *listed == *part && !IsTooShort(*listed)) continue;
    // A listing can miss an object that was written while it ran.
    if (absl::Status s = ReadObject(store, timeline.KeyOf(*part)).status(); !s.ok()) return s;
  }
  return absl::OkStatus();
}

uint64_t ExtendDigest(uint64_t digest, const mvccpb::Event& event) {
  const mvccpb::KeyValue& record = event.kv();
  std::string numbers;
  for (const uint64_t number :
       {digest, static_cast<uint64_t>(event.type()), Hash64(record.key()), Hash64(record.value()),
        static_cast<uint64_t>(record.create_revision()), static_cast<uint64_t>(record.version()),
        static_cast<uint64_t>(record.lease())}) {
    PutFixed64(numbers, number);
  }
  return Hash64(numbers) | 1;  // 0 means unknown
}

bool FollowsRevision(const mvccpb::Event& event, int64_t revision) {
  const mvccpb::KeyValue& record = event.kv();
  return record.mod_revision() == revision + 1 ||
         (record.mod_revision() > revision &&
          kv::RevisionBeforeRaise(record.key(), record.value()) == revision);
}

}  // namespace conclave::backup
