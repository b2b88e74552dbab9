#include "client/documents/store/txn_bytes.h"

#include <utility>

#include "client/core/wire.h"

namespace conclave::config {

absl::StatusOr<std::string> SerializeTxn(const Txn& txn) {
  if (absl::Status status = core::CheckTxn(txn); !status.ok()) return status;
  return core::TxnOf(txn).SerializeAsString();
}

absl::StatusOr<TxnResult> ParseTxnResult(const std::string& bytes) {
  wire::TxnResponse response;
  if (!response.ParseFromString(bytes)) {
    return absl::InternalError("cannot parse the response to a transaction");
  }
  return core::TxnResultOf(std::move(response));
}

}  // namespace conclave::config
