#include "client/core/outcome.h"

#include <string_view>

#include "absl/strings/cord.h"
#include "base/text.h"
#include "client/core/patience.h"
#include "conclave/client.h"

namespace conclave {
namespace {

constexpr char kOpen[] = "conclave/may-be-applied";
constexpr char kTemporary[] = "conclave/temporary";

}  // namespace

bool MayBeApplied(const absl::Status& status) { return status.GetPayload(kOpen).has_value(); }

namespace core {

bool Says(const absl::Status& status, std::string_view words) {
  return MessageOf(status).find(words) != std::string_view::npos;
}

namespace {

// A learner, or a member whose state is known to be wrong, serves nobody; others do.
bool IsNoServer(const absl::Status& status) {
  return Says(status, "rpc not supported for learner") || Says(status, "corrupt cluster");
}

// A proxy resets a stream that was idle for a while, or that has carried many bytes.
bool IsStreamReset(const absl::Status& status) {
  return absl::IsInternal(status) && Says(status, "RST_STREAM");
}

// These share the code ResourceExhausted with overload, but the same request always fails.
bool IsOverSizeLimit(const absl::Status& status) {
  return Says(status, "larger than max") || Says(status, "expected at most") ||
         Says(status, "too large") || Says(status, "examines more than") ||
         Says(status, "response exceeds");
}

}  // namespace

bool WasNeverBegun(const absl::Status& status) {
  const std::string_view text = MessageOf(status);
  return (absl::IsUnavailable(status) && text == "etcdserver: no leader") ||
         (absl::IsUnknown(status) && text == "etcdserver: too many requests") || IsNoServer(status);
}

ErrorClass Classify(const absl::Status& status) {
  if (status.ok()) return ErrorClass::kNone;
  if (status.GetPayload(kTemporary).has_value()) return ErrorClass::kRetryLater;
  if (IsNoServer(status) || IsStreamReset(status)) return ErrorClass::kUnavailable;
  if (IsOutOfSpace(status)) return ErrorClass::kOutOfSpace;
  switch (status.code()) {
    case absl::StatusCode::kUnavailable:
    case absl::StatusCode::kDeadlineExceeded:  // of the member's own patience
    case absl::StatusCode::kCancelled:         // by a member that ends
    case absl::StatusCode::kUnknown:           // a connection that broke, or too much to do
      return ErrorClass::kUnavailable;
    case absl::StatusCode::kResourceExhausted:
      return IsRateLimited(status) || !IsOverSizeLimit(status) ? ErrorClass::kRetryLater
                                                               : ErrorClass::kPermanent;
    case absl::StatusCode::kAborted:
    case absl::StatusCode::kInternal:
      return ErrorClass::kRetryLater;
    default:
      break;
  }
  // A cancelled watch has only a text. A proxy answers 404 while it has no route to the cluster.
  const bool later = IsRateLimited(status) || Says(status, "etcdserver: too many requests") ||
                     Says(status, "etcdserver: not leader") ||
                     Says(status, "etcdserver: not capable") ||
                     Says(status, "http2 header with status: 404");
  return later ? ErrorClass::kRetryLater : ErrorClass::kPermanent;
}

bool IsTemporary(const absl::Status& status) {
  return !status.ok() && Classify(status) != ErrorClass::kPermanent;
}

absl::Status AsTemporary(absl::Status status) {
  status.SetPayload(kTemporary, absl::Cord("yes"));
  return status;
}

bool IsTlsSetupError(const absl::Status& status) {
  return absl::IsFailedPrecondition(status) && status.GetPayload(kTemporary).has_value();
}

Duration PauseAfter(const absl::Status& status) {
  constexpr Duration kAfterRejection = Milliseconds(500);
  // These errors say that the keys have changed, so the next request differs.
  const bool outdated =
      absl::IsOutOfRange(status) || absl::IsNotFound(status) || absl::IsAlreadyExists(status);
  return outdated || IsPassing(status) ? kReadAgain : kAfterRejection;
}

bool IsPassing(const absl::Status& status) { return Classify(status) == ErrorClass::kUnavailable; }

bool IsRateLimited(const absl::Status& status) { return Says(status, "conclave: rate limit"); }

bool IsOutOfSpace(const absl::Status& status) {
  return Says(status, "database space exceeded") || IsOverQuota(status);
}

bool IsOverQuota(const absl::Status& status) { return Says(status, "conclave: quota exceeded"); }

bool IsResult(const absl::Status& status) {
  // Who is refused for his token is told nothing of an earlier attempt.
  if (IsTemporary(status) || IsTokenEnded(status)) return false;
  switch (status.code()) {
    case absl::StatusCode::kOk:
    case absl::StatusCode::kInvalidArgument:
    case absl::StatusCode::kNotFound:
    case absl::StatusCode::kAlreadyExists:
    case absl::StatusCode::kFailedPrecondition:
    case absl::StatusCode::kOutOfRange:
      return true;
    default:
      return false;
  }
}

bool IsMembersOwn(const absl::Status& status) {
  return IsPassing(status) && !IsStreamReset(status) && !Says(status, "leader changed") &&
         !Says(status, "too many requests");
}

bool IsTokenEnded(const absl::Status& status) {
  return Says(status, "invalid auth token") || Says(status, "revision of auth store is old") ||
         Says(status, "user name is empty");
}

absl::Status AsOpen(absl::Status status) {
  status.SetPayload(kOpen, absl::Cord("yes"));
  return status;
}

}  // namespace core
}  // namespace conclave
