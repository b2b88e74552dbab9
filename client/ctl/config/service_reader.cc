// `config reader`: reads a configuration for the parent process, which acknowledges each step.
// docs/internals/line-protocols.md describes the messages.
#include <fmt/format.h>
#include <poll.h>
#include <unistd.h>

#include <chrono>
#include <csignal>
#include <cstdlib>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/ctl/config/commands.h"
#include "client/ctl/config/reading_command.h"
#include "client/ctl/elect/line_channel.h"
#include "client/ctl/go_text.h"
#include "client/ctl/render/run_command.h"

namespace conclave::ctl {
namespace {

constexpr std::chrono::seconds kAnswerTimeout{30};
constexpr int kAnswerPollMs = 50;
constexpr std::size_t kFailureTextMax = 2000;

class ServiceReader : public ReadingCommand {
 public:
  int Run(Tool& tool, const Words& words) override {
    if (words.All().size() != 1) throw Failure(kBadArguments, "config reader takes one name");
    DetachFromService();
    // A service manager sends the service's signals to this process too.
    for (const int signal : {SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2}) std::signal(signal, SIG_IGN);
    const Signals signals;
    // A service of an earlier release may compare the whole line.
    const char* const highest = std::getenv("CONCLAVE_CONFIGURATION_PROTOCOL");
    Notify({"ready", highest != nullptr && std::atoi(highest) >= 2 ? "2" : "1"});
    try {
      RequirePassword(tool.options());
      health().Validate(health());  // the service's own check also uses the other flags
      timeout_ = exec_timeout().value_or(kAnswerTimeout);
      return Follow(tool, words.All()[0], Mode::kInstance, signals);
    } catch (const Failure& failure) {
      Notify({"error", failure.what()});
      return failure.status();
    }
  }

 private:
  absl::StatusOr<std::string> Prepare(const config::Texts& texts, const nlohmann::json& value,
                                      const Signals& signals) override {
    const std::string version = std::to_string(texts.version);
    const absl::Status valid = Ask({"validate", version, value.dump()}, timeout_, signals);
    if (!valid.ok()) return valid;
    return version + " " + value.dump();
  }

  absl::Status Apply(const std::string& prepared, const Signals& signals) override {
    if (prepared.empty()) return absl::OkStatus();
    const std::size_t space = prepared.find(' ');
    return Ask({"apply", prepared.substr(0, space), prepared.substr(space + 1)}, timeout_, signals);
  }

  absl::Status CheckHealth(const Signals& signals) override {
    const absl::Status own = Ask({"check"}, *health().interval, signals);
    return own.ok() ? ReadingCommand::CheckHealth(signals) : own;
  }

  void OnUnavailable(const std::string& cause) override { Notify({"unavailable", cause}); }

  void OnStaleness(const std::string&, const std::optional<ConfigStaleness>& now) override {
    if (!now) return Notify({"current"});
    const std::int64_t since_ms = now->since.time_since_epoch().count();
    Notify({"stale", std::to_string(since_ms), PlainTrouble(now->reason)});
  }

  void OnTrouble(const std::string& trouble) override {
    if (trouble.empty()) return Notify({"trouble"});
    Notify({"trouble", trouble});
  }

  Pause Maintain() override {
    const std::lock_guard lock(mutex_);
    Exchange(/*wait_ms=*/0);
    return {.until_readable = STDIN_FILENO};
  }
  // After a crash of the service, its manager may stop this process before Maintain notices.
  void BeforeLeaving() override { Maintain(); }

  void Notify(const std::vector<std::string>& fields) {
    const std::lock_guard lock(mutex_);
    channel_.Send(fields);
    channel_.Flush();
  }

  // Sends a request after the previous answer, and returns its result. A `limit` of 0 is none.
  absl::Status Ask(const std::vector<std::string>& request, std::chrono::nanoseconds limit,
                   const Signals& signals) {
    const std::lock_guard lock(mutex_);
    const auto began = std::chrono::steady_clock::now();
    for (bool sent = false; !sent || !answer_; Exchange(kAnswerPollMs)) {
      if (IsInterrupted(signals)) return absl::CancelledError("interrupted");
      if (limit.count() != 0 && std::chrono::steady_clock::now() - began > limit) {
        return absl::DeadlineExceededError(fmt::format("the service did not answer `{}` within {}",
                                                       request[0], DurationText(limit)));
      }
      if (!answer_) continue;
      channel_.Send(request);
      answer_.reset();
      sent = true;
    }
    if (answer_->ok()) return *answer_;
    return absl::UnknownError(
        fmt::format("`{}` failed in the service: {}", request[0], std::string(answer_->message())));
  }

  // Writes and reads what it can. Needs the mutex.
  void Exchange(int wait_ms) {
    // A process that the service has forked may keep the pipes open.
    const bool orphaned = getppid() != service_;
    pollfd events[] = {channel_.InputEvent(), channel_.OutputEvent()};
    poll(events, std::size(events), wait_ms);
    if (events[1].revents != 0) channel_.Transmit();
    if (events[0].revents != 0) {
      for (const std::string& line : channel_.Receive()) HandleLine(line);
    }
    if (!closing_ && (channel_.closed() || orphaned)) ExitWithConsumer();
  }

  void HandleLine(const std::string& line) {
    if (line == "close") {
      if (!std::exchange(closing_, true)) kill(getpid(), SIGTERM);  // which ends Follow
      return;
    }
    if (line == "own-check") return SetHasHealthCheck();
    const auto fields = DecodeLine(line);
    if (answer_ || !fields || (line != "ok" && fields->front() != "failed")) {
      channel_.Send({"error", "unexpected line " + Quoted(line.substr(0, 80))});
      channel_.Flush();
      ExitWithConsumer();
    }
    answer_ = line == "ok" ? absl::OkStatus()
                           : absl::UnknownError(fields->back().substr(0, kFailureTextMax));
  }

  const pid_t service_ = getppid();
  std::chrono::nanoseconds timeout_{0};
  std::mutex mutex_;  // for the following
  LineChannel channel_;
  std::optional<absl::Status> answer_ = absl::OkStatus();  // of the last request
  bool closing_ = false;
};

}  // namespace

std::unique_ptr<Command> MakeConfigReader() { return std::make_unique<ServiceReader>(); }

}  // namespace conclave::ctl
