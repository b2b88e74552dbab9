#include "client/ctl/config/folder_plan.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <vector>

#include "absl/strings/ascii.h"
#include "client/ctl/failure.h"

namespace conclave::ctl {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t kFolderEntriesMax = 20'000;

void CheckPath(const fs::path& path, const std::error_code& error) {
  if (error) throw Failure(kIo, fmt::format("{}: {}", path.string(), error.message()));
}

class FolderWalk {
 public:
  // `prefix` is the folder's path within the root, with a final slash.
  void Visit(const fs::path& folder, const std::string& prefix) {
    std::error_code error;
    fs::path real = fs::canonical(folder, error);
    CheckPath(folder, error);
    const auto within = [&](const fs::path& open) {
      return std::mismatch(real.begin(), real.end(), open.begin(), open.end()).first == real.end();
    };
    if (std::ranges::any_of(open_, within)) {
      files_.skipped[prefix] = "a link to a folder that contains it";
      return;
    }
    open_.push_back(real);
    // Kubernetes updates a volume by replacing this link. All files must come from one update.
    const fs::path data = fs::canonical(folder / "..data", error);
    const fs::path& source = error ? folder : data;
    for (fs::directory_iterator entry(source, error); !error && entry != fs::directory_iterator();
         entry.increment(error)) {
      Add(entry->path(), prefix + entry->path().filename().string());
    }
    CheckPath(source, error);
    open_.pop_back();
  }

  const FolderFiles& files() const { return files_; }

 private:
  void Add(const fs::path& path, const std::string& relative) {
    if (++entries_ > kFolderEntriesMax) {
      throw Failure(kInvalidInput,
                    fmt::format("the folder has more than {} entries; apply its subfolders one at "
                                "a time with --prefix",
                                kFolderEntriesMax));
    }
    if (const std::string_view reason = ReasonToSkip(path.filename().string()); !reason.empty()) {
      files_.skipped[relative] = reason;
      return;
    }
    std::error_code error;
    const fs::file_status status = fs::status(path, error);
    CheckPath(path, error);
    if (fs::is_directory(status)) {
      Visit(path, relative + "/");
    } else if (fs::is_regular_file(status)) {
      files_.paths[relative] = path.string();
    } else {
      files_.skipped[relative] = "not a regular file";
    }
  }

  FolderFiles files_;
  std::vector<fs::path> open_;  // the folders that are being visited, without links
  std::size_t entries_ = 0;
};

}  // namespace

FolderFiles ListFolder(const std::string& folder) {
  FolderWalk walk;
  walk.Visit(folder, "");
  return walk.files();
}

std::string_view ReasonToSkip(std::string_view name) {
  if (name.starts_with('.')) return "hidden";
  const std::string lower = absl::AsciiStrToLower(std::string(name));
  const auto ends = [&](std::string_view end) { return lower.ends_with(end); };
  if (std::ranges::any_of(std::initializer_list<std::string_view>{"~", "#", ".swp", ".bak", ".orig",
                                                                  ".rej", ".tmp"},
                          ends)) {
    return "a temporary or backup file";
  }
  // license.json may well be a configuration.
  for (const std::string_view start : {"readme", "license", "licence", "copying", "changelog"}) {
    if (lower.starts_with(start) && ends(".txt")) return "documentation";
  }
  return ends(".md") ? "documentation" : "";
}

}  // namespace conclave::ctl
