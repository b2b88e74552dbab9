// `conclavectl candidate`: one term of an election for the parent process.
// docs/internals/line-protocols.md describes the messages and the guarantees.
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <csignal>
#include <cstdint>
#include <cstdlib>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "client/core/fast_failover.h"
#include "client/ctl/elect/commands.h"
#include "client/ctl/elect/fenced_requests.h"
#include "client/ctl/elect/lease_flags.h"
#include "client/ctl/elect/line_channel.h"
#include "client/ctl/elect/member_memory.h"
#include "client/ctl/elect/record_sweeper.h"
#include "client/ctl/elect/term_record.h"
#include "client/ctl/elect/while_held.h"
#include "client/ctl/go_text.h"
#include "client/ctl/guard/link.h"
#include "client/ctl/wait.h"
#include "client/ctl/wait_for_hold.h"
#include "client/recipes/place.h"
#include "client/transport/grpc_transport.h"
#include "conclave/election.h"

namespace conclave::ctl {
namespace {

using core::StopCause;
using std::chrono::milliseconds;

constexpr int kProtocolMax = 3;
// A deadline that has moved by less than this is no renewal, but rounding.
constexpr milliseconds kRenewalMin{50};
// The exit of a forked process causes no event here.
constexpr milliseconds kLookForForksMax{50};
// The renewals already test the connection, so a probe must only keep the auth token valid.
constexpr std::chrono::seconds kReadyProbeEvery{10};
constexpr milliseconds kFirstNoticeAfter{1000};
constexpr milliseconds kNoticeEvery{5000};

milliseconds BootMs() { return std::chrono::floor<milliseconds>(BootTime()); }

template <typename T>
pollfd EventOf(const std::optional<Pollable<T>>& operation) {
  return {operation ? operation->fd() : -1, POLLIN, 0};
}

// The settings that a service passes in variables, because earlier releases reject unknown flags.
struct ServiceSettings {
  int protocol = 1;
  milliseconds grace = Election::kDefaultGrace;
  bool may_fork = false;  // its death ends the work only if it has sent `mapped`
};

// A term is kCampaigning until the service is sent its first deadline, and then kLeading. A request
// to stop makes a leader kStopping, which sends no later deadline. There are three final states. A
// campaign that ends for any reason is kWithdrawn. A leadership ends as kWorkEnded if the service
// has resigned, or has crashed and its work is over. Otherwise it ends as kUnconfirmed.
//
// The state only moves forward, so a process leads at most once. Every state that is granted() has
// a hold and a deadline. In kUnconfirmed the service may still be working, so the hold is released
// only if the last deadline has passed. The other two final states release it at once.
class ServiceTerm {
 public:
  // `service` is a pidfd, or -1 without fast failover.
  ServiceTerm(Tool& tool, const Signals& signals, LineChannel& channel, const std::string& name,
              const std::string& value, const LeaseFlags& lease, int service,
              const ServiceSettings& settings)
      : tool_(tool),
        signals_(signals),
        channel_(channel),
        members_(tool.client(), tool.options().endpoints, changed_),
        election_(tool.client(), name, {.value = value, .ttl = lease.ttl()}),
        waiter_(tool, signals, name, std::nullopt),
        requests_(channel),
        lease_(lease),
        ttl_(lease.ttl()),
        service_(service),
        settings_(settings) {
    if (service >= 0 && settings.protocol >= 2) CreateRecord();
  }

  // Blocks until the term is over, and returns the exit status. Throws Failure if the campaign
  // fails.
  int Run() {
    while (!over()) {
      Ping();
      members_.Report(channel_);
      if (state_ == State::kCampaigning) Campaign();
      if (hold_) ReportDeadline();
      requests_.Advance(granted() ? &*hold_ : nullptr);
      HandleEvents();
      if (channel_.closed()) Stop("the connection to the service was closed");
      if (granted()) ReportStopRequest();
      // Nothing can end the wait for the deadline early, and a service manager waits for this exit.
      const bool is_orphan = terminated_ && channel_.closed() && service_ < 0;
      if (!over() && (is_orphan || (granted() && !hold_->Holds()))) End(State::kUnconfirmed);
    }
    // After a restore, a hold is lost while its key still keeps other candidates waiting.
    const bool may_revoke = state_ != State::kUnconfirmed || BootMs() >= deadline_;
    if (may_revoke) RecordEndOfWork(tool_.client());
    if (may_revoke && record_) record_->Discard();
    if (hold_ && may_revoke) static_cast<void>(hold_->Release().Wait());  // or else it expires
    requests_.CancelAll();
    if (status_ == kDone) channel_.Send({"ended"});
    channel_.Flush();
    if (!may_revoke) ExitWithoutRelease(status_);
    return status_;
  }

