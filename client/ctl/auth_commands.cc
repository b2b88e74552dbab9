#include <fmt/format.h>
#include <termios.h>
#include <unistd.h>

#include <cstdio>
#include <iostream>

#include "absl/strings/ascii.h"
#include "client/ctl/command.h"
#include "client/ctl/commands.h"
#include "client/ctl/key_range.h"
#include "client/ctl/terminal_text.h"

namespace conclave::ctl {
namespace {

constexpr char kRoot[] = "root";  // the role that may do everything, and the user who must have it

// Those that follow the words of a command, as many as it needs.
std::vector<std::string> TakeWords(const Words& words, std::size_t count,
                                   std::string_view complaint) {
  std::vector<std::string> all = words.All();
  if (all.size() != count) throw Failure(kBadArguments, std::string(complaint));
  return all;
}

// The answers to these hold no more than a header.
template <typename Request>
void ChangeAuth(Tool& tool, std::string_view method, const Request& request,
                std::string_view text) {
  Printer& printer = tool.printer();
  printer.AuthChanged(text, tool.Call<wire::AuthEnableResponse>(method, request));
}

// ---- auth. ----

class AuthStatus : public Command {
 public:
  int Run(Tool& tool, const Words& words) override {
    TakeWords(words, 0, "auth status command does not accept any arguments");
    Printer& printer = tool.printer();
    printer.AuthStatus(
        tool.Call<wire::AuthStatusResponse>("Auth/AuthStatus", wire::AuthStatusRequest()));
    return kDone;
  }
};

class AuthEnable : public Command {
 public:
  int Run(Tool& tool, const Words& words) override {
    TakeWords(words, 0, "auth enable command does not accept any arguments");
    auto enabled = Enable(tool);
    if (enabled.status().message().find("root user does not have root role") !=
        std::string_view::npos) {
      GiveRootItsRole(tool);
      enabled = Enable(tool);
    }
    if (!enabled.ok()) tool.Fail(enabled.status());
    Print("Authentication Enabled\n");
    return kDone;
  }

 private:
  static absl::StatusOr<wire::AuthEnableResponse> Enable(Tool& tool) {
    return Tool::CallOn<wire::AuthEnableResponse>(tool.client(), "Auth/AuthEnable",
                                                  wire::AuthEnableRequest());
  }

  static void GiveRootItsRole(Tool& tool) {
    wire::AuthRoleAddRequest role;
    role.set_name(kRoot);
    const auto added = Tool::CallOn<wire::AuthRoleAddResponse>(tool.client(), "Auth/RoleAdd", role);
    const bool exists =
        added.status().message().find("role name already exists") != std::string_view::npos;
    if (!added.ok() && !exists) tool.Fail(added.status());
    wire::AuthUserGrantRoleRequest grant;
    grant.set_user(kRoot);
    grant.set_role(kRoot);
    tool.Call<wire::AuthUserGrantRoleResponse>("Auth/UserGrantRole", grant);
  }
};

class AuthDisable : public Command {
 public:
  int Run(Tool& tool, const Words& words) override {
    TakeWords(words, 0, "auth disable command does not accept any arguments");
    tool.Call<wire::AuthDisableResponse>("Auth/AuthDisable", wire::AuthDisableRequest());
    Print("Authentication Disabled\n");
    return kDone;
  }
};

// ---- user. ----

// Reads a line that the terminal does not show.
std::string Ask(const std::string& question) {
  Print(PrintableName(question));
  termios before{};
  const bool terminal = tcgetattr(STDIN_FILENO, &before) == 0;
  termios silent = before;
  silent.c_lflag &= ~static_cast<tcflag_t>(ECHO);
  if (terminal) tcsetattr(STDIN_FILENO, TCSAFLUSH, &silent);
  std::string line;
  std::getline(std::cin, line);
  if (terminal) tcsetattr(STDIN_FILENO, TCSAFLUSH, &before);
  Print("\n");
  return line;
}

std::string NewPassword(const std::string& user, bool interactive) {
  if (!interactive) {
    std::string password;
    if (!(std::cin >> password)) {
      throw Failure(kError, "failed to read password from standard input: EOF");
    }
    return password;
  }
  std::string password = Ask(fmt::format("Password of {}: ", user));
  if (password.empty()) throw Failure(kBadArguments, "empty password");
  if (password != Ask(fmt::format("Type password of {} again for confirmation: ", user))) {
    throw Failure(kBadArguments, "given passwords are different");
  }
  return password;
}

class AuthResetRoot : public Command {
 public:
  void AddFlags(Flags& flags) override {
    flags.Text("--data-dir", data_dir_, "the data directory of a running member");
    flags.Switch("--interactive", interactive_, "=false: read the password from stdin at once");
    flags.Duration("--wait", wait_, "how long to wait for the member");
  }

