// The names of an archive's objects, and all that follows from a listing of them: the timelines,
// and the revisions that each can restore (docs/internals/backup-archive.md). Pure functions.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

namespace conclave::backup {

enum class Kind : uint8_t {
  kSegment,
  kSnapshot,  // the manifest
  kPart,      // of a segment or a snapshot
  kVerified,  // says that the snapshot of the same name has passed verification
  kOldest,    // says that everything before the snapshot of the same name was pruned
};

// The name of an object within its timeline. Times are Unix milliseconds.
struct Name {
  Kind kind = Kind::kSegment;
  // A segment's revisions. `last` is `first - 1` if it has no events. Other kinds have one.
  int64_t first = 0;
  int64_t last = 0;
  // A segment's first and last mark, or 0 and the time of its upload if it has no marks. A snapshot
  // shows the store at some moment between the two.
  int64_t from_ms = 0;
  int64_t to_ms = 0;
  uint64_t id = 0;            // random, so that agents never overwrite each other's objects
  bool unfinished = false;    // a temporary file of a folder
  uint32_t writer = 0;        // of a temporary file
  uint32_t listed_bytes = 0;  // the object's size in a listing; not part of the name

  auto Fields() const {
    return std::tie(kind, first, last, from_ms, to_ms, id, unfinished, writer);
  }
  std::strong_ordering operator<=>(const Name& other) const { return Fields() <=> other.Fields(); }
  bool operator==(const Name& other) const { return Fields() == other.Fields(); }

  // Parses the result of Text.
  static std::optional<Name> Parse(std::string_view text);
  // Returns the object's key below the timeline's folder.
  std::string Text() const;
  // Returns the same name with another kind.
  Name As(Kind other) const;
  // Returns true if no restore from `snapshot` or a later one needs this object.
  bool Precedes(const Name& snapshot) const;
};

// Consecutive revisions, with both ends.
struct RevisionRange {
  int64_t first = 0;
  int64_t last = 0;

  bool operator==(const RevisionRange&) const = default;
};

// One history of one cluster. Its lists are sorted.
struct Timeline {
  uint64_t number = 0;
  uint64_t cluster_id = 0;
  std::vector<Name> snapshots = {};
  std::vector<Name> segments = {};
  std::vector<Name> verified = {};
  std::optional<Name> oldest = {};  // the snapshot at which pruning has stopped
  std::vector<Name> others = {};    // parts, markers of kind kOldest, and pruned objects
  uint64_t bytes = 0;

  // Returns an empty timeline of this name, if it is one that name() can return.
  static std::optional<Timeline> Parse(std::string_view text);
  // Returns the name of the timeline's folder.
  std::string name() const;
  // Returns the key of an object of this timeline.
  std::string KeyOf(const Name& object) const;

  // Returns true if the object may have been pruned.
  bool IsPruned(const Name& object) const { return oldest && object.Precedes(*oldest); }
  // Returns true if the snapshot has passed verification.
  bool IsVerified(const Name& snapshot) const;
  // Returns the highest revision of any segment or snapshot.
  int64_t LastRevision() const;
  // Returns the time of the newest mark or snapshot, or 0.
  int64_t LastTime() const;
  // Returns the highest revision that the segments lead to from `revision` without a gap.
  int64_t Reach(int64_t revision) const;
  // Returns the revisions that can be restored, in ascending order.
  std::vector<RevisionRange> Restorable() const;
  // Returns true if Restorable contains `revision`.
  bool CanRestore(int64_t revision) const;
};

// Sorts the keys of a listing into timelines. It takes 56 bytes for each object.
class CatalogBuilder {
 public:
  // Adds an object. Ignores keys that are not an archive's.
  void Add(std::string_view key, uint64_t bytes);
  // Returns the timelines in the order of their numbers.
  std::vector<Timeline> Finish() &&;

 private:
  std::vector<Timeline> timelines_;
};

// Returns a time as RFC 3339 in UTC, with milliseconds.
std::string TimeText(int64_t time_ms);
// Returns "2 to 10, 15", or "none".
std::string RangesText(const std::vector<RevisionRange>& ranges);

}  // namespace conclave::backup
