// Why the settings of a user are refused: everything at once, in one line, so that a unit file that
// was written for etcd is corrected in one go. Collected by command_line.cc and config_file.cc. A
// plain value.
#pragma once

#include <string>
#include <vector>

#include "absl/status/status.h"

namespace conclave::server {

class Problems {
 public:
  // `origin` is the setting as the user knows it: "--name", or "--name (from ETCD_NAME)". It is
  // empty if the message names the setting itself. Nothing is added if `status` is OK.
  void Add(const std::string& origin, const absl::Status& status);
  // The same, where several settings with this problem share `of_all`: "--a, --b and --c: of_all".
  void AddAlike(const std::string& origin, const absl::Status& status, const std::string& of_all);

  // InvalidArgument with one line that names every setting; OK if there was no problem.
  absl::Status ToStatus() const;

 private:
  struct Problem {
    std::vector<std::string> origins;  // at least one
    std::string text;                  // of one origin
    std::string of_all;                // of several; empty: there can only be one
  };

  std::vector<Problem> problems_;
};

}  // namespace conclave::server
