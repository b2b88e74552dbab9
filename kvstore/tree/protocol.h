// The numbers of ZooKeeper's client protocol. They are also in the log: never change one.
// They are those of ZooKeeper 3.9.
#pragma once

#include <cstdint>
#include <string_view>

namespace conclave::kv::tree {

enum class Op : int32_t {
  kCloseSession = -11,
  kError = -1,  // a failed part of a multi
  kCreate = 1,
  kDelete = 2,
  kExists = 3,
  kGetData = 4,
  kSetData = 5,
  kGetAcl = 6,
  kSetAcl = 7,
  kGetChildren = 8,
  kSync = 9,
  kPing = 11,
  kGetChildren2 = 12,
  kCheck = 13,
  kMulti = 14,
  kCreate2 = 15,
  kReconfig = 16,
  kCheckWatches = 17,
  kRemoveWatches = 18,
  kCreateContainer = 19,
  kCreateTtl = 21,
  kMultiRead = 22,
  kAuth = 100,
  kSetWatches = 101,
  kSasl = 102,
  kGetEphemerals = 103,
  kGetAllChildrenNumber = 104,
  kSetWatches2 = 105,
  kAddWatch = 106,
  kWhoAmI = 107,
};

enum class Error : int32_t {
  kOk = 0,
  kRuntimeInconsistency = -2,  // in a multi: not tried
  kMarshalling = -5,
  kUnimplemented = -6,
  kBadArguments = -8,
  kNoNode = -101,
  kNoAuth = -102,
  kBadVersion = -103,
  kNoChildrenForEphemerals = -108,
  kNodeExists = -110,
  kNotEmpty = -111,
  kInvalidAcl = -114,
  kAuthFailed = -115,
  kNoWatcher = -121,
  kReconfigDisabled = -123,
  kAuthRequired = -124,
  kQuotaExceeded = -125,
  kThrottled = -127,
};

enum class EventType : int32_t {
  kCreated = 1,
  kDeleted = 2,
  kDataChanged = 3,
  kChildrenChanged = 4,
};

// The bits of an ACL entry.
inline constexpr int32_t kPermitRead = 1;
inline constexpr int32_t kPermitWrite = 2;
inline constexpr int32_t kPermitCreate = 4;
inline constexpr int32_t kPermitDelete = 8;
inline constexpr int32_t kPermitAdmin = 16;
inline constexpr int32_t kPermitAll = 31;

inline constexpr int32_t kAnyVersion = -1;

// Returns the name of an operation as ZooKeeper's documentation has it, or "unknown".
std::string_view NameOf(Op op);
// Returns the name of an error, such as "NoNode".
std::string_view NameOf(Error error);

}  // namespace conclave::kv::tree
