// Where everything lies in the engine (decision 0001): one letter says what kind of entry, the rest
// orders it.
//
//   c <start key>                   totals of the live keys of a bucket (key_totals.h)
//   h <key, escaped> <main> <sub>   pointer: where the key's state before this change is (past.h)
//   m/<name>                        small state: position in the log, members, alarms and so on
//   o <index>, q <request id>       results of writes with a request id (result_table.h)
//   p <key>                         the key's latest record; absent if the key is
//   r <main> <sub>                  history: the event of this revision
//   a, l                            attachments and leases (lessor.h)
//
// The latest records come after what every flush writes, so that a table ends with the last of them
// that it has, and a new key past all others, as in a load in order, is looked up in no table.
// Revisions are 8 and 4 bytes big-endian. Pure functions, any lane.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "kvstore/mvcc/event.h"

namespace conclave::kv {

inline constexpr char kCountPrefix = 'c';
inline constexpr char kPointerPrefix = 'h';
inline constexpr char kLatestPrefix = 'p';
inline constexpr char kHistoryPrefix = 'r';
inline constexpr char kResultOrderPrefix = 'o';
inline constexpr char kResultPrefix = 'q';

// Names of the small state.
inline constexpr std::string_view kFormatKey = "m/format";  // number of this layout, one of these:
inline constexpr std::string_view kFormat = "6";
// Of a store that has ever had users: a program that knows none would let everybody in.
inline constexpr std::string_view kFormatWithUsers = "7";
// Of a store whose request ids are scoped to users (AuthStore::Upgrade). 8 is the value files'.
inline constexpr std::string_view kFormatWithUserScopes = "9";
// Of a store with the ZooKeeper tree (kvstore/tree). It includes the rules of format 9.
inline constexpr std::string_view kFormatWithTree = "10";
inline constexpr std::string_view kStateKey = "m/state";  // applied index and its term, revision
inline constexpr std::string_view kConfigurationKey = "m/configuration";  // of LogPosition, if any
inline constexpr std::string_view kCompactKey = "m/compact";  // compacted revision, replicated
inline constexpr std::string_view kCompactedKey =
    "m/compacted";                                           // how far this member's removal got
inline constexpr std::string_view kKeptBytesKey = "m/kept";  // kept_bytes.h, of this member
inline constexpr std::string_view kInstalledKey = "m/installed";  // Store::MarkInstalled
inline constexpr std::string_view kResultsKey = "m/results";      // totals of result_table.h
inline constexpr std::string_view kMemberPrefix = "m/member/";    // + id
inline constexpr std::string_view kRemovedPrefix = "m/removed/";  // + id of a former member
inline constexpr std::string_view kRosterKey = "m/roster";    // roster.h, if the cluster has one
inline constexpr std::string_view kAlarmPrefix = "m/alarm/";  // + member id, type
inline constexpr std::string_view kAuthKey = "m/auth";      // whether users are asked for, revision
inline constexpr std::string_view kUserPrefix = "m/user/";  // + name
inline constexpr std::string_view kRolePrefix = "m/role/";  // + name

// Each Set replaces `out`, whose buffer callers keep.
void SetLatestKey(std::string_view key, std::string& out);
void SetHistoryKey(Revision revision, std::string& out);
// The part of a pointer's key that is common to all of the key's pointers.
void SetPointerPrefix(std::string_view key, std::string& out);

std::string LatestKey(std::string_view key);
std::string HistoryKey(Revision revision);
std::string PointerKey(std::string_view key, Revision revision);

// nullopt if it is no history key.
std::optional<Revision> ParseHistoryKey(std::string_view entry);

// The prefix that SetPointerPrefix made; nullopt if it is no pointer's key.
std::optional<std::string_view> ParsePointerPrefix(std::string_view entry);
// The key that a pointer prefix was made of.
std::string KeyOfPointerPrefix(std::string_view prefix);

// Twelve bytes whose order is that of the revisions.
void AppendRevision(Revision revision, std::string& out);
// Eight bytes big-endian: the order of the bytes is that of the numbers.
void AppendOrdered64(uint64_t value, std::string& out);
uint64_t LoadOrdered64(const char* at);

// The keys a request names by its key and range_end (etcd-v3-behaviour.md section 3.1). Points into
// the request.
struct KeySpan {
  std::string_view begin;
  std::string_view end;    // exclusive; not looked at if `single` or `unbounded`
  bool single = false;     // only `begin`
  bool unbounded = false;  // all keys from `begin` on

  static KeySpan Of(std::string_view key, std::string_view range_end);
  static KeySpan From(std::string_view key) { return {key, {}, false, true}; }
  bool IsPast(std::string_view key) const {
    if (single) return key > begin;
    return !unbounded && key >= end;
  }
  bool Contains(std::string_view key) const { return key >= begin && !IsPast(key); }
};

}  // namespace conclave::kv
