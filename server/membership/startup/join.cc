#include "server/membership/startup/join.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/posix_executor.h"
#include "base/text.h"
#include "raft/transport/network_wait.h"
#include "raft/transport/tcp/guest_call.h"
#include "server/config/flags.h"
#include "server/config/validate.h"
#include "server/logging/log.h"
#include "server/membership/startup/joining.h"

namespace conclave::server {

namespace {

// The same question to every other member, as often as they answer.
class Inquiry {
 public:
  using Answer = absl::StatusOr<peerpb::MembersResponse>;
  // True: nothing more needs to be known.
  using OnAnswer = std::function<bool(const Answer&)>;

  // `guest` without URLs, seed and times.
  Inquiry(const ServerConfig& config, EventLoop* loop, const JoinOptions& join,
          const GuestOptions& guest, OnAnswer on_answer)
      : loop_(loop),
        election_timeout_(Milliseconds(config.election_timeout_ms)),
        stop_wanted_(join.stop_wanted),
        names_("names"),
        on_answer_(std::move(on_answer)) {
    for (const ClusterMember& member : config.initial_cluster) {
      if (member.name == config.name) continue;
      const size_t index = heard_.size();
      heard_.push_back(false);
      urls_.push_back(fmt::format("{}", fmt::join(ToStrings(member.peer_urls), ",")));
      GuestOptions options = guest;
      options.urls = ToStrings(member.peer_urls);
      options.seed = join.seed + index;
      options.ask_again = join.ask_again;
      options.handshake_timeout = NetworkWait(options.handshake_timeout, election_timeout_);
      options.security = join.security;
      calls_.push_back(std::make_unique<GuestCall>(
          loop, &names_, std::move(options),
          [this, index](absl::StatusOr<std::string> bytes) { Take(index, std::move(bytes)); }));
    }
  }

  // Whom it asks.
  const std::vector<std::string>& urls() const { return urls_; }

  // Until `on_answer` has said true, or `patience` is over, or it is to stop; with `once`, also
  // until each has said something or cannot be reached.
  void Run(Duration patience, bool once) {
    const Instant deadline = loop_->Now() + NetworkWait(patience, election_timeout_);
    const auto all_heard = [this] {
      return std::all_of(heard_.begin(), heard_.end(), [](bool heard) { return heard; });
    };
    while (!satisfied_ && !stopped() && loop_->Now() < deadline && !(once && all_heard())) {
      loop_->RunTurn(Milliseconds(20));
    }
  }
  bool stopped() const { return stop_wanted_(); }

 private:
  void Take(size_t index, absl::StatusOr<std::string> bytes) {
    heard_[index] = true;
    satisfied_ |= on_answer_(Parse(bytes));
  }

  static Answer Parse(const absl::StatusOr<std::string>& bytes) {
    if (!bytes.ok()) return bytes.status();
    peerpb::MembersResponse answer;
    if (!answer.ParseFromString(*bytes)) return absl::DataLossError("malformed response");
    return answer;
  }

  EventLoop* const loop_;
  const Duration election_timeout_;
  const std::function<bool()> stop_wanted_;
  PosixExecutor names_;  // asks the name service
  OnAnswer on_answer_;
  std::vector<std::string> urls_;
  std::vector<bool> heard_;
  std::vector<std::unique_ptr<GuestCall>> calls_;
  bool satisfied_ = false;
};

absl::Status Stopped() {
  return absl::CancelledError("received a stop signal while contacting the cluster");
}

// What the members that a new one names say of their cluster, which may not be the new one's.
class StartInquiry {
 public:
  // `has_data`: it is started again, so that only another cluster can be in its way.
  StartInquiry(const ServerConfig& config, const Identity& identity, bool has_data, EventLoop* loop,
               const JoinOptions& options)
      : config_(config),
        identity_(identity),
        has_data_(has_data),
        inquiry_(config, loop, options, GuestOf(identity),
                 [this](const Inquiry::Answer& answer) { return Take(answer); }) {}

  absl::Status Run(const JoinOptions& options) {
    Log(LogLevel::kInfo, "checking whether the cluster is already running",
        {{"members", fmt::format("{}", fmt::join(inquiry_.urls(), " "))}});
    inquiry_.Run(options.patience_of_new, /*once=*/true);
    const bool undecided = runs_ && !certain_ && verdict_.ok() && another_runs_.ok();
    if (undecided) {
      Log(LogLevel::kInfo, "the cluster has run before, but no member has a leader; retrying");
      inquiry_.Run(options.patience_of_joining, /*once=*/false);
    }
    if (inquiry_.stopped()) return Stopped();
    if (!verdict_.ok()) return verdict_;
    if (!another_runs_.ok()) return another_runs_;
    if (!runs_ || certain_) return absl::OkStatus();
    return absl::UnavailableError(
        fmt::format("--data-dir: {} is empty, but the cluster has run before: expected a member "
                    "with a leader, to check whether this member has also run before; restart this "
                    "member when the cluster has a leader",
                    config_.data_dir));
  }

 private:
  // Of any cluster: that those it names are in another one is the first thing to know.
  static GuestOptions GuestOf(const Identity& identity) {
    GuestOptions guest;
    guest.id = identity.member_id;
    return guest;
  }

  // True: nothing more needs to be known.
  bool Take(const Inquiry::Answer& answer) {
    if (absl::IsFailedPrecondition(answer.status())) {
      verdict_ = ErrorOfRemoved(config_, identity_.member_id);
    } else if (answer.ok() && answer->cluster_id() != identity_.cluster_id) {
      TakeOfAnother(*answer);
    } else if (answer.ok() && has_data_) {
      certain_ = true;
    } else if (answer.ok()) {
      // That it has run stays true, however old the answer is. That it has not does not.
      verdict_ = CheckMayStart(config_, identity_.member_id, *answer);
      certain_ |= answer->up_to_date();
      runs_ |= answer->has_log();
    }
    return certain_ || !verdict_.ok();
  }