  int Run(Tool&, const Words& words) override {
    TakeWords(words, 0, "auth reset-root command does not accept any arguments");
    if (data_dir_.empty()) throw Failure(kBadArguments, "auth reset-root needs --data-dir");
    ResetRootPassword(
        data_dir_, [this] { return NewPassword(kRoot, interactive_); }, wait_);
    Print("Password updated\n");
    return kDone;
  }

 private:
  std::string data_dir_;
  bool interactive_ = true;
  std::chrono::nanoseconds wait_ = std::chrono::seconds(30);
};

class UserAdd : public Command {
 public:
  void AddFlags(Flags& flags) override {
    flags.Switch("--interactive", interactive_, "=false: read the password from stdin at once");
    flags.Text("--new-user-password", password_, "the password");
    flags.Switch("--no-password", no_password_, "the user authenticates with a certificate only");
  }

  int Run(Tool& tool, const Words& words) override {
    const std::string word =
        TakeWords(words, 1, "user add command requires user name as its argument")[0];
    wire::AuthUserAddRequest request;
    request.mutable_options()->set_no_password(no_password_);
    request.set_name(word);
    const std::size_t colon = word.find(':');
    if (no_password_) {
    } else if (!password_.empty()) {
      request.set_password(password_);
    } else if (colon != std::string::npos) {
      if (colon == 0) throw Failure(kBadArguments, "empty user name is not allowed");
      request.set_name(word.substr(0, colon));
      request.set_password(word.substr(colon + 1));
    } else {
      request.set_password(NewPassword(word, interactive_));
    }
    ChangeAuth(tool, "Auth/UserAdd", request, fmt::format("User {} created", request.name()));
    return kDone;
  }

 private:
  bool interactive_ = true;
  std::string password_;
  bool no_password_ = false;
};

class UserDelete : public Command {
 public:
  int Run(Tool& tool, const Words& words) override {
    wire::AuthUserDeleteRequest request;
    request.set_name(
        TakeWords(words, 1, "user delete command requires user name as its argument")[0]);
    ChangeAuth(tool, "Auth/UserDelete", request, fmt::format("User {} deleted", request.name()));
    return kDone;
  }
};

void PrintRole(Tool& tool, const std::string& role) {
  Printer& printer = tool.printer();
  wire::AuthRoleGetRequest request;
  request.set_role(role);
  printer.Role(role, tool.Call<wire::AuthRoleGetResponse>("Auth/RoleGet", request));
}

class UserGet : public Command {
 public:
  void AddFlags(Flags& flags) override {
    flags.Switch("--detail", detail_, "also print the permissions of each role");
  }

  int Run(Tool& tool, const Words& words) override {
    wire::AuthUserGetRequest request;
    request.set_name(TakeWords(words, 1, "user get command requires user name as its argument")[0]);
    Printer& printer = tool.printer();
    const auto user = tool.Call<wire::AuthUserGetResponse>("Auth/UserGet", request);
    if (!detail_) {
      printer.User(request.name(), user);
      return kDone;
    }
    Print(fmt::format("User: {}\n", PrintableName(request.name())));
    for (const std::string& role : user.roles()) {
      Print("\n");
      PrintRole(tool, role);
    }
    return kDone;
  }

