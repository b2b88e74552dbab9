// `group join`: keeps a member's key in a group while the command runs and its service is healthy.
#include <fmt/format.h>
#include <poll.h>

#include <algorithm>
#include <chrono>
#include <limits>
#include <optional>
#include <string>
#include <utility>

#include "client/core/follow_members.h"
#include "client/core/outcome.h"
#include "client/ctl/await_tls_files.h"
#include "client/ctl/elect/commands.h"
#include "client/ctl/elect/health_check.h"
#include "client/ctl/elect/lease_flags.h"
#include "client/ctl/wait.h"
#include "conclave/group.h"

namespace conclave::ctl {
namespace {

constexpr std::chrono::milliseconds kJoinRetryPause{500};

class GroupJoin : public Command {
 public:
  void AddFlags(Flags& flags) override {
    flags.Seconds("--ttl", ttl_, "time until the member is removed if this process is lost");
    flags.Texts("--health-check", health_.commands,
                "be a member only while this shell command succeeds");
    flags.Seconds("--health-interval", health_.interval,
                  "time between checks, and the time limit of each");
    flags.Number("--health-retries", health_.retries,
                 "failures in a row after which the member leaves");
  }

  int Run(Tool& tool, const Words& words) override {
    Validate(tool, words);
    const std::vector<std::string> all = words.All();
    id_ = all[1];
    value_ = all.back();
    key_ = all[0] + "/" + id_;
    const std::chrono::milliseconds ttl = TtlOf(LeaseSeconds("--ttl", *ttl_).count());
    AwaitTlsFiles(tool);
    const Signals signals;
    core::FollowCheckedMembers(tool.client());
    const Group group(tool.client(), all[0], {.ttl = ttl});
    while (!signal_) {
      const bool healthy = PassesCheck(signals);
      if (healthy && !member_) Join(tool, group, signals);
      if (failures_ >= health_.retries) Leave();
      const bool is_joining = healthy && !member_;
      const std::chrono::milliseconds pause =
          is_joining ? kJoinRetryPause
                     : std::chrono::ceil<std::chrono::milliseconds>(*health_.interval);
      if (!signal_) Sleep(pause, signals);
    }
    Leave();
    return kDone;
  }

 private:
  void Validate(const Tool& tool, const Words& words) const {
    const std::vector<std::string> all = words.All();
    if (words.separated && words.before.size() >= 2) {
      throw Failure(
          kBadArguments,
          "group join runs no command; start it next to the service, with --health-check");
    }
    if (all.size() < 2 || all.size() > 3 || all[0].empty() || all[1].empty()) {
      throw Failure(kBadArguments, "group join takes a group, an ID and optionally a value",
                    "For example: conclavectl group join services/web web1 10.0.0.1:8080");
    }
    if (all[0].ends_with('/')) {
      throw Failure(kBadArguments, "group join takes the name of a group without the final /");
    }
    if (tool.options().format != "simple") {
      throw Failure(kBadFeature, "group join has no other output format than simple");
    }
    health_.Validate(SidecarHealthFlags());
  }

  void Sleep(std::chrono::milliseconds pause, const Signals& signals) {
    pollfd event{signals.fd(), POLLIN, 0};
    poll(&event, 1,
         static_cast<int>(std::min<std::int64_t>(pause.count(), std::numeric_limits<int>::max())));
    signal_ = signals.Take();
  }

  bool PassesCheck(const Signals& signals) {
    const absl::Status status = health_.RunOnce(signals);
    if (status.ok()) {
      failures_ = 0;
    } else if (!absl::IsCancelled(status) && failures_++ == 0) {
      Warn(std::string(status.message()));
    }
    return status.ok();
  }

  void Join(Tool& tool, const Group& group, const Signals& signals) {
    absl::StatusOr<Member> joined = WaitOrSignal(group.Join(id_, value_), signals, signal_);
    if (joined.ok()) {
      member_.emplace(*std::move(joined));
      has_joined_ = true;
      last_error_.clear();
      PrintNotice("joined as " + key_);
      return;
    }
    if (signal_) return;
    // After a crash, the key of the earlier process stays until its lease expires.
    const bool is_taken = absl::IsAlreadyExists(joined.status());
    const bool may_pass =
        is_taken || absl::IsNotFound(joined.status()) || core::IsTemporary(joined.status());
    if (!may_pass && !has_joined_) tool.Fail(joined.status());
    const std::string error = is_taken ? key_ + " exists; waiting until it expires or is deleted"
                                       : fmt::format("cannot join as {}: {}; retrying", key_,
                                                     Tool::TextOf(joined.status()));
    if (std::exchange(last_error_, error) != error) Warn(error);
  }

  void Leave() {
    if (!member_) return;
    const absl::Status left = member_->Leave().Wait();
    member_.reset();
    if (left.ok()) return PrintNotice("left as " + key_);
    Warn(fmt::format("cannot delete {} ({}); it expires with its lease", key_, Tool::TextOf(left)));
  }

  std::optional<std::chrono::nanoseconds> ttl_ = SessionOptions().ttl;
  HealthFlags health_ = SidecarHealthFlags();

  std::string id_;
  std::string value_;
  std::string key_;
  std::optional<Member> member_;
  bool has_joined_ = false;
  std::int64_t failures_ = 0;  // of the check, in a row
  std::string last_error_;
  std::optional<int> signal_;
};

}  // namespace

std::unique_ptr<Command> MakeGroupJoin() { return Make<GroupJoin>(); }

}  // namespace conclave::ctl