  // A member without a log was started with other flags than this one, a moment ago perhaps; the
  // others may well go on without it.
  void TakeOfAnother(const peerpb::MembersResponse& answer) {
    if (!answer.has_log()) {
      Log(LogLevel::kWarn,
          "a member in --initial-cluster belongs to another cluster: expected the same "
          "--initial-cluster and --initial-cluster-token on all members",
          {{"cluster", HexId(identity_.cluster_id)}, {"its cluster", HexId(answer.cluster_id())}});
      return;
    }
    another_runs_ = ErrorOfRunningCluster(config_, answer, names_);
    if (answer.up_to_date()) verdict_ = another_runs_;
  }

  const ServerConfig& config_;
  const Identity& identity_;
  const bool has_data_;
  HostNames names_;
  absl::Status verdict_;       // why it must not start
  absl::Status another_runs_;  // the same, by a member that knows no leader
  bool certain_ = false;
  bool runs_ = false;
  Inquiry inquiry_;
};

absl::StatusOr<Identity> NewIdentity(const ServerConfig& config, EventLoop* loop,
                                     const JoinOptions& options) {
  absl::StatusOr<Identity> identity = InitialIdentity(config);
  if (!identity.ok() || identity->members.size() < 2) return identity;
  absl::Status status =
      StartInquiry(config, *identity, /*has_data=*/false, loop, options).Run(options);
  if (!status.ok()) return status;
  return identity;
}

// Why the cluster was not joined: what an answer that counts says against it is worth more than
// that another does not count, and that more than that a third gave none.
class Reason {
 public:
  void Take(int weight, const absl::Status& why) {
    if (weight >= weight_) why_ = why;
    weight_ = std::max(weight, weight_);
  }
  absl::Status ToStatus() const {
    if (!why_.ok() && !absl::IsUnavailable(why_)) return why_;
    return absl::UnavailableError(fmt::format(
        "--initial-cluster: cannot join: expected a reachable member that has a "
        "leader: {}; check the peer URLs and the peer TLS flags, and restart this member "
        "when the cluster has a leader (use --initial-cluster-state=new only if no "
        "cluster exists yet)",
        why_.ok() ? "no response" : MessageOf(why_)));
  }

 private:
  absl::Status why_;
  int weight_ = 0;
};

// `made_as`, if it is there, ends the search when a member of its cluster answers.
absl::StatusOr<Identity> JoinCluster(const ServerConfig& config, const Identity* made_as,
                                     EventLoop* loop, const JoinOptions& options) {
  if (config.initial_cluster.size() < 2) {
    return absl::InvalidArgumentError(
        fmt::format("--initial-cluster: expected the members of the cluster to join, this one "
                    "included, but it is \"{}\"",
                    FormatInitialCluster(config.initial_cluster)));
  }
  std::optional<Identity> found;
  Reason why_not;
  HostNames names;
  Inquiry inquiry(config, loop, options, /*guest=*/{}, [&](const Inquiry::Answer& answer) {
    if (!answer.ok()) {
      why_not.Take(0, answer.status());
    } else if (made_as != nullptr && answer->cluster_id() == made_as->cluster_id) {
      found = *made_as;
    } else if (!answer->up_to_date()) {
      // Neither who is there nor who was before: it may be another's turn at these URLs by now.
      why_not.Take(1, absl::UnavailableError("a member responded, but it has no leader"));
    } else if (absl::StatusOr<Identity> identity = JoiningIdentity(config, *answer, names);
               identity.ok()) {
      found = *std::move(identity);
    } else {
      why_not.Take(2, identity.status());
      return absl::IsFailedPrecondition(identity.status());
    }
    return found.has_value();
  });
  Log(LogLevel::kInfo, "asking the cluster for its member list",
      {{"members", fmt::format("{}", fmt::join(inquiry.urls(), " "))}});
  if (made_as == nullptr) {
    inquiry.Run(options.patience_of_joining, /*once=*/false);
  } else {
    inquiry.Run(options.patience_of_new, /*once=*/true);
  }
  if (inquiry.stopped()) return Stopped();
  if (found) return *std::move(found);
  return why_not.ToStatus();
}

}  // namespace

absl::StatusOr<Identity> IdentityOfNewMember(const ServerConfig& config, EventLoop* loop,
                                             const JoinOptions& options) {
  loop->RunTurn(Duration::zero());  // what came before may have taken long: time starts now
  return config.initial_cluster_state == "existing" ? JoinCluster(config, nullptr, loop, options)
                                                    : NewIdentity(config, loop, options);
}

absl::StatusOr<Identity> IdentityOfMisledMember(const ServerConfig& config, const Identity& made_as,
                                                EventLoop* loop, const JoinOptions& options) {
  HostNames names;
  if (absl::Status status = CheckInitialCluster(config, names); !status.ok()) return made_as;
  loop->RunTurn(Duration::zero());  // as above
  if (config.initial_cluster_state == "new") {
    absl::Status status =
        StartInquiry(config, made_as, /*has_data=*/true, loop, options).Run(options);
    if (!status.ok()) return status;
    return made_as;
  }
  absl::StatusOr<Identity> identity = JoinCluster(config, &made_as, loop, options);
  // The members of a cluster that was just made may all be started anew before it has a leader.
  return absl::IsUnavailable(identity.status()) ? made_as : identity;
}

}  // namespace conclave::server
