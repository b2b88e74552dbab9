#include "client/ctl/commands.h"

#include <crypt.h>
#include <fmt/format.h>
#include <grp.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <memory>
#include <nlohmann/json.hpp>
#include <random>
#include <thread>

#include "base/posix_file_system.h"
#include "base/text.h"
#include "client/credentials/files.h"
#include "client/ctl/failure.h"

namespace conclave::ctl {
namespace {

[[noreturn]] void FailToReset(int status, std::string_view cause, const std::string& advice = "") {
  throw Failure(status, fmt::format("cannot reset the password of root: {}", cause), advice);
}

// Enters DATA_DIR/member as its owner. The member accepts only its own user's files, and root must
// not follow links in a folder that another user controls.
void EnterMemberFolder(const std::string& data_dir) {
  const std::string folder = data_dir + "/member";
  const std::string advice = "Pass a running member's --data-dir, as root or as the member's user.";
  struct stat facts {};
  if (chdir(folder.c_str()) != 0 || stat(".", &facts) != 0) {
    FailToReset(kIo, fmt::format("{}: {}", folder, std::strerror(errno)), advice);
  }
  if (facts.st_uid == geteuid()) return;
  if (setgroups(0, nullptr) != 0 || setgid(facts.st_gid) != 0 || setuid(facts.st_uid) != 0) {
    FailToReset(kIo, fmt::format("{} belongs to another user", folder), advice);
  }
}

std::string ClusterIdIn(FileSystem& files, const std::string& data_dir) {
  const auto identity =
      nlohmann::json::parse(ReadFile(files, "identity.json").value_or(""), nullptr, false);
  const auto id = identity.find("cluster_id");
  if (id == identity.end() || !id->is_string()) {
    FailToReset(kIo, fmt::format("{} is not the data directory of a Conclave member", data_dir));
  }
  return id->get<std::string>();
}

std::string BcryptHashOf(const std::string& password) {
  constexpr size_t kPasswordBytesMax = 72;
  constexpr int kCost = 10;  // the default of --bcrypt-cost
  if (password.size() > kPasswordBytesMax || password.find('\0') != std::string::npos) {
    FailToReset(kBadArguments, "expected a password of at most 72 bytes, without a NUL byte");
  }
  char setting[CRYPT_GENSALT_OUTPUT_SIZE];
  const auto work = std::make_unique<crypt_data>();
  const char* hash = crypt_gensalt_rn("$2b$", kCost, nullptr, 0, setting, sizeof(setting));
  if (hash != nullptr) hash = crypt_rn(password.c_str(), setting, work.get(), sizeof(*work));
  if (hash == nullptr) FailToReset(kError, fmt::format("bcrypt: {}", std::strerror(errno)));
  return hash;
}

}  // namespace

void ResetRootPassword(const std::string& data_dir,
                       const std::function<std::string()>& ask_password,
                       std::chrono::nanoseconds wait) {
  EnterMemberFolder(data_dir);
  PosixFileSystem files;
  const std::string cluster = ClusterIdIn(files, data_dir);
  const std::string hash = BcryptHashOf(ask_password());
  const std::string id = HexId(std::random_device()());
  const std::string request = std::string(".") + credentials::kResetRequest;
  const std::string result = std::string(".") + credentials::kResetResult;
  const absl::Status written = ReplaceFile(
      files, request, fmt::format("{} {} {} {}\n", credentials::kResetVersion, cluster, id, hash));
  if (!written.ok()) FailToReset(kIo, MessageOf(written));
  const auto began = std::chrono::steady_clock::now();
  while (std::chrono::steady_clock::now() - began < wait) {
    std::this_thread::sleep_for(std::chrono::milliseconds(50));
    const std::string answer = ReadFile(files, result).value_or("");
    if (!answer.starts_with(id + " ")) continue;
    files.Remove(result).IgnoreError();
    const std::string outcome = answer.substr(id.size() + 1);
    if (outcome == credentials::kResetDone) return;
    FailToReset(kError, outcome);
  }
  if (files.Remove(request).ok()) {
    FailToReset(kError, "no running member took the request, so the password is unchanged",
                "Start the member that uses " + data_dir + ", and repeat the command.");
  }
  FailToReset(kError, "the member took the request but reported no result; see its log");
}

}  // namespace conclave::ctl
