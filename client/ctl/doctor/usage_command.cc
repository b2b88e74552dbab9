// `conclavectl usage`: prints the number and size of the keys under each prefix.
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "absl/strings/escaping.h"
#include "client/ctl/commands.h"
#include "client/ctl/go_text.h"
#include "client/ctl/member_calls.h"
#include "client/ctl/terminal_text.h"
#include "client/proto/usage.pb.h"

namespace conclave::ctl {
namespace {

// Appends `parent`'s entries, the largest first, each followed by its own.
void AppendInTreeOrder(const wire::UsageResponse& usage, const wire::UsageEntry& parent,
                       std::vector<const wire::UsageEntry*>& ordered) {
  for (const wire::UsageEntry& entry : usage.entries()) {
    if (entry.depth() != parent.depth() + 1 || !entry.name().starts_with(parent.name())) continue;
    // Truncated names can match several parents.
    if (entry.truncated() && std::ranges::count(ordered, &entry) != 0) continue;
    ordered.push_back(&entry);
    if (!entry.is_key()) AppendInTreeOrder(usage, entry, ordered);
  }
}

std::string UsageTable(const wire::UsageResponse& usage, bool hex) {
  const auto row = [&usage](std::int64_t keys, std::int64_t bytes, const std::string& name) {
    const double share =
        static_cast<double>(bytes) / static_cast<double>(std::max<std::int64_t>(usage.bytes(), 1));
    return fmt::format("{:>10} {:>8} {:>5.0f}%  {}\n", keys,
                       SizeText(static_cast<std::uint64_t>(bytes)), 100 * share, name);
  };
  std::string text =
      Coloured(STDOUT_FILENO, Colour::kBold,
               fmt::format("{:>10} {:>8} {:>6}  PREFIX OR KEY", "KEYS", "SIZE", "SHARE")) +
      "\n";
  std::vector<const wire::UsageEntry*> ordered;
  AppendInTreeOrder(usage, wire::UsageEntry(), ordered);
  for (const wire::UsageEntry* entry : ordered) {
    const std::string indent(2 * static_cast<std::size_t>(entry->depth() - 1), ' ');
    const std::string name = hex ? absl::BytesToHexString(entry->name()) : Visible(entry->name());
    text += row(entry->keys(), entry->bytes(), indent + name + (entry->truncated() ? "..." : ""));
  }
  text += row(usage.keys(), usage.bytes(), "(total)");
  if (usage.omitted() > 0) {
    text +=
        fmt::format("Smaller entries not shown: {}. Raise --limit, or choose a longer --prefix.\n",
                    usage.omitted());
  }
  return text;
}

// Returns a cell such as "800 of 1000 (80%)". A limit of 0 stands for none.
std::string UseText(std::int64_t use, std::int64_t limit, bool is_size) {
  const auto amount = [is_size](std::int64_t number) {
    return is_size ? SizeText(static_cast<std::uint64_t>(number)) : std::to_string(number);
  };
  if (limit == 0) return amount(use);
  return fmt::format("{} of {} ({}%)", amount(use), amount(limit), 100 * use / limit);
}

std::string QuotaTable(const wire::UsageResponse& usage) {
  if (usage.quotas().empty()) return "";
  const std::string heading = fmt::format("{:>28} {:>26}  QUOTA", "KEYS", "SIZE");
  std::string text = "\n" + Coloured(STDOUT_FILENO, Colour::kBold, heading) + "\n";
  for (const wire::QuotaUsage& quota : usage.quotas()) {
    text += fmt::format("{:>28} {:>26}  {}{}\n", UseText(quota.keys(), quota.keys_limit(), false),
                        UseText(quota.bytes(), quota.bytes_limit(), true), Visible(quota.name()),
                        quota.is_zookeeper() ? " (ZooKeeper)" : "");
  }
  return text;
}

// Names of entries are in base64, as keys are in all JSON output, because they need not be text.
std::string UsageJson(const wire::UsageResponse& usage) {
  using Json = nlohmann::ordered_json;
  Json all{{"revision", usage.header().revision()},
           {"keys", usage.keys()},
           {"bytes", usage.bytes()},
           {"omitted", usage.omitted()},
           {"entries", Json::array()}};
  for (const wire::UsageEntry& entry : usage.entries()) {
    all["entries"].push_back(Json{{"name", absl::Base64Escape(entry.name())},
                                  {"is_key", entry.is_key()},
                                  {"depth", entry.depth()},
                                  {"keys", entry.keys()},
                                  {"bytes", entry.bytes()},
                                  {"truncated", entry.truncated()}});
  }
  for (const wire::QuotaUsage& quota : usage.quotas()) {
    all["quotas"].push_back(Json{{"name", quota.name()},
                                 {"is_zookeeper", quota.is_zookeeper()},
                                 {"keys", quota.keys()},
                                 {"bytes", quota.bytes()},
                                 {"keys_limit", quota.keys_limit()},
                                 {"bytes_limit", quota.bytes_limit()},
                                 {"rejected", quota.rejected()}});
  }
  return all.dump() + "\n";
}

// Etcd clients cannot delete the keys of the ZooKeeper tree, and their names do not explain them.
void ExplainTreeKeys(const wire::UsageResponse& usage) {
  const auto is_record = [](const wire::UsageEntry& entry) {
    return entry.name().starts_with("zk.node/");
  };
  if (std::ranges::none_of(usage.entries(), is_record)) return;
  PrintNotice(
      "zk/ holds the data of ZooKeeper's nodes, zk.node/ their Stat and ACLs, and zk.session/ the "
      "sessions. Only a ZooKeeper client can delete nodes.");
}

class UsageCommand : public Command {
 public:
  void AddFlags(Flags& flags) override {
    flags.Text("--prefix", prefix_, "count only the keys that start with this text");
    flags.Number("--depth", depth_, "show this many levels below the prefix, up to 16");
    flags.Number("--limit", limit_, "show this many of the largest entries, up to 1000");
    flags.Text("--separator", separator_, "the character that ends a level");
    flags.Text("--consistency", consistency_, "l: linearizable, s: serializable");
  }

