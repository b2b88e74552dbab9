#include "kvstore/tree/protocol.h"

namespace conclave::kv::tree {

std::string_view NameOf(Op op) {
  switch (op) {
    case Op::kCloseSession:
      return "closeSession";
    case Op::kError:
      return "error";
    case Op::kCreate:
      return "create";
    case Op::kDelete:
      return "delete";
    case Op::kExists:
      return "exists";
    case Op::kGetData:
      return "getData";
    case Op::kSetData:
      return "setData";
    case Op::kGetAcl:
      return "getACL";
    case Op::kSetAcl:
      return "setACL";
    case Op::kGetChildren:
      return "getChildren";
    case Op::kSync:
      return "sync";
    case Op::kPing:
      return "ping";
    case Op::kGetChildren2:
      return "getChildren2";
    case Op::kCheck:
      return "check";
    case Op::kMulti:
      return "multi";
    case Op::kCreate2:
      return "create2";
    case Op::kReconfig:
      return "reconfig";
    case Op::kCheckWatches:
      return "checkWatches";
    case Op::kRemoveWatches:
      return "removeWatches";
    case Op::kCreateContainer:
      return "createContainer";
    case Op::kCreateTtl:
      return "createTTL";
    case Op::kMultiRead:
      return "multiRead";
    case Op::kAuth:
      return "auth";
    case Op::kSetWatches:
      return "setWatches";
    case Op::kSasl:
      return "sasl";
    case Op::kGetEphemerals:
      return "getEphemerals";
    case Op::kGetAllChildrenNumber:
      return "getAllChildrenNumber";
    case Op::kSetWatches2:
      return "setWatches2";
    case Op::kAddWatch:
      return "addWatch";
    case Op::kWhoAmI:
      return "whoAmI";
  }
  return "unknown";
}

std::string_view NameOf(Error error) {
  switch (error) {
    case Error::kOk:
      return "OK";
    case Error::kRuntimeInconsistency:
      return "RuntimeInconsistency";
    case Error::kMarshalling:
      return "MarshallingError";
    case Error::kUnimplemented:
      return "Unimplemented";
    case Error::kBadArguments:
      return "BadArguments";
    case Error::kNoNode:
      return "NoNode";
    case Error::kNoAuth:
      return "NoAuth";
    case Error::kBadVersion:
      return "BadVersion";
    case Error::kNoChildrenForEphemerals:
      return "NoChildrenForEphemerals";
    case Error::kNodeExists:
      return "NodeExists";
    case Error::kNotEmpty:
      return "NotEmpty";
    case Error::kInvalidAcl:
      return "InvalidACL";
    case Error::kAuthFailed:
      return "AuthFailed";
    case Error::kNoWatcher:
      return "NoWatcher";
    case Error::kReconfigDisabled:
      return "ReconfigDisabled";
    case Error::kAuthRequired:
      return "AuthRequired";
    case Error::kQuotaExceeded:
      return "QuotaExceeded";
    case Error::kThrottled:
      return "Throttled";
  }
  return "unknown";
}

}  // namespace conclave::kv::tree
