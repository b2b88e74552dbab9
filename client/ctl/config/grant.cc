// `config grant`: gives roles the least permissions to read or to change one configuration, or all
// under a prefix. It only adds permissions.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "client/ctl/config/commands.h"
#include "client/ctl/config/names.h"
#include "client/ctl/config/texts.h"
#include "client/documents/keys.h"

namespace conclave::ctl {
namespace {

struct ConfigPermission {
  Keys keys = "";
  bool write = false;  // in addition to reading
};

// Returns the permissions of a role. The first is that for the document.
std::vector<ConfigPermission> PermissionsFor(const std::string& key_namespace,
                                             const std::string& name, bool prefix, bool reader,
                                             bool writer) {
  std::vector<ConfigPermission> permissions;
  for (const auto key_of : {config::DocumentKey, config::SchemaKey, config::FormatKey,
                            config::StageKey, config::LogKey, config::AppliedKey}) {
    const std::string key = key_namespace + key_of(name);
    permissions.push_back({prefix ? Keys::Prefix(key) : Keys(key), writer});
  }
  std::string reports = key_namespace + config::ReportsPrefix(name);
  std::string conductors = key_namespace + config::ConductorsName(name);
  if (prefix) {
    reports.pop_back();  // the '@' that ends a whole name
  } else {
    conductors += '/';
    permissions.push_back({Keys::Prefix(key_namespace + config::LayersPrefix(name)), writer});
    permissions.push_back({Keys::Prefix(key_namespace + config::LogPrefix(name)), writer});
  }
  permissions.push_back({Keys::Prefix(reports), reader});
  permissions.push_back({Keys::Prefix(conductors), writer});
  return permissions;
}

// Creates the role if it does not exist, and returns its permissions.
wire::AuthRoleGetResponse EnsureRole(Tool& tool, const std::string& role) {
  wire::AuthRoleAddRequest add;
  add.set_name(role);
  const auto added = Tool::CallOn<wire::AuthRoleAddResponse>(tool.client(), "Auth/RoleAdd", add);
  if (added.ok()) {
    if (!WantsJson(tool))
      PrintNotice(fmt::format("Created the role {}, which no user has yet.", role));
    return {};
  }
  if (added.status().message().find("role name already exists") == absl::string_view::npos) {
    tool.Fail(added.status());
  }
  wire::AuthRoleGetRequest get;
  get.set_role(role);
  return tool.Call<wire::AuthRoleGetResponse>("Auth/RoleGet", get);
}

void GrantToRole(Tool& tool, const std::string& role,
                 const std::vector<ConfigPermission>& permissions) {
  const wire::AuthRoleGetResponse present = EnsureRole(tool, role);
  const ConfigPermission& document = permissions.front();
  const auto writes_document = [&](const wire::Permission& had) {
    const std::string& key = document.keys.first();
    const bool open = had.range_end() == std::string(1, '\0');
    return had.permtype() != wire::Permission::READ &&
           (had.key() == key || (had.key() < key && (open || key < had.range_end())));
  };
  if (!document.write && (role == "root" || std::ranges::any_of(present.perm(), writes_document))) {
    Warn(fmt::format("the role {} can already write {}, and keeps that permission", role,
                     document.keys.first()));
  }
  for (const ConfigPermission& permission : permissions) {
    auto type = permission.write ? wire::Permission::READWRITE : wire::Permission::READ;
    bool granted = false;
    // A grant replaces the type that the role has for the same keys.
    for (const wire::Permission& had : present.perm()) {
      if (had.key() != permission.keys.first() || had.range_end() != permission.keys.end())
        continue;
      if (had.permtype() != wire::Permission::READ) type = wire::Permission::READWRITE;
      granted = had.permtype() == type;
    }
    if (granted) continue;
    wire::AuthRoleGrantPermissionRequest request;
    request.set_name(role);
    request.mutable_perm()->set_permtype(type);
    request.mutable_perm()->set_key(permission.keys.first());
    request.mutable_perm()->set_range_end(permission.keys.end());
    tool.Call<wire::AuthRoleGrantPermissionResponse>("Auth/RoleGrantPermission", request);
  }
}

class ConfigGrant : public Command {
 public:
  void AddFlags(Flags& flags) override {
    flags.Text("--reader", reader_, "the role that reads the configuration and reports its state");
    flags.Text("--writer", writer_, "the role that changes the configuration");
    flags.Switch("--prefix", prefix_, "for all configurations whose names start with <name>");
    flags.Switch("--dry-run", dry_run_, "print the permissions without granting them");
  }

  int Run(Tool& tool, const Words& all) override {
    const std::vector<std::string> words = all.All();
    if (words.size() != 1 || (reader_.empty() && writer_.empty())) {
      throw Failure(kBadArguments, "config grant takes a name, and --reader ROLE or --writer ROLE");
    }
    if (const absl::Status status = config::CheckName(words[0]); !status.ok()) FailConfig(status);
    const bool wants_json = WantsJson(tool);
    nlohmann::json list = nlohmann::json::array();
    std::vector<std::vector<std::string>> rows{{"ROLE", "PERMISSION", "MATCH", "KEY"}};
    for (const std::string& role : {reader_, writer_ == reader_ ? "" : writer_}) {
      if (role.empty()) continue;
      const std::vector<ConfigPermission> permissions = PermissionsFor(
          tool.options().key_namespace, words[0], prefix_, role == reader_, role == writer_);
      if (!dry_run_) GrantToRole(tool, role, permissions);
      for (const auto& [keys, write] : permissions) {
        const std::string type = write ? "readwrite" : "read";
        const bool range = !keys.end().empty();
        list.push_back(
            {{"role", role}, {"permission", type}, {"key", keys.first()}, {"prefix", range}});
        rows.push_back({role, type, range ? "prefix" : "exact", keys.first()});
      }
    }
    if (wants_json) {
      PrintJson(list);
    } else {
      PrintLines(TableOf(rows));
    }
    if (dry_run_) PrintNotice("Dry run: no permission was granted.");
    WarnOfName(tool.client(), words[0]);
    return kDone;
  }

 private:
  // A grant may come before its document, so a missing one is no error.
  void WarnOfName(const Client& client, const std::string& name) const {
    if (name.ends_with('/') != prefix_) {
      return Warn(fmt::format(
          fmt::runtime(prefix_ ? "--prefix covers every name that starts with {0}, not only {0}/"
                               : "without --prefix, the grant does not cover the names under {0}"),
          name));
    }
    if (prefix_) return;
    const auto document = client.List(config::DocumentKey(name), {.count_only = true}).Wait();
    if (!document.ok() || document->count > 0) return;
    Warn(fmt::format("there is no document {} yet{}", name, NameSuggestion(client, name)));
  }

  std::string reader_;
  std::string writer_;
  bool prefix_ = false;
  bool dry_run_ = false;
};

}  // namespace

std::unique_ptr<Command> MakeConfigGrant() { return std::make_unique<ConfigGrant>(); }

}  // namespace conclave::ctl
