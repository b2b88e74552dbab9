#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <stdexcept>
#include <thread>

#include "client/core/follow_members.h"
#include "client/core/outcome.h"
#include "client/core/runtime.h"
#include "client/ctl/await_tls_files.h"
#include "client/ctl/command.h"
#include "client/ctl/go_text.h"

namespace conclave::ctl {
namespace {

constexpr char kNotFound[] = "etcdserver: requested lease not found";

std::int64_t LeaseOf(const std::string& word) {
  try {
    return ParseInt(word, 16);
  } catch (const std::invalid_argument& error) {
    throw Failure(kBadArguments, fmt::format("bad lease ID {}: {}", Quoted(word), error.what()));
  }
}

std::string OnlyWord(const Words& words, const std::string& complaint) {
  const std::vector<std::string> all = words.All();
  if (all.size() != 1) throw Failure(kBadArguments, complaint);
  return all[0];
}

class Grant : public Command {
 public:
  int Run(Tool& tool, const Words& words) override {
    const std::string ttl = OnlyWord(words, "lease grant command needs TTL argument");
    wire::LeaseGrantRequest request;
    try {
      request.set_ttl(ParseWholeSeconds(ttl));
    } catch (const std::invalid_argument& error) {
      throw Failure(kBadArguments, fmt::format("bad TTL {}: {}", Quoted(ttl), error.what()));
    }
    Printer& printer = tool.printer();
    const auto answer =
        Tool::CallOn<wire::LeaseGrantResponse>(tool.client(), "Lease/LeaseGrant", request);
    if (!answer.ok()) tool.Fail(answer.status(), kError, "failed to grant lease ({})");
    printer.Grant(*answer);
    return kDone;
  }
};

class Revoke : public Command {
 public:
  int Run(Tool& tool, const Words& words) override {
    wire::LeaseRevokeRequest request;
    request.set_id(LeaseOf(OnlyWord(words, "lease revoke command needs 1 argument")));
    Printer& printer = tool.printer();
    const auto answer =
        Tool::CallOn<wire::LeaseRevokeResponse>(tool.client(), "Lease/LeaseRevoke", request);
    if (!answer.ok()) tool.Fail(answer.status(), kError, "failed to revoke lease ({})");
    printer.Revoke(request.id(), *answer);
    return kDone;
  }
};

class TimeToLive : public Command {
 public:
  void AddFlags(Flags& flags) override {
    flags.Switch("--keys", keys_, "also list the attached keys");
  }
  int Run(Tool& tool, const Words& words) override {
    wire::LeaseTimeToLiveRequest request;
    request.set_id(LeaseOf(OnlyWord(words, "lease timetolive command needs lease ID as argument")));
    request.set_keys(keys_);
    Printer& printer = tool.printer();
    const auto answer = Tool::CallOn<wire::LeaseTimeToLiveResponse>(
        tool.client(), "Lease/LeaseTimeToLive", request);
    if (!answer.ok()) tool.Fail(answer.status(), kBadConnection);
    printer.TimeToLive(*answer, keys_);
    return kDone;
  }

 private:
  bool keys_ = false;
};

class List : public Command {
 public:
  int Run(Tool& tool, const Words&) override {
    Printer& printer = tool.printer();
    const auto answer = Tool::CallOn<wire::LeaseLeasesResponse>(tool.client(), "Lease/LeaseLeases",
                                                                wire::LeaseLeasesRequest());
    if (!answer.ok()) tool.Fail(answer.status(), kBadConnection);
    printer.Leases(*answer);
    return kDone;
  }
};

class KeepAlive : public Command {
 public:
  void AddFlags(Flags& flags) override {
    flags.Switch("--once", once_, "renew the lease once and exit");
  }

  int Run(Tool& tool, const Words& words) override {
    const std::int64_t id =
        LeaseOf(OnlyWord(words, "lease keep-alive command needs lease ID as argument"));
    Printer& printer = tool.printer();
    if (!once_) {
      AwaitTlsFiles(tool);
      core::FollowCheckedMembers(tool.client());
    }
    auto alive_until = Clock::now() + std::chrono::hours(24);
    std::chrono::nanoseconds timeout = tool.options().command_timeout;
    std::chrono::nanoseconds silence = core::kSilence;
    bool renewed = false;
    absl::Status failure;  // of the previous attempt
    while (true) {
      const auto asked = Clock::now();
      const absl::StatusOr<wire::LeaseKeepAliveResponse> answer = Renew(tool, id, timeout, silence);
      if (answer.ok() && answer->ttl() > 0) {
        printer.KeepAlive(*answer);
        if (once_) return kDone;
        const std::chrono::milliseconds ttl = std::chrono::seconds(answer->ttl());
        alive_until = asked + ttl;
        timeout = std::min<std::chrono::nanoseconds>(tool.options().command_timeout, ttl * 2 / 3);
        // A member that hangs must leave time to ask several others.
        silence = std::min<std::chrono::nanoseconds>(core::kSilence, ttl / 6);
        renewed = true;
        failure = absl::OkStatus();
        std::this_thread::sleep_until(asked + ttl / 3);
        continue;
      }
      if (once_) {
        if (answer.ok()) throw Failure(kBadConnection, kNotFound);
        tool.Fail(answer.status(), kBadConnection);
      }
      const bool overdue = Clock::now() > alive_until;
      if (answer.ok() && (failure.ok() || !overdue)) break;
      if (!answer.ok() && failure.ok() && !renewed && core::IsTemporary(answer.status())) {
        Warn(fmt::format("cannot renew lease {:016x} ({}); retrying", id,
                         Tool::TextOf(answer.status())));
      }
      if (!answer.ok()) failure = answer.status();
      if (overdue || !core::IsTemporary(failure)) {
        tool.Fail(failure, kBadConnection, fmt::format("cannot renew lease {:016x}: {{}}", id));
      }
      std::this_thread::sleep_until(asked + std::chrono::milliseconds(500));
    }
    if (printer.format() == "simple") Print(fmt::format("lease {:016x} expired or revoked.\n", id));
    return kDone;
  }

 private:
  using Clock = std::chrono::steady_clock;

  static absl::StatusOr<wire::LeaseKeepAliveResponse> Renew(Tool& tool, std::int64_t id,
                                                            Duration timeout, Duration silence) {
    wire::LeaseKeepAliveRequest request;
    request.set_id(id);
    const core::CallSpec spec{.method = "/etcdserverpb.Lease/LeaseKeepAlive",
                              .message = request.SerializeAsString(),
                              .one_response = false,
                              .timeout = timeout,
                              .silence = silence};
    const auto send = [spec](core::Core& core) {
      return core.Call<wire::LeaseKeepAliveResponse>(spec);
    };
    return tool.client().runtime()->Run<wire::LeaseKeepAliveResponse>(send).Wait();
  }

  bool once_ = false;
};

}  // namespace

std::vector<CommandEntry> LeaseCommands() {
  return {
      {"lease grant", "<ttl>", "Creates a lease; the TTL is in seconds or has a unit", Make<Grant>},
      {"lease revoke", "<leaseID>", "Revokes a lease and deletes its keys", Make<Revoke>},
      {"lease timetolive", "<leaseID>", "Prints the remaining time of a lease", Make<TimeToLive>},
      {"lease list", "", "Lists all leases", Make<List>},
      {"lease keep-alive", "<leaseID>", "Renews a lease until it is revoked", Make<KeepAlive>}};
}

}  // namespace conclave::ctl
