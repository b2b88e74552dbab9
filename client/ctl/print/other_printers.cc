#include <algorithm>
#include <cctype>

#include "client/ctl/print/printer.h"
#include "client/ctl/terminal_text.h"

namespace conclave::ctl {
namespace {

// The messages as the store sends them. Of answers about leases etcdctl writes the header only.
class ProtobufPrinter : public Printer {
 public:
  ProtobufPrinter() : Printer("protobuf") {}

  void Range(const wire::RangeResponse& answer) override { Write(answer); }
  void Put(const wire::PutResponse& answer) override { Write(answer); }
  void Delete(const wire::DeleteRangeResponse& answer) override { Write(answer); }
  void Txn(const wire::TxnResponse& answer) override { Write(answer); }
  void Watch(const wire::WatchResponse& answer) override {
    wire::WatchResponse told = answer;
    told.clear_watch_id();
    told.clear_cancel_reason();
    Print(told.SerializeAsString());
  }
  void Grant(const wire::LeaseGrantResponse& answer) override { Write(answer.header()); }
  void Revoke(std::int64_t, const wire::LeaseRevokeResponse& answer) override { Write(answer); }
  void KeepAlive(const wire::LeaseKeepAliveResponse& answer) override { Write(answer.header()); }
  void TimeToLive(const wire::LeaseTimeToLiveResponse& answer, bool) override {
    Write(answer.header());
  }
  void Leases(const wire::LeaseLeasesResponse& answer) override { Write(answer.header()); }

  void Members(const wire::MemberListResponse& answer) override { Write(answer); }
  void MemberAdded(const wire::MemberAddResponse& answer) override { Write(answer); }
  void MembersChanged(std::string_view, const wire::MemberListResponse& answer) override {
    Write(answer);
  }
  void LeaderMoved(std::string_view, const wire::MoveLeaderResponse& answer) override {
    Write(answer);
  }
  void Alarms(const wire::AlarmResponse& answer) override { Write(answer); }
  void Downgrade(std::string_view, const wire::DowngradeResponse& answer) override {
    Write(answer);
  }

  void AuthChanged(std::string_view, const wire::AuthEnableResponse& answer) override {
    Write(answer);
  }
  void AuthStatus(const wire::AuthStatusResponse& answer) override { Write(answer); }
  void User(const std::string&, const wire::AuthUserGetResponse& answer) override { Write(answer); }
  void Users(const wire::AuthUserListResponse& answer) override { Write(answer); }
  void Role(const std::string&, const wire::AuthRoleGetResponse& answer) override { Write(answer); }
  void Roles(const wire::AuthRoleListResponse& answer) override { Write(answer); }

 private:
  template <typename Message>
  static void Write(const Message& message) {
    Print(message.SerializeAsString());
  }
};

// Counts the bytes that begin a character. Unlike WidthOf, it does not skip colours.
std::size_t CharacterCount(std::string_view text) {
  return static_cast<std::size_t>(std::count_if(text.begin(), text.end(), [](char c) {
    return (static_cast<unsigned char>(c) & 0xC0) != 0x80;
  }));
}

void PrintTable(Rows rows) {
  for (std::string& title : rows[0]) {
    std::transform(title.begin(), title.end(), title.begin(),
                   [](unsigned char c) { return static_cast<char>(std::toupper(c)); });
  }
  std::vector<std::size_t> widths(rows[0].size(), 0);
  for (auto& row : rows) {
    for (std::size_t i = 0; i < row.size(); ++i) {
      row[i] = PrintableName(row[i]);
      widths[i] = std::max(widths[i], CharacterCount(row[i]));
    }
  }
  const auto line = [&widths](std::string_view left, std::string_view middle,
                              std::string_view right) {
    std::string drawn;
    for (const std::size_t width : widths) {
      drawn += drawn.empty() ? left : middle;
      for (std::size_t i = 0; i < width + 2; ++i) drawn += "─";
    }
    return drawn.append(right) + "\n";
  };
  std::string text = line("┌", "┬", "┐");
  for (std::size_t at = 0; at < rows.size(); ++at) {
    if (at == 1) text += line("├", "┼", "┤");
    text += "│";
    for (std::size_t i = 0; i < widths.size(); ++i) {
      const std::size_t spare = widths[i] - CharacterCount(rows[at][i]);
      const std::size_t left = at == 0 ? spare / 2 : spare;  // titles are centred
      text += std::string(left + 1, ' ') + rows[at][i] + std::string(spare - left + 1, ' ') + "│";
    }
    text += "\n";
  }
  Print(text + line("└", "┴", "┘"));
}

class TablePrinter : public Printer {
 public:
  TablePrinter() : Printer("table") {}

  void Members(const wire::MemberListResponse& answer) override { PrintTable(MemberRows(answer)); }
  void Health(const std::vector<EndpointHealth>& endpoints) override {
    PrintTable(HealthRows(endpoints));
  }
  void Status(const std::vector<EndpointStatus>& endpoints) override {
    PrintTable(StatusRows(endpoints));
  }
  void Hashes(const std::vector<EndpointHash>& endpoints) override {
    PrintTable(HashRows(endpoints));
  }
  void Snapshot(const SnapshotNumbers& snapshot) override { PrintTable(SnapshotRows(snapshot)); }
};

}  // namespace

std::unique_ptr<Printer> MakeProtobufPrinter() { return std::make_unique<ProtobufPrinter>(); }
std::unique_ptr<Printer> MakeTablePrinter() { return std::make_unique<TablePrinter>(); }

}  // namespace conclave::ctl