 private:
  enum class State : std::uint8_t {
    kCampaigning,
    kLeading,
    kStopping,
    kWithdrawn,
    kUnconfirmed,
    kWorkEnded,
  };

  bool granted() const { return state_ != State::kCampaigning && state_ != State::kWithdrawn; }
  bool over() const { return state_ >= State::kWithdrawn; }
  // Ends a leadership with `outcome`, or withdraws a campaign.
  void End(State outcome) { state_ = granted() ? outcome : State::kWithdrawn; }
  milliseconds Silence() const { return BootMs() - last_pong_; }
  // Returns for how much longer the last answer of the service permits renewals.
  milliseconds RenewalWindow() const { return ttl_ / 5 - Silence(); }

  void CreateRecord() {
    record_.reset();
    std::optional<core::LeaseRecord> record =
        settings_.may_fork ? lease_.CreateRecord(tool_.client(), "after a crash")
                           : lease_.CreateRecord(tool_.client());
    if (record) record_.emplace(tool_.client(), *std::move(record));
  }

  void OfferRecord() {
    if (record_ && record_->IsRemoved()) CreateRecord();
    if (record_) channel_.Send({"record", record_->Offer()});
  }

  void Ping() {
    if (!pinged_ && BootMs() >= next_ping_) {
      channel_.Send({"ping"});
      pinged_ = true;
      if (granted()) ++pings_as_leader_;
    }
  }

  // Keeps a place in the queue while the service answers, and reports why the wait takes long.
  void Campaign() {
    if (hold_ && !hold_->Holds()) hold_.reset();
    if (Silence() > ttl_ / 2) {
      campaign_.reset();
      hold_.reset();
    } else if (!campaign_ && !hold_) {
      campaign_.emplace(election_.CampaignWith({.grace = settings_.grace}));
    } else if (campaign_ && !look_ && BootMs() >= next_look_) {
      look_.emplace(waiter_.Look());
      next_look_ = BootMs() + kNoticeEvery;
    }
  }

  void ReportDeadline() {
    // The clock comes first, so that a pause in between makes the deadline earlier.
    const milliseconds now = BootMs();
    const milliseconds left = hold_->TimeLeft();
    const bool renewed = now + left > deadline_ + kRenewalMin;
    if (state_ == State::kStopping || !renewed || left <= ttl_ / 3) return;
    if (state_ == State::kCampaigning) {
      if (left <= ttl_ / 2 || RenewalWindow().count() <= 0) return;
      OfferRecord();
      hold_->shared()->RenewFor(RenewalWindow());
      hold_->ResetWatchdog(watchdog_);
      look_.reset();
      state_ = State::kLeading;
    }
    deadline_ = now + left;
    channel_.Send({"leading", std::to_string(hold_->fence().token),
                   std::to_string((deadline_ - ttl_ / 3).count()),
                   std::to_string(deadline_.count()), hold_->fence().ToString()});
  }

  // Returns the time until the holder must stop unless the lease is renewed.
  milliseconds SpareTime() const {
    return hold_->TimeLeft() -
           std::chrono::floor<milliseconds>(core::StopMargin(hold_->shared()->ttl()));
  }

  void ReportStopRequest() {
    const StopCause cause = hold_->shared()->stop_cause();
    const bool steps_down = cause == StopCause::kStepDown;
    // Some services of earlier versions finish only if their process was asked to exit.
    if (hold_->shared()->stopping() || (steps_down && settings_.protocol < 3)) {
      Stop(std::string(core::TextOf(cause)));
    } else if (SpareTime().count() <= 0) {
      Stop(std::string(core::TextOf(StopCause::kNone)));
    } else if (steps_down && !std::exchange(step_down_sent_, true)) {
      channel_.Send({"finish", "step-down"});
    }
  }

  // Returns how long the loop may sleep if no event occurs.
  milliseconds TimeToNextStep() const {
    const milliseconds now = BootMs();
    // A leader's ping can wait for the next renewal, which wakes this thread anyway.
    const milliseconds slack = state_ == State::kLeading ? ttl_ / 20 : milliseconds(0);
    milliseconds wait = pinged_ ? ttl_ : next_ping_ + slack - now;
    if (!granted() && (campaign_ || hold_)) wait = std::min(wait, ttl_ / 2 - Silence());
    if (campaign_ && !look_) wait = std::min(wait, next_look_ - now);
    if (hold_) wait = std::min(wait, state_ == State::kLeading ? SpareTime() : hold_->TimeLeft());
    return std::clamp<milliseconds>(wait + milliseconds(1), milliseconds(1), std::chrono::hours(1));
  }