 private:
  bool detail_ = false;
};

class UserList : public Command {
 public:
  int Run(Tool& tool, const Words& words) override {
    TakeWords(words, 0, "user list command requires no arguments");
    Printer& printer = tool.printer();
    printer.Users(
        tool.Call<wire::AuthUserListResponse>("Auth/UserList", wire::AuthUserListRequest()));
    return kDone;
  }
};

class UserPasswd : public Command {
 public:
  void AddFlags(Flags& flags) override {
    flags.Switch("--interactive", interactive_, "=false: read the password from stdin at once");
  }
  int Run(Tool& tool, const Words& words) override {
    wire::AuthUserChangePasswordRequest request;
    request.set_name(
        TakeWords(words, 1, "user passwd command requires user name as its argument")[0]);
    request.set_password(NewPassword(request.name(), interactive_));
    ChangeAuth(tool, "Auth/UserChangePassword", request, "Password updated");
    return kDone;
  }

 private:
  bool interactive_ = true;
};

class UserGrantRole : public Command {
 public:
  int Run(Tool& tool, const Words& words) override {
    const auto names =
        TakeWords(words, 2, "user grant command requires user name and role name as its argument");
    wire::AuthUserGrantRoleRequest request;
    request.set_user(names[0]);
    request.set_role(names[1]);
    ChangeAuth(tool, "Auth/UserGrantRole", request,
               fmt::format("Role {} is granted to user {}", names[1], names[0]));
    return kDone;
  }
};

class UserRevokeRole : public Command {
 public:
  int Run(Tool& tool, const Words& words) override {
    const auto names =
        TakeWords(words, 2, "user revoke-role requires user name and role name as its argument");
    wire::AuthUserRevokeRoleRequest request;
    request.set_name(names[0]);
    request.set_role(names[1]);
    ChangeAuth(tool, "Auth/UserRevokeRole", request,
               fmt::format("Role {} is revoked from user {}", names[1], names[0]));
    return kDone;
  }
};

// ---- role. ----

class RoleAdd : public Command {
 public:
  int Run(Tool& tool, const Words& words) override {
    wire::AuthRoleAddRequest request;
    request.set_name(TakeWords(words, 1, "role add command requires role name as its argument")[0]);
    ChangeAuth(tool, "Auth/RoleAdd", request, fmt::format("Role {} created", request.name()));
    return kDone;
  }
};

class RoleDelete : public Command {
 public:
  int Run(Tool& tool, const Words& words) override {
    wire::AuthRoleDeleteRequest request;
    request.set_role(
        TakeWords(words, 1, "role delete command requires role name as its argument")[0]);
    ChangeAuth(tool, "Auth/RoleDelete", request, fmt::format("Role {} deleted", request.role()));
    return kDone;
  }
};

class RoleGet : public Command {
 public:
  int Run(Tool& tool, const Words& words) override {
    PrintRole(tool, TakeWords(words, 1, "role get command requires role name as its argument")[0]);
    return kDone;
  }
};

class RoleList : public Command {
 public:
  int Run(Tool& tool, const Words& words) override {
    TakeWords(words, 0, "role list command requires no arguments");
    Printer& printer = tool.printer();
    printer.Roles(
        tool.Call<wire::AuthRoleListResponse>("Auth/RoleList", wire::AuthRoleListRequest()));
    return kDone;
  }
};

// Which keys a permission is about.
class PermittedKeys {
 public:
  void AddFlags(Flags& flags) {
    flags.Switch("--prefix", prefix_, "all keys that begin with <key>");
    flags.Switch("--from-key", from_key_, "all keys from <key> on, in byte order");
  }

  // `words` are the key, and perhaps the end.
  std::pair<std::string, std::string> RangeOf(const std::vector<std::string>& words) const {
    if (words.size() > 1 && !words[0].empty() && (prefix_ || from_key_)) {
      throw Failure(kBadArguments, fmt::format("unexpected endkey argument with {} flag",
                                               prefix_ ? "--prefix" : "--from-key"));
    }
    if (prefix_ && from_key_) {
      throw Failure(kBadArguments, "--from-key and --prefix flags are mutually exclusive");
    }
    if (words[0].empty()) return {kNoLimit, prefix_ || from_key_ ? kNoLimit : ""};
    if (prefix_) return {words[0], EndOfPrefix(words[0])};
    if (from_key_) return {words[0], kNoLimit};
    return {words[0], words.size() > 1 ? words[1] : ""};
  }

