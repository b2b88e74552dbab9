// A line of the audit log on its way from a call to the thread that writes it: encoded cheaply on
// the caller's lane, made into JSON on the other side. Used by server/audit only. Any lane.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "fmt/format.h"
#include "kvstore/mvcc/keys.h"

namespace conclave::server {

// The fields of a line (docs/operations/security.md).
enum class AuditField : uint8_t {
  kTime,  // milliseconds since 1970
  kUser,
  kCertificate,
  kAddress,
  kMethod,
  kOperation,  // begins an entry of the keys; the next six belong to it
  kKey,
  kEnd,
  kNoEnd,
  kValue,
  kDeleted,
  kUncertain,
  kMoreKeys,
  kBranch,
  kTargetUser,
  kTargetRole,
  kMember,
  kPeerUrls,
  kLease,
  kTtl,
  kWatch,
  kRevision,
  kAction,
  kAlarm,
  kVersion,
  kOutcome,  // an absl::StatusCode
  kCode,     // likewise
  kMessage,
  kDuration,  // microseconds
  kDropped,
};

class AuditRecord {
 public:
  // Of a longer text, only so many bytes are kept, and its length.
  static constexpr size_t kTextMax = 1024;

  explicit AuditRecord(bool with_values) : with_values_(with_values) {}

  // An empty text is left out.
  void Text(AuditField field, std::string_view text);
  void Number(AuditField field, uint64_t number);
  void Number(AuditField field, int64_t number) { Number(field, static_cast<uint64_t>(number)); }

  // Adds a field whose value is `true`.
  void Flag(AuditField field) { Put(field, {}); }

  // One entry of the keys: what was done, and to which.
  void Keys(std::string_view operation, const kv::KeySpan& span);
  // Of the entry before. Left out unless values are wanted.
  void Value(std::string_view value);
  bool with_values() const { return with_values_; }

  std::string_view bytes() const { return {buffer_.data(), buffer_.size()}; }

 private:
  void Put(AuditField field, std::string_view text);

  const bool with_values_;
  fmt::basic_memory_buffer<char, 1024> buffer_;
};

// Appends the record's line, with its newline: valid JSON whatever the texts hold.
void AppendAuditLine(std::string_view record, std::string& lines);

// ---- hide_secrets.cc ----
// Sees to it that no password, token or hash stands in the text of an error that the audit log
// writes, whatever the code that made the error has put there. Pure functions, any lane.

// The text with what looks like a token of either kind, or like the hash of a password, replaced.
std::string WithoutSecrets(std::string_view text);

// Whether the text is one of those that never depend on what the request holds. Of a request with a
// password no others are written: to look for the password in the text would tell, by what is left
// out, what it is like.
bool IsFixedText(std::string_view text);

}  // namespace conclave::server
