// Finds the files of a folder that `config apply` considers: no hidden files, editor backups or
// project documentation. It follows symbolic links. Throws Failure.
#pragma once

#include <map>
#include <string>
#include <string_view>

namespace conclave::ctl {

struct FolderFiles {
  // Both are indexed by the path within the folder.
  std::map<std::string, std::string> paths = {};    // from which each file can be read
  std::map<std::string, std::string> skipped = {};  // the reason
};

// Lists the folder and its subfolders. Fails if any part cannot be read, because a missing file
// would be pruned.
FolderFiles ListFolder(const std::string& folder);

// Returns why a file or folder with this name is skipped, or an empty string.
std::string_view ReasonToSkip(std::string_view name);

}  // namespace conclave::ctl
