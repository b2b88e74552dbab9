#include "server/audit/audit_record.h"

#include <algorithm>
#include <array>
#include <cstring>

#include "absl/status/status.h"
#include "absl/strings/escaping.h"
#include "base/check.h"
#include "base/text.h"
#include "base/utf8.h"
#include "fmt/chrono.h"
#include "server/limits/printable.h"
#include "server/metrics/grpc_metrics.h"

namespace conclave::server {
namespace {

enum class Form : uint8_t { kText, kNumber, kId, kNull, kTrue, kTime, kCode, kMessage };

struct FieldForm {
  std::string_view name;
  Form form = Form::kText;
  bool of_keys = false;
};

// In the order of AuditField.
constexpr std::array<FieldForm, 30> kFields = {{
    {"time", Form::kTime},
    {"user"},
    {"certificate"},
    {"address"},
    {"method"},
    {"op", Form::kText, true},
    {"key", Form::kText, true},
    {"end", Form::kText, true},
    {"end", Form::kNull, true},
    {"value", Form::kText, true},
    {"deleted", Form::kNumber, true},
    {"uncertain", Form::kTrue, true},
    {"more_keys", Form::kNumber},
    {"branch"},
    {"target_user"},
    {"target_role"},
    {"member", Form::kId},
    {"peer_urls"},
    {"lease", Form::kId},
    {"ttl", Form::kNumber},
    {"watch", Form::kNumber},
    {"revision", Form::kNumber},
    {"action"},
    {"alarm"},
    {"version"},
    {"outcome", Form::kCode},
    {"code", Form::kCode},
    {"message", Form::kMessage},
    {"duration_us", Form::kNumber},
    {"dropped", Form::kNumber},
}};
static_assert(static_cast<size_t>(AuditField::kDropped) + 1 == kFields.size());

// A record is a sequence of these: the field, the length of its text, and what is kept of that.
struct EncodedField {
  const FieldForm* form = nullptr;
  size_t size = 0;
  std::string_view kept;

