#include "server/audit/audit_output.h"

#include <unistd.h>  // tidy: allow(third-party) the number of standard error

#include <algorithm>
#include <utility>

#include "base/net/followed_file.h"
#include "base/net/journal.h"
#include "base/text.h"
#include "fmt/format.h"

namespace conclave::server {
namespace {

class StandardErrorOutput : public AuditOutput {
 public:
  absl::StatusOr<size_t> Write(std::string_view lines) override {
    return WriteLines(STDERR_FILENO, "stderr", lines);
  }
};

class AuditFile : public AuditOutput {
 public:
  explicit AuditFile(std::unique_ptr<FollowedFile> file) : file_(std::move(file)) {}

  absl::StatusOr<size_t> Write(std::string_view lines) override { return file_->Write(lines); }

 private:
  const std::unique_ptr<FollowedFile> file_;
};

class JournalOutput : public AuditOutput {
 public:
  explicit JournalOutput(std::unique_ptr<Journal> journal) : journal_(std::move(journal)) {}

  absl::StatusOr<size_t> Write(std::string_view lines) override {
    const size_t end = std::min(lines.find('\n'), lines.size());
    absl::Status status =
        journal_->Send(JournalPriority::kInfo, "conclave-audit", lines.substr(0, end));
    if (!status.ok()) return status;
    return std::min(end + 1, lines.size());
  }

 private:
  const std::unique_ptr<Journal> journal_;
};

absl::StatusOr<std::unique_ptr<AuditOutput>> OpenJournal(const std::string& socket) {
  absl::StatusOr<std::unique_ptr<Journal>> journal = Journal::Open(socket);
  if (!journal.ok()) return journal.status();
  return std::make_unique<JournalOutput>(*std::move(journal));
}

absl::StatusOr<std::unique_ptr<AuditOutput>> OpenFile(const std::string& path) {
  constexpr mode_t kOwnerOnly = 0600;
  absl::StatusOr<std::unique_ptr<FollowedFile>> file = FollowedFile::Open(path, kOwnerOnly);
  if (!file.ok()) return file.status();
  return std::make_unique<AuditFile>(*std::move(file));
}

}  // namespace

absl::StatusOr<std::unique_ptr<AuditOutput>> OpenAuditOutput(const std::string& name,
                                                             const std::string& journal_socket) {
  if (name == "stderr") return std::make_unique<StandardErrorOutput>();
  absl::StatusOr<std::unique_ptr<AuditOutput>> output =
      name == "journal" ? OpenJournal(journal_socket) : OpenFile(name);
  if (output.ok()) return output;
  return absl::InvalidArgumentError(
      fmt::format("--audit-log: expected journal, stderr or the path of a writable file, but {}",
                  MessageOf(output.status())));
}

}  // namespace conclave::server
