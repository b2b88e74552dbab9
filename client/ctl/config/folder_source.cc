#include "client/ctl/config/folder_source.h"

#include <fcntl.h>
#include <fmt/chrono.h>
#include <fmt/format.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <ctime>
#include <filesystem>
#include <optional>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "base/posix_launcher.h"
#include "base/posix_scoped_fd.h"
#include "client/ctl/tool.h"

namespace conclave::ctl {
namespace {

// Returns the output of a git command without its last line break, or nullopt if it fails.
std::optional<std::string> AskGit(const std::string& path, std::vector<std::string> arguments) {
  int ends[2];
  if (pipe2(ends, O_CLOEXEC) != 0) return std::nullopt;
  const ScopedFd reader(ends[0]);
  ScopedFd writer(ends[1]);
  Launcher launcher;
  launcher.Pass(writer.get(), STDOUT_FILENO);
  launcher.Open("/dev/null", O_RDONLY, STDIN_FILENO);
  launcher.Open("/dev/null", O_WRONLY, STDERR_FILENO);
  // A partial clone would ask its remote for a commit that it lacks.
  arguments.insert(arguments.begin(), {"git", "-c", "protocol.allow=never", "-C", path});
  pid_t pid = 0;
  if (launcher.Start("git", std::move(arguments), pid) != 0) return std::nullopt;
  writer.Reset();
  std::string output;
  char buffer[4096];
  for (ssize_t size = 0; (size = read(reader.get(), buffer, sizeof(buffer))) != 0;) {
    if (size < 0 && errno != EINTR) break;
    if (size > 0) output.append(buffer, static_cast<std::size_t>(size));
  }
  int status = -1;
  while (waitpid(pid, &status, 0) < 0 && errno == EINTR) continue;
  if (status != 0) return std::nullopt;
  if (output.ends_with('\n')) output.pop_back();
  return output;
}

// Reads the commit object itself, because `git log` hides the parents of a shallow clone.
FolderCommit HeadCommit(const std::string& path) {
  FolderCommit commit{.id = AskGit(path, {"rev-parse", "HEAD"}).value_or("")};
  const std::string object = AskGit(path, {"cat-file", "commit", "HEAD"}).value_or("");
  for (const absl::string_view line : absl::StrSplit(object, '\n')) {
    if (line.empty()) break;  // the message follows
    const std::vector<std::string> words = absl::StrSplit(line, ' ');
    if (words.size() < 2) continue;
    if (words[0] == "parent" && commit.parent.empty()) commit.parent = words[1];
    if (words[0] == "committer" && !absl::SimpleAtoi(words[words.size() - 2], &commit.time)) {
      commit.time = 0;
    }
  }
  return commit;
}

// Returns the host and path. The rest differs between SSH and HTTPS, and may contain a token.
std::string RepositoryName(std::string url) {
  for (const std::string_view end : {"/", ".git", "/"}) {
    if (url.ends_with(end)) url.resize(url.size() - end.size());
  }
  // Both user@host:path and scheme://user@host:port/path become host/path.
  const std::size_t scheme = url.find("://");
  if (scheme != std::string::npos) url.erase(0, scheme + 3);
  const std::size_t host_end = url.find(scheme != std::string::npos ? '/' : ':');
  if (host_end == std::string::npos) return scheme != std::string::npos ? "" : url;
  std::string host = url.substr(0, host_end);
  host.erase(0, host.rfind('@') + 1);
  const std::size_t path = std::min(url.find_first_not_of('/', host_end + 1), url.size());
  return absl::AsciiStrToLower(host.substr(0, host.find(':'))) + "/" + url.substr(path);
}

bool IsInRepository(std::filesystem::path folder) {
  std::error_code ignored;
  for (; folder.has_relative_path(); folder = folder.parent_path()) {
    if (std::filesystem::exists(folder / ".git", ignored)) return true;
  }
  return false;
}

}  // namespace

FolderSource SourceOfFolder(const std::string& path, bool warn) {
  std::error_code ignored;
  const std::filesystem::path folder = std::filesystem::weakly_canonical(path, ignored);
  const std::optional<std::string> prefix = AskGit(path, {"rev-parse", "--show-prefix"});
  if (warn && !prefix.has_value() && IsInRepository(folder)) {
    Warn(
        fmt::format("git is missing or cannot read the repository of {}, so a job for an older "
                    "commit can undo a newer one; repair that, or pass --commit-time",
                    path));
  }
  if (!prefix.has_value()) return {.folder = folder.filename().string()};
  return {.repository = RepositoryName(AskGit(path, {"config", "remote.origin.url"}).value_or("")),
          .folder = prefix->empty() ? "." : prefix->substr(0, prefix->size() - 1),
          .commit = HeadCommit(path)};
}

bool IsSameFolder(const FolderSource& a, const FolderSource& b) {
  return a.folder == b.folder &&
         (a.repository == b.repository || a.repository.empty() || b.repository.empty());
}

CommitOrder OrderOfCommit(const std::string& path, const FolderCommit& own,
                          const FolderCommit& other) {
  // `other` comes from the store, and must not become an option of git.
  const bool comparable =
      !own.id.empty() && !other.id.empty() && std::ranges::all_of(other.id, absl::ascii_isxdigit);
  if (comparable) {
    const auto is_ancestor = [&](const FolderCommit& first, const FolderCommit& second) {
      return first.id == second.parent ||
             AskGit(path, {"merge-base", "--is-ancestor", first.id, second.id}).has_value();
    };
    if (own.id == other.id || is_ancestor(other, own)) return CommitOrder::kNotOlder;
    if (is_ancestor(own, other)) return CommitOrder::kAncestor;
  }
  if (comparable && own.time == other.time) return CommitOrder::kSameTime;
  return own.time != 0 && own.time < other.time ? CommitOrder::kEarlierTime
                                                : CommitOrder::kNotOlder;
}

std::string TextOf(const FolderCommit& commit) {
  const std::time_t seconds = std::clamp<std::int64_t>(commit.time, 0, kCommitTimeMax);
  const std::string time = fmt::format("{:%FT%TZ}", fmt::gmtime(seconds));
  if (commit.id.empty()) return "commit of " + time;
  return fmt::format("commit {} ({})", commit.id.substr(0, 8), time);
}

}  // namespace conclave::ctl