  void HandleEvents() {
    pollfd events[] = {{service_, POLLIN, 0},  {signals_.fd(), POLLIN, 0},  channel_.InputEvent(),
                       channel_.OutputEvent(), {requests_.fd(), POLLIN, 0}, EventOf(campaign_),
                       EventOf(look_),         {changed_.fd(), POLLIN, 0}};
    poll(events, std::size(events), static_cast<int>(TimeToNextStep().count()));
    const auto& [death, signal, input, output, response, elected, looked, changed] = events;
    if (changed.revents != 0) changed_.Clear();
    if (output.revents != 0) channel_.Transmit();
    if (input.revents != 0) {
      for (const std::string& line : channel_.Receive()) HandleLine(line);
    }
    if ((death.revents & POLLIN) != 0) return HandleCrash(/*waits_for_forks=*/true);
    if (const std::optional<int> number = signals_.Take()) HandleSignal(*number);
    if (response.revents != 0) requests_.Finish();
    if (elected.revents != 0) {
      absl::StatusOr<Hold> hold = campaign_->Take();
      campaign_.reset();
      if (!hold.ok()) tool_.Fail(hold.status());
      hold_ = *std::move(hold);
      hold_->shared()->OnChange([wakeup = changed_] { wakeup.Set(); });
    } else if (looked.revents != 0) {
      waiter_.Report(look_->Take());
      look_.reset();
    }
  }

  // A service manager sends the service's signals to this process too, also those for a reload.
  void HandleSignal(int signal) {
    if (settings_.protocol >= 2 && signal != SIGTERM && signal != SIGINT) return;
    terminated_ = true;
    if (!granted() || settings_.protocol < 2) return Stop("conclavectl received a signal");
    hold_->shared()->ShutDown();
    channel_.Send({"finish"});
  }

  // Blocks until the work of a service that has died or failed is over, or the lease is.
  void HandleCrash(bool waits_for_forks) {
    if (over()) return;
    End(State::kUnconfirmed);
    if (state_ == State::kWithdrawn) return;
    hold_->RequestStop();
    milliseconds pause(1);
    bool warned = false;
    while (waits_for_forks && (has_unknown_forks_ || (record_ && record_->IsMappedElsewhere()))) {
      if (!hold_->Holds()) return;
      if (pause == kLookForForksMax && !std::exchange(warned, true)) {
        Warn(has_unknown_forks_
                 ? "the next leader waits for the TTL, because processes that the service has "
                   "forked may still run"
                 : "the next leader waits for the TTL unless the processes that the service has "
                   "forked exit");
      }
      std::this_thread::sleep_for(std::exchange(pause, std::min(2 * pause, kLookForForksMax)));
    }
    std::this_thread::sleep_for(lease_.delay());
    state_ = State::kWorkEnded;
  }

  void HandleLine(const std::string& line) {
    if (line.size() > LineChannel::kLineMax) return Reject("a line is longer than 8 MiB");
    const std::optional<std::vector<std::string>> fields = DecodeLine(line);
    std::int64_t number = 0;
    if (line == "pong" || line == "finishing") {
      if (line == "finishing" && granted()) hold_->shared()->ShutDown();
      pinged_ = false;
      last_pong_ = BootMs();
      next_ping_ = last_pong_ + ttl_ / 10;
      if (granted()) hold_->shared()->RenewFor(RenewalWindow());
      // The service has read `record` before this ping.
      if (pings_as_leader_ == 1 && record_ && has_unknown_forks_) {
        Warn(
            "the TTL applies after a crash in this term, because the service cannot map its lease "
            "record, or processes that it forked in an earlier term may still run");
      }
    } else if (line == "mapped" && record_) {
      record_->OnMapped();
      has_unknown_forks_ = false;
    } else if (line == "unmapped") {
      unmapped_ = true;
    } else if (line == "crashed") {
      HandleCrash(/*waits_for_forks=*/unmapped_);
    } else if (line == "resign") {
      End(State::kWorkEnded);
    } else if (fields && fields->size() == 2 && fields->at(0) == "watchdog" &&
               absl::SimpleAtoi(fields->at(1), &number) && number >= 0) {
      watchdog_ = milliseconds(number);
      if (granted()) hold_->ResetWatchdog(watchdog_);
    } else if (status_ == kDone &&
               !(fields && (members_.Restore(*fields) || requests_.Add(*fields)))) {
      Reject("malformed line " + Quoted(line.substr(0, 80)));
    }
  }

  void Reject(const std::string& cause) {
    if (std::exchange(status_, kInvalidInput) == kDone) channel_.Send({"error", cause});
    Stop(cause);
  }

  // Ends a campaign at once. A leadership ends when the service resigns, or at its deadline.
  void Stop(const std::string& cause) {
    if (state_ == State::kCampaigning) state_ = State::kWithdrawn;
    if (state_ != State::kLeading) return;
    state_ = State::kStopping;
    hold_->RequestStop();
    if (status_ != kDone || !hold_->Holds()) return;
    if (settings_.protocol < 2) return channel_.Send({"stop"});
    channel_.Send({"stop", cause});
  }

