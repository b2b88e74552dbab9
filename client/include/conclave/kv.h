// Key-value pairs, key ranges, and the options and results of reads and writes. These are plain
// values that any thread may use.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#pragma GCC visibility push(default)
namespace conclave {

// A key with its value and metadata.
struct KeyValue {
  std::string key = {};
  std::string value = {};
  std::int64_t create_revision = 0;  // the revision that last created the key
  std::int64_t mod_revision = 0;     // the revision of its last put
  std::int64_t version = 0;          // the number of puts, counted from create_revision
  std::int64_t lease = 0;            // the ID of the attached lease, or 0

  friend bool operator==(const KeyValue&, const KeyValue&) = default;
};

// The keys of a request. A string converts to that single key. No function here fails: a call that
// is given an invalid range fails with InvalidArgument.
class Keys {
 public:
  Keys(std::string_view key) : first_(key) {}  // implicit: client.Delete("a")
  Keys(const std::string& key) : first_(key) {}
  Keys(const char* key) : first_(key) {}

  // Returns the keys that begin with `prefix`. An empty prefix is invalid: use All().
  static Keys Prefix(std::string_view prefix);
  // Returns the keys from `from` up to, but not including, `to`. An empty range is invalid.
  static Keys Range(std::string_view from, std::string_view to);
  // Returns all keys from `from` on.
  static Keys From(std::string_view from);
  // Returns all keys.
  static Keys All();

  // Return the range as etcd's API has it: `end` is empty for one key, and "\0" for no upper bound.
  const std::string& first() const { return first_; }
  const std::string& end() const { return end_; }
  // Returns why the range is invalid, or an empty string.
  const std::string& fault() const { return fault_; }

 private:
  Keys() = default;

  std::string first_;
  std::string end_;
  std::string fault_;
};

struct ReadOptions {
  std::int64_t revision = 0;  // the revision to read at, or 0 for the latest
  bool serializable = false;  // read from one member without a quorum; may be stale
};

// The sort order of a listing: by key, create_revision or mod_revision.
enum class Order {
  kByKey,
  kByKeyDescending,
  kByCreation,
  kByCreationDescending,
  kByChange,
  kByChangeDescending,
};

struct ListOptions {
  std::int64_t revision = 0;  // this field and the next work as in ReadOptions
  bool serializable = false;
  std::int64_t limit = 0;  // the maximum number of pairs, or 0 for no limit
  bool keys_only = false;
  bool count_only = false;
  Order order = Order::kByKey;
};

struct PutOptions {
  std::int64_t lease = 0;  // the lease to attach; the key is deleted when it expires or is revoked
  bool previous = false;   // also return the key's previous pair
};

// The result of a range read.
struct Listing {
  std::int64_t revision = 0;  // the store's revision when it answered
  std::vector<KeyValue> pairs = {};
  std::int64_t count = 0;  // the number of keys in the range, regardless of the limit
  bool more = false;       // true if the limit left out some pairs
};

// The result of a put.
struct Written {
  std::int64_t revision = 0;
  std::optional<KeyValue> previous = {};  // set if it was requested and the key existed
};

// The result of a delete: the store's revision and the number of deleted keys.
struct Deleted {
  std::int64_t revision = 0;
  std::int64_t count = 0;
};

}  // namespace conclave
#pragma GCC visibility pop
