#include "server/zookeeper/error_codes.h"

#include "kvstore/tree/jute.h"
#include "kvstore/tree/requests.h"

namespace conclave::server::zookeeper {

std::optional<Rejection> RejectionOf(kv::tree::Op op, kv::tree::Error error) {
  if (error == kv::tree::Error::kThrottled) return Rejection::kRateLimit;
  if (error != kv::tree::Error::kQuotaExceeded) return std::nullopt;
  return kv::tree::IsWrite(op) ? Rejection::kNoSpace : Rejection::kReplyTooLarge;
}

std::string_view ExplanationOf(Rejection rejection) {
  if (rejection == Rejection::kNoSpace) {
    return "the store is out of space; delete nodes, free disk space, or raise "
           "--quota-backend-bytes";
  }
  if (rejection == Rejection::kRateLimit) {
    return "the client exceeds a rate limit; slow it down, or change --rate-limits-file";
  }
  return "the reply would exceed 64 MiB; read fewer nodes in one request";
}

kv::tree::Error CompatibleCode(kv::tree::Error error) {
  constexpr auto kSystemError = static_cast<kv::tree::Error>(-1);
  const bool is_new =
      error == kv::tree::Error::kQuotaExceeded || error == kv::tree::Error::kThrottled;
  return is_new ? kSystemError : error;
}

std::string WithCompatibleCodes(std::string_view failed_parts) {
  std::string body;
  kv::tree::JuteReader in(failed_parts);
  while (in.NextPart()) {
    kv::tree::PutFailedPart(body, CompatibleCode(static_cast<kv::tree::Error>(in.Int())));
  }
  kv::tree::PutEndOfParts(body);
  return body;
}

}  // namespace conclave::server::zookeeper