  uint64_t Number() const {
    uint64_t number = 0;
    CHECK(kept.size() == sizeof(number));
    std::memcpy(&number, kept.data(), sizeof(number));
    return number;
  }
};

EncodedField TakeField(std::string_view& record) {
  uint32_t size = 0;
  CHECK(record.size() > sizeof(size));
  const auto index = static_cast<uint8_t>(record[0]);
  CHECK(index < kFields.size());
  std::memcpy(&size, record.data() + 1, sizeof(size));
  record.remove_prefix(1 + sizeof(size));
  const size_t kept = std::min<size_t>(size, AuditRecord::kTextMax);
  CHECK(record.size() >= kept);
  EncodedField field{&kFields[index], size, record.substr(0, kept)};
  record.remove_prefix(kept);
  return field;
}

// In quotes, with escapes for what JSON has no form for, and for what would steer a terminal.
void AppendQuoted(std::string_view text, std::string& line) {
  line += '"';
  while (!text.empty()) {
    const std::string_view one = text.substr(0, std::max<size_t>(FirstCharacterSize(text), 1));
    if (one == "\"" || one == "\\") {
      line += '\\';
      line += one;
    } else if (IsPrintable(one)) {
      line += one;
    } else if (static_cast<unsigned char>(one[0]) < 0x80) {  // ASCII
      line += fmt::format("\\u{:04x}", one[0]);
    } else {
      line += "\\ufffd";
    }
    text.remove_prefix(one.size());
  }
  line += '"';
}

// A text as such; other bytes, which must stay what they are, in base64 under another name.
void AppendText(const EncodedField& field, std::string& line) {
  std::string_view text = field.kept;
  if (text.size() < field.size) {  // the cut may have gone through a character
    const size_t whole = Utf8PrefixSize(text);
    if (text.size() - whole < 4) text = text.substr(0, whole);
  }
  if (IsPrintable(text)) {
    line += fmt::format("\"{}\":", field.form->name);
    AppendQuoted(text, line);
  } else {
    line += fmt::format("\"{}_base64\":\"{}\"", field.form->name,
                        FromAbsl(absl::Base64Escape(ToAbsl(text))));
  }
  if (text.size() < field.size)
    line += fmt::format(",\"{}_bytes\":{}", field.form->name, field.size);
}

void AppendField(const EncodedField& field, std::string& line) {
  const std::string_view name = field.form->name;
  switch (field.form->form) {
    case Form::kText:
      return AppendText(field, line);
    case Form::kNumber:
      line += fmt::format("\"{}\":{}", name, static_cast<int64_t>(field.Number()));
      return;
    case Form::kId:  // programs that read JSON round numbers of 64 bits
      line += fmt::format("\"{}\":\"{}\"", name, HexId(field.Number()));
      return;
    case Form::kNull:
      line += fmt::format("\"{}\":null", name);
      return;
    case Form::kTrue:
      line += fmt::format("\"{}\":true", name);
      return;
    case Form::kTime: {
      const auto milliseconds = static_cast<int64_t>(field.Number());
      line += fmt::format("\"{}\":\"{:%Y-%m-%dT%H:%M:%S}.{:03}Z\"", name,
                          fmt::gmtime(milliseconds / 1000), milliseconds % 1000);
      return;
    }
    case Form::kCode:
      line += fmt::format("\"{}\":\"{}\"", name,
                          GrpcCodeName(static_cast<absl::StatusCode>(field.Number())));
      return;
    case Form::kMessage:
      line += fmt::format("\"{}\":", name);
      AppendQuoted(WithoutSecrets(field.kept), line);
      return;
  }
}

}  // namespace

void AuditRecord::Put(AuditField field, std::string_view text) {
  char head[1 + sizeof(uint32_t)] = {static_cast<char>(field)};
  const auto size = static_cast<uint32_t>(text.size());
  std::memcpy(head + 1, &size, sizeof(size));
  buffer_.append(head, head + sizeof(head));
  buffer_.append(text.data(), text.data() + std::min(text.size(), kTextMax));
}

void AuditRecord::Text(AuditField field, std::string_view text) {
  if (!text.empty()) Put(field, text);
}

void AuditRecord::Number(AuditField field, uint64_t number) {
  char bytes[sizeof(number)];
  std::memcpy(bytes, &number, sizeof(number));
  Put(field, {bytes, sizeof(bytes)});
}

void AuditRecord::Keys(std::string_view operation, const kv::KeySpan& span) {
  Put(AuditField::kOperation, operation);
  // What clients ask for all keys with: from the least one there can be.
  const bool from_first = span.unbounded && span.begin == std::string_view("\0", 1);
  Put(AuditField::kKey, from_first ? std::string_view() : span.begin);
  if (span.unbounded) {
    Put(AuditField::kNoEnd, {});
  } else if (!span.single) {
    Put(AuditField::kEnd, span.end);
  }
}

void AuditRecord::Value(std::string_view value) {
  if (with_values_) Put(AuditField::kValue, value);
}

void AppendAuditLine(std::string_view record, std::string& lines) {
  lines += '{';
  bool first = true;
  bool in_keys = false;
  while (!record.empty()) {
    const EncodedField field = TakeField(record);
    const bool begins_entry = field.form == &kFields[static_cast<size_t>(AuditField::kOperation)];
    if (in_keys && !field.form->of_keys) {
      lines += "}]";
      in_keys = false;
    }
    if (begins_entry) {
      lines += in_keys ? "},{" : first ? "\"keys\":[{" : ",\"keys\":[{";
      in_keys = true;
    } else if (!first) {
      lines += ',';
    }
    AppendField(field, lines);
    first = false;
  }
  lines += in_keys ? "}]}\n" : "}\n";
}

}  // namespace conclave::server