 private:
  bool prefix_ = false;
  bool from_key_ = false;
};

class RoleGrantPermission : public Command {
 public:
  void AddFlags(Flags& flags) override { keys_.AddFlags(flags); }

  int Run(Tool& tool, const Words& all) override {
    const std::vector<std::string> words = all.All();
    if (words.size() < 3) {
      throw Failure(kBadArguments,
                    "role grant command requires role name, permission type, and key [endkey] as "
                    "its argument");
    }
    wire::AuthRoleGrantPermissionRequest request;
    request.set_name(words[0]);
    request.mutable_perm()->set_permtype(TypeOf(words[1]));
    const auto [key, end] = keys_.RangeOf({words.begin() + 2, words.end()});
    request.mutable_perm()->set_key(key);
    request.mutable_perm()->set_range_end(end);
    ChangeAuth(tool, "Auth/RoleGrantPermission", request, fmt::format("Role {} updated", words[0]));
    return kDone;
  }

 private:
  static wire::Permission::Type TypeOf(const std::string& word) {
    const std::string name = absl::AsciiStrToUpper(word);
    if (name == "READ") return wire::Permission::READ;
    if (name == "WRITE") return wire::Permission::WRITE;
    if (name == "READWRITE") return wire::Permission::READWRITE;
    throw Failure(kBadArguments, "invalid permission type: " + word,
                  "It is read, write or readwrite.");
  }

  PermittedKeys keys_;
};

class RoleRevokePermission : public Command {
 public:
  void AddFlags(Flags& flags) override { keys_.AddFlags(flags); }

  int Run(Tool& tool, const Words& all) override {
    const std::vector<std::string> words = all.All();
    if (words.size() < 2) {
      throw Failure(kBadArguments,
                    "role revoke-permission command requires role name and key [endkey] as its "
                    "argument");
    }
    const auto [key, end] = keys_.RangeOf({words.begin() + 1, words.end()});
    wire::AuthRoleRevokePermissionRequest request;
    request.set_role(words[0]);
    request.set_key(key);
    request.set_range_end(end);
    const std::string what = end.empty()       ? "key " + words[1]
                             : end == kNoLimit ? fmt::format("range [{}, <open ended>", words[1])
                                               : fmt::format("range [{}, {})", words[1], end);
    ChangeAuth(tool, "Auth/RoleRevokePermission", request,
               fmt::format("Permission of {} is revoked from role {}", what, words[0]));
    return kDone;
  }

 private:
  PermittedKeys keys_;
};

}  // namespace

std::vector<CommandEntry> AuthCommands() {
  return {{"auth status", "", "Shows whether authentication is enabled", Make<AuthStatus>},
          {"auth enable", "", "Enables authentication", Make<AuthEnable>},
          {"auth disable", "", "Disables authentication", Make<AuthDisable>},
          {"auth reset-root", "", "Sets a lost root password, on a member's machine",
           Make<AuthResetRoot>},
          {"user add", "<name>[:<password>]", "Adds a user", Make<UserAdd>},
          {"user delete", "<name>", "Deletes a user", Make<UserDelete>},
          {"user get", "<name>", "Prints the roles of a user", Make<UserGet>},
          {"user list", "", "Lists all users", Make<UserList>},
          {"user passwd", "<name>", "Changes the password of a user", Make<UserPasswd>},
          {"user grant-role", "<name> <role>", "Grants a role to a user", Make<UserGrantRole>},
          {"user revoke-role", "<name> <role>", "Revokes a role from a user", Make<UserRevokeRole>},
          {"role add", "<role>", "Adds a role", Make<RoleAdd>},
          {"role delete", "<role>", "Deletes a role", Make<RoleDelete>},
          {"role get", "<role>", "Prints the permissions of a role", Make<RoleGet>},
          {"role list", "", "Lists all roles", Make<RoleList>},
          {"role grant-permission", "<role> read|write|readwrite <key> [endkey]",
           "Grants a role access to keys", Make<RoleGrantPermission>},
          {"role revoke-permission", "<role> <key> [endkey]", "Revokes a role's access to keys",
           Make<RoleRevokePermission>}};
}

}  // namespace conclave::ctl