  int Run(Tool& tool, const Words& words) override {
    Validate(tool.options().format, words);
    wire::UsageRequest request;
    const std::string& key_namespace = tool.options().key_namespace;
    request.set_prefix(key_namespace + prefix_);
    request.set_depth(depth_);
    request.set_limit(limit_);
    request.set_separator(separator_);
    request.set_serializable(consistency_ == "s");
    constexpr const char* kMethod = "/conclavepb.Usage/Get";
    const std::string message = request.SerializeAsString();
    absl::StatusOr<wire::UsageResponse> usage = Tool::Parse<wire::UsageResponse>(
        kMethod, request.serializable() ? SendLocalCall(tool.client(), kMethod, message)
                                        : tool.client().Call(kMethod, message).Wait());
    if (!usage.ok()) tool.Fail(usage.status());
    for (wire::UsageEntry& entry : *usage->mutable_entries()) {
      entry.mutable_name()->erase(0, key_namespace.size());
    }
    if (tool.options().format == "json") {
      PrintJsonText(UsageJson(*usage));
    } else {
      PrintUnescaped(UsageTable(*usage, tool.options().hex) + QuotaTable(*usage));
      ExplainTreeKeys(*usage);
    }
    return kDone;
  }

 private:
  void Validate(const std::string& format, const Words& words) const {
    if (!words.All().empty()) {
      throw Failure(kBadArguments, "usage accepts no arguments", "Pass a prefix with --prefix.");
    }
    if (format != "json" && format != "simple" && format != "table") {
      throw Failure(kBadFeature, "usage does not support the output format " + Quoted(format),
                    "Use simple, table or json.");
    }
    if (consistency_ != "l" && consistency_ != "s") {
      throw Failure(kBadFeature, "unknown consistency flag " + Quoted(consistency_));
    }
    if (depth_ < 1 || depth_ > 16) throw Failure(kBadArguments, "--depth must be from 1 to 16");
    if (limit_ < 1 || limit_ > 1000) throw Failure(kBadArguments, "--limit must be from 1 to 1000");
    if (separator_.size() != 1) throw Failure(kBadArguments, "--separator must be one byte");
  }

  std::string prefix_;
  std::int64_t depth_ = 1;
  std::int64_t limit_ = 20;
  std::string separator_ = "/";
  std::string consistency_ = "l";
};

}  // namespace

std::unique_ptr<Command> MakeUsageCommand() { return std::make_unique<UsageCommand>(); }

}  // namespace conclave::ctl