  Tool& tool_;
  const Signals& signals_;
  LineChannel& channel_;
  const Wakeup changed_;  // the hold or the member list
  MemberMemory members_;
  const Election election_;
  HoldWaiter waiter_;
  FencedRequests requests_;
  const LeaseFlags& lease_;
  const milliseconds ttl_;
  const int service_;
  const ServiceSettings settings_;

  State state_ = State::kCampaigning;
  std::optional<TermRecord> record_;
  std::optional<Pollable<Hold>> campaign_;
  std::optional<Pollable<Listing>> look_;
  std::optional<Hold> hold_;
  milliseconds last_pong_ = BootMs();
  milliseconds next_ping_{0};
  milliseconds next_look_ = BootMs() + kFirstNoticeAfter;
  milliseconds deadline_{0};  // the last one that was sent
  milliseconds watchdog_{0};
  // Processes that do not map the record may do this term's work.
  bool has_unknown_forks_ = settings_.may_fork && service_ >= 0;
  std::int64_t pings_as_leader_ = 0;
  bool pinged_ = false;
  bool unmapped_ = false;    // the service no longer maps the record
  bool terminated_ = false;  // this process has received SIGTERM or SIGINT
  bool step_down_sent_ = false;
  int status_ = kDone;
};

class CandidateCommand : public Command {
 public:
  void AddFlags(Flags& flags) override {
    lease_.AddTo(flags);
    flags.Number("--pid", pid_, "the service's process ID, for --fast-failover");
    flags.Text("--value", value_, "the value that observers of the election see");
  }

  int Run(Tool& tool, const Words& words) override {
    if (words.All().size() != 1) throw Failure(kBadArguments, "candidate takes one election name");
    DetachFromService();
    core::ExpectLittleTraffic();
    LineChannel channel;
    ServiceSettings settings;
    if (const char* const highest = std::getenv("CONCLAVE_ELECTION_PROTOCOL")) {
      settings.protocol = std::clamp(std::atoi(highest), 1, kProtocolMax);
    }
    const char* const forks = std::getenv("CONCLAVE_MAY_FORK");
    settings.may_fork = forks != nullptr && std::string_view(forks) == "1";
    const Signals signals(settings.protocol < 2 ? Signals::Set::kInterrupts
                                                : Signals::Set::kForwarded);
    channel.Send({"ready", std::to_string(settings.protocol)});
    try {
      ReadGrace(settings.grace);
      WarnOfOwnWrapper(words.All()[0]);
      lease_.Validate();
      RequirePassword(tool.options());
      const ScopedFd service = lease_.fast_failover() ? OpenService() : ScopedFd();
      core::KeepReady(tool.client(), kReadyProbeEvery);
      const std::jthread sweeper = SweepRecords(tool.client(), Sweep::kPredecessors);
      return ServiceTerm(tool, signals, channel, words.All()[0], value_, lease_, service.get(),
                         settings)
          .Run();
    } catch (const Failure& failure) {
      channel.Send({"error", failure.what()});
      channel.Flush();
      return failure.status();
    }
  }

 private:
  static void ReadGrace(milliseconds& grace) {
    const char* const text = std::getenv("CONCLAVE_GRACE_MS");
    if (text == nullptr || *text == '\0') return;
    std::int64_t number = 0;
    if (!absl::SimpleAtoi(text, &number) || number < 0) {
      throw Failure(kBadArguments,
                    "CONCLAVE_GRACE_MS must be a number of milliseconds, not " + Quoted(text));
    }
    grace = milliseconds(number);
  }

  static void WarnOfOwnWrapper(const std::string& name) {
    const char* const fence = std::getenv("CONCLAVE_FENCE");
    if (fence == nullptr || !std::string_view(fence).starts_with(name + "/")) return;
    Warn("this service waits behind the conclavectl that runs it, which holds " + Quoted(name) +
         "; start it without `elect run`");
  }

  ScopedFd OpenService() const {
    absl::StatusOr<ScopedFd> parent = core::OpenProcess(getppid());
    // The death of a shell in between would prove nothing. Checking last rules out a reused pid.
    if (pid_ <= 0 || pid_ != getppid()) {
      throw Failure(kBadArguments,
                    "--fast-failover needs --pid with the ID of the parent process; start "
                    "conclavectl directly from the service, or through exec");
    }
    if (!parent.ok()) throw Failure(kError, std::string(parent.status().message()));
    return *std::move(parent);
  }

  LeaseFlags lease_;
  std::int64_t pid_ = 0;
  std::string value_ = HostName();
};

}  // namespace

std::unique_ptr<Command> MakeCandidate() { return Make<CandidateCommand>(); }

}  // namespace conclave::ctl
