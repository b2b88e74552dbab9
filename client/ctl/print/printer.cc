#include "client/ctl/print/printer.h"

#include <fmt/format.h>
#include <unistd.h>

#include <cstdio>

#include "absl/strings/str_join.h"
#include "client/ctl/failure.h"
#include "client/ctl/go_text.h"
#include "client/ctl/terminal_text.h"

namespace conclave::ctl {
namespace {

std::string Hex(std::uint64_t id) { return fmt::format("{:x}", id); }
std::string YesNo(bool value) { return value ? "true" : "false"; }

}  // namespace

void Printer::Refuse() const {
  throw Failure(kBadFeature, format_ + " not supported as output format",
                "Every command supports --write-out=json.");
}

std::unique_ptr<Printer> MakePrinter(const PrinterOptions& options) {
  if (options.format == "simple") return MakeSimplePrinter(options.hex, options.values_only);
  if (options.format == "fields") return MakeFieldsPrinter(options.hex);
  if (options.format == "json") return MakeJsonPrinter(options.hex);
  if (options.format == "protobuf") return MakeProtobufPrinter();
  if (options.format == "table") return MakeTablePrinter();
  throw Failure(kBadFeature, "unsupported output format",
                "Use fields, json, protobuf, simple or table.");
}

void Print(std::string_view text) {
  if (isatty(STDOUT_FILENO) == 1) return PrintUnescaped(VisibleLines(text));
  PrintUnescaped(text);
}

void PrintJsonText(std::string_view json) {
  if (isatty(STDOUT_FILENO) == 1) return PrintUnescaped(VisibleJson(json));
  PrintUnescaped(json);
}

void PrintUnescaped(std::string_view text) {
  std::fwrite(text.data(), 1, text.size(), stdout);
  if (std::fflush(stdout) != 0) throw Failure(kIo, "cannot write to the standard output");
}

std::string_view NameOf(wire::AlarmType alarm) {
  return alarm == wire::NOSPACE   ? "NOSPACE"
         : alarm == wire::CORRUPT ? "CORRUPT"
         : alarm == wire::NONE    ? "NONE"
                                  : "UNKNOWN";
}

Rows MemberRows(const wire::MemberListResponse& members) {
  Rows rows{{"ID", "Status", "Name", "Peer Addrs", "Client Addrs", "Is Learner"}};
  for (const wire::Member& member : members.members()) {
    rows.push_back({Hex(member.id()), member.name().empty() ? "unstarted" : "started",
                    member.name(), absl::StrJoin(member.peerurls(), ","),
                    absl::StrJoin(member.clienturls(), ","), YesNo(member.islearner())});
  }
  return rows;
}

Rows HealthRows(const std::vector<EndpointHealth>& endpoints) {
  Rows rows{{"endpoint", "health", "took", "error"}};
  for (const EndpointHealth& each : endpoints) {
    rows.push_back({each.endpoint, YesNo(each.healthy), DurationText(each.took), each.error});
  }
  return rows;
}

Rows StatusRows(const std::vector<EndpointStatus>& endpoints) {
  Rows rows{{"endpoint", "ID", "version", "storage version", "db size", "in use",
             "percentage not in use", "quota", "is leader", "is learner", "raft term", "raft index",
             "raft applied index", "errors", "downgrade target version", "downgrade enabled"}};
  for (const auto& [endpoint, status] : endpoints) {
    const std::int64_t unused_percent =
        status.dbsize() > 0 ? 100 - status.dbsizeinuse() * 100 / status.dbsize() : 0;
    rows.push_back({endpoint, Hex(status.header().member_id()), status.version(),
                    status.storageversion(), SizeText(static_cast<std::uint64_t>(status.dbsize())),
                    SizeText(static_cast<std::uint64_t>(status.dbsizeinuse())),
                    fmt::format("{}%", unused_percent),
                    SizeText(static_cast<std::uint64_t>(status.dbsizequota())),
                    YesNo(status.leader() == status.header().member_id()),
                    YesNo(status.islearner()), std::to_string(status.raftterm()),
                    std::to_string(status.raftindex()), std::to_string(status.raftappliedindex()),
                    absl::StrJoin(status.errors(), ", "), status.downgradeinfo().targetversion(),
                    YesNo(status.downgradeinfo().enabled())});
  }
  return rows;
}

Rows HashRows(const std::vector<EndpointHash>& endpoints) {
  Rows rows{{"endpoint", "hash", "hash revision"}};
  for (const auto& [endpoint, hash] : endpoints) {
    rows.push_back({endpoint, std::to_string(hash.hash()), std::to_string(hash.hash_revision())});
  }
  return rows;
}

Rows SnapshotRows(const SnapshotNumbers& snapshot) {
  return {{"hash", "revision", "total keys", "total size", "version"},
          {fmt::format("{:x}", snapshot.hash), std::to_string(snapshot.revision),
           std::to_string(snapshot.keys), SizeText(snapshot.size), snapshot.version}};
}

}  // namespace conclave::ctl
