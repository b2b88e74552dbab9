// What the tool says on its standard output, in etcdctl's five formats. A format that cannot show
// something throws a Failure, before it has printed anything. One thread.
#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/proto/rpc.pb.h"

namespace conclave::ctl {

struct EndpointHealth {
  std::string endpoint;
  bool healthy = false;
  std::chrono::nanoseconds took{0};
  std::string error;
};

struct EndpointStatus {
  std::string endpoint;
  wire::StatusResponse status;
};

struct EndpointHash {
  std::string endpoint;
  wire::HashKVResponse hash;
};

// What `snapshot status` tells of a file.
struct SnapshotNumbers {
  std::uint32_t hash = 0;
  std::int64_t revision = 0;
  std::uint64_t keys = 0;
  std::uint64_t size = 0;
  std::string version;
};

class Printer {
 public:
  explicit Printer(std::string format) : format_(std::move(format)) {}
  virtual ~Printer() = default;
  Printer(const Printer&) = delete;
  Printer& operator=(const Printer&) = delete;

  const std::string& format() const { return format_; }

  virtual void Range(const wire::RangeResponse&) { Refuse(); }
  virtual void Put(const wire::PutResponse&) { Refuse(); }
  virtual void Delete(const wire::DeleteRangeResponse&) { Refuse(); }
  virtual void Txn(const wire::TxnResponse&) { Refuse(); }
  virtual void Watch(const wire::WatchResponse&) { Refuse(); }

  virtual void Grant(const wire::LeaseGrantResponse&) { Refuse(); }
  virtual void Revoke(std::int64_t, const wire::LeaseRevokeResponse&) { Refuse(); }
  virtual void KeepAlive(const wire::LeaseKeepAliveResponse&) { Refuse(); }
  virtual void TimeToLive(const wire::LeaseTimeToLiveResponse&, bool /*keys*/) { Refuse(); }
  virtual void Leases(const wire::LeaseLeasesResponse&) { Refuse(); }

  virtual void Members(const wire::MemberListResponse&) { Refuse(); }
  virtual void MemberAdded(const wire::MemberAddResponse&) { Refuse(); }
  // What is left to say of a change: `text` to people, to programs the members there are now.
  virtual void MembersChanged(std::string_view /*text*/, const wire::MemberListResponse&) {
    Refuse();
  }
  virtual void LeaderMoved(std::string_view /*text*/, const wire::MoveLeaderResponse&) { Refuse(); }
  virtual void Alarms(const wire::AlarmResponse&) { Refuse(); }
  virtual void Downgrade(std::string_view /*text*/, const wire::DowngradeResponse&) { Refuse(); }

  // Any answer that holds a header only has this one's form.
  virtual void AuthChanged(std::string_view /*text*/, const wire::AuthEnableResponse&) { Refuse(); }
  virtual void AuthStatus(const wire::AuthStatusResponse&) { Refuse(); }
  virtual void User(const std::string& /*name*/, const wire::AuthUserGetResponse&) { Refuse(); }
  virtual void Users(const wire::AuthUserListResponse&) { Refuse(); }
  virtual void Role(const std::string& /*name*/, const wire::AuthRoleGetResponse&) { Refuse(); }
  virtual void Roles(const wire::AuthRoleListResponse&) { Refuse(); }

  virtual void Health(const std::vector<EndpointHealth>&) { Refuse(); }
  virtual void Status(const std::vector<EndpointStatus>&) { Refuse(); }
  virtual void Hashes(const std::vector<EndpointHash>&) { Refuse(); }
  virtual void Snapshot(const SnapshotNumbers&) { Refuse(); }

 private:
  [[noreturn]] void Refuse() const;

  const std::string format_;
};

struct PrinterOptions {
  std::string format = "simple";
  bool hex = false;
  bool values_only = false;
};

// Throws a Failure if there is no such format.
std::unique_ptr<Printer> MakePrinter(const PrinterOptions& options);

// For MakePrinter.
std::unique_ptr<Printer> MakeSimplePrinter(bool hex, bool values_only);
std::unique_ptr<Printer> MakeFieldsPrinter(bool hex);
std::unique_ptr<Printer> MakeJsonPrinter(bool hex);
std::unique_ptr<Printer> MakeProtobufPrinter();
std::unique_ptr<Printer> MakeTablePrinter();

// Writes to the standard output and flushes it, so that a reader of a pipe sees whole responses.
// A terminal gets VisibleLines(text), and anything else the same bytes. Throws Failure.
void Print(std::string_view text);
// Like Print, but never escapes. For Coloured text, in which users' text must be Visible already.
void PrintUnescaped(std::string_view text);
// Writes JSON as Print does, but with escapes that JSON allows.
void PrintJsonText(std::string_view json);

std::string_view NameOf(wire::AlarmType alarm);

// The rows that simple and table have in common; the first one is the head.
using Rows = std::vector<std::vector<std::string>>;
Rows MemberRows(const wire::MemberListResponse& members);
Rows HealthRows(const std::vector<EndpointHealth>& endpoints);
Rows StatusRows(const std::vector<EndpointStatus>& endpoints);
Rows HashRows(const std::vector<EndpointHash>& endpoints);
Rows SnapshotRows(const SnapshotNumbers& snapshot);

}  // namespace conclave::ctl
