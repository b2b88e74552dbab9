// Pairs of the store, how a request names them, and what reads and writes come to. Plain values,
// any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#pragma GCC visibility push(default)
namespace conclave {

struct KeyValue {
  std::string key = {};
  std::string value = {};
  std::int64_t create_revision = 0;  // when the key came to be, after it was last deleted
  std::int64_t mod_revision = 0;     // of its last put
  std::int64_t version = 0;          // how often it was put since create_revision
  std::int64_t lease = 0;            // it goes when this lease ends; 0: none

  friend bool operator==(const KeyValue&, const KeyValue&) = default;
};

// The keys of a request. A string converts to that single key. No function here fails: a call that
// is given an invalid range ends with InvalidArgument.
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
  std::int64_t revision = 0;  // as the store was then; 0: as it is
  bool serializable = false;  // answered by one member alone: quick, and perhaps out of date
};

enum class Order {
  kByKey,
  kByKeyDescending,
  kByCreation,
  kByCreationDescending,
  kByChange,
  kByChangeDescending,
};

struct ListOptions {
  std::int64_t revision = 0;  // as for ReadOptions
  bool serializable = false;
  std::int64_t limit = 0;  // 0: all
  bool keys_only = false;
  bool count_only = false;
  Order order = Order::kByKey;
};

struct PutOptions {
  std::int64_t lease = 0;  // the key goes when this lease ends
  bool previous = false;   // tell what the key held before
};

struct Listing {
  std::int64_t revision = 0;  // of the store when it answered
  std::vector<KeyValue> pairs = {};
  std::int64_t count = 0;  // of all keys of the range, whatever the limit
  bool more = false;       // the limit left some out
};

struct Written {
  std::int64_t revision = 0;
  std::optional<KeyValue> previous = {};  // if it was asked for, and there was one
};

struct Deleted {
  std::int64_t revision = 0;
  std::int64_t count = 0;
};

}  // namespace conclave
#pragma GCC visibility pop
