#include "client/ctl/config/reading_command.h"

#include <fmt/chrono.h>
#include <fmt/format.h>
#include <poll.h>
#include <sys/eventfd.h>

#include <array>
#include <atomic>
#include <cstdlib>
#include <ctime>
#include <functional>
#include <mutex>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/match.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "base/posix_scoped_fd.h"
#include "client/core/follow_members.h"
#include "client/ctl/config/names.h"
#include "client/ctl/config/texts.h"
#include "client/ctl/render/run_command.h"
#include "client/ctl/terminal_text.h"
#include "client/ctl/wait.h"
#include "client/documents/schema/secrets.h"

namespace conclave::ctl {
namespace {

// How long the command waits for a server before it starts from the cache.
constexpr std::chrono::seconds kWaitBeforeCache{3};

ConfigLabels LabelsOfFlag(const std::string& flag) {
  ConfigLabels labels;
  const std::vector<std::string> words = absl::StrSplit(flag, ',', absl::SkipEmpty());
  for (const std::string& word : words) {
    const std::size_t equals = word.find('=');
    if (equals == 0 || equals == std::string::npos ||
        !labels.emplace(word.substr(0, equals), word.substr(equals + 1)).second) {
      throw Failure(kBadArguments, "--labels takes distinct labels such as region=eu, not " + word);
    }
  }
  return labels;
}

std::string WhyUnavailable(const ConfigState& state) {
  if (state.refused) return state.refused->reason;
  return state.trouble.empty() ? "no server answered in time" : PlainTrouble(state.trouble);
}

void WarnLines(std::string_view text) { PrintError("Warning: {}\n", VisibleLines(text)); }

}  // namespace

std::string PlainTrouble(const std::string& trouble) {
  std::vector<std::string> lines = absl::StrSplit(trouble, '\n');
  for (std::string& line : lines) {
    if (absl::StrContains(line, "cannot connect to "))
      line = Tool::TextOf(absl::UnavailableError(line));
  }
  return absl::StrJoin(lines, "\n");
}

// Passes the reader's calls to the command. The reader may keep it after the command has returned.
class ReadingCommand::Adapter : public config::Consumer {
 public:
  Adapter(ReadingCommand* command, std::string name, const Signals* signals, bool once)
      : command_(command),
        name_(std::move(name)),
        facts_(command->facts_),
        signals_(signals),
        once_(once),
        policy_{*command->health_.interval, *command->health_.start_period,
                command->health_.retries} {}

  void OnOpen(std::function<void(std::string)> set_note) override {
    set_note_ = std::move(set_note);
  }
  // Only for the thread of Follow, once the reader is open.
  void SetNote(const std::string& note) {
    const config::ServiceFacts now = facts();
    if (note == note_ && now == noted_facts_) return;
    note_ = note;
    noted_facts_ = now;
    set_note_(ForReport(note));
  }

  absl::StatusOr<std::shared_ptr<const void>> Accept(const config::Texts& texts,
                                                     const nlohmann::json& value) override {
    const std::lock_guard lock(mutex_);
    if (IsOver()) return absl::CancelledError("interrupted");
    const config::Secrets secrets(texts.schema);
    // This stays set, because a check or a reload may also quote the previous file.
    if (!once_ && (!secrets.empty() || command_->MayHaveOwnSecrets())) has_secrets_ = true;
    absl::StatusOr<std::string> prepared = command_->Prepare(texts, value, *signals_);
    const bool is_new = std::exchange(rejection_, prepared.status()) != prepared.status();
    if (!prepared.ok()) {
      const absl::Status masked(rejection_.code(),
                                secrets.MaskCopies(std::string(rejection_.message()), value));
      return Reportable(masked, /*log=*/is_new && has_secrets_);  // or else OnRejected logs it all
    }
    return std::make_shared<const std::string>(*std::move(prepared));
  }

  absl::Status Activate(const void* value) override {
    const std::lock_guard lock(mutex_);
    if (once_ || IsOver()) return absl::CancelledError("interrupted");
    try {
      return Reportable(command_->Apply(*static_cast<const std::string*>(value), *signals_),
                        /*log=*/true);
    } catch (const Failure& failure) {
      Fail(failure);
      return absl::CancelledError(failure.what());
    }
  }

  absl::Status CheckHealth() override {
    const std::lock_guard lock(mutex_);
    if (IsOver()) return absl::CancelledError("interrupted");
    const absl::Status status = command_->CheckHealth(*signals_);
    const bool passed_before = std::exchange(check_passed_, status.ok());
    if (status.ok() && !passed_before) PrintNotice("the health check passes");
    return Reportable(status, /*log=*/passed_before);
  }
  config::HealthPolicy health_policy() const override { return policy_; }

  config::ServiceFacts facts() const override {
    const std::lock_guard lock(facts_->mutex);
    return facts_->value;
  }

  void OnStaleness(const std::optional<ConfigStaleness>& now) override {
    const std::lock_guard lock(mutex_);
    if (!once_ && !IsOver()) command_->OnStaleness(name_, now);
  }

  void OnTrouble(const std::string& trouble) override {
    const std::lock_guard lock(mutex_);
    if (!once_ && !IsOver()) command_->OnTrouble(trouble);
  }

  void OnRejected(const std::string& reason) override {
    if (!once_) WarnLines("refused: " + reason);
  }

  void OnReadError(const absl::Status& error, bool was_read) override {
    const std::lock_guard lock(mutex_);
    if (IsMistakeAtStart(error) && !was_read) Fail(Failure(kError, Tool::TextOf(error)));
  }

  // Returns a descriptor that is readable after a failure that ends the command.
  int failed_fd() const { return failed_.get(); }
  // Waits for a call in progress, and cancels later ones. Returns the failure, if there was one.
  std::optional<Failure> Close() {
    const std::lock_guard lock(mutex_);
    command_ = nullptr;
    return failure_;
  }

 private:
  bool IsOver() const { return command_ == nullptr || failure_ || IsInterrupted(*signals_); }
  // Errors have the form "what failed: details". Programs quote parts of a secret, which no mask
  // can find, so the details stay out of the store.
  std::string ForReport(const std::string& error) const {
    const std::size_t details = error.find(": ");
    if (!has_secrets_ || details == std::string::npos) return error;
    return error.substr(0, details) + " (the details may quote a secret; see the instance's log)";
  }
  absl::Status Reportable(const absl::Status& status, bool log) const {
    if (status.ok() || absl::IsCancelled(status)) return status;
    if (log) WarnLines(std::string(status.message()));
    return {status.code(), ForReport(std::string(status.message()))};
  }
  void Fail(const Failure& failure) {
    failure_ = failure;
    eventfd_write(failed_.get(), 1);
  }

  std::mutex mutex_;
  ReadingCommand* command_;
  const std::string name_;
  const std::shared_ptr<const SharedFacts> facts_;
  const Signals* const signals_;
  const bool once_;
  const config::HealthPolicy policy_;
  std::atomic<bool> has_secrets_ = false;
  absl::Status rejection_;  // by the last call of Prepare
  bool check_passed_ = true;
  std::optional<Failure> failure_;
  std::function<void(std::string)> set_note_;
  std::string note_;
  config::ServiceFacts noted_facts_;
  const ScopedFd failed_{eventfd(0, EFD_CLOEXEC)};
};

void ReadingCommand::AddFlags(Flags& flags) {
  flags.Text("--layers", layers_, "apply these layers in order");
  flags.Text("--instance", instance_, "name in `config status` and rollouts; default: host name");
  flags.Text("--labels", labels_, "labels for rollouts, such as region=eu,tier=web");
  flags.Text("--cache-dir", cache_dir_,
             "keep the last good version here, to start without servers");
  flags.Seconds("--exec-timeout", exec_timeout_,
                "time limit of each command; 0: none; default: 30s, but none for watch");
  flags.Texts("--health-check", health_.commands,
              "report `failing` when this shell command keeps failing");
  flags.Seconds("--health-interval", health_.interval,
                "time between checks, and the time limit of each");
  flags.Number("--health-retries", health_.retries,
               "failed checks after which the service is failing");
  flags.Seconds("--health-start-period", health_.start_period,
                "ignore failures for this time after a reload, until the first success");
}

void ReadingCommand::OnStaleness(const std::string& name,
                                 const std::optional<ConfigStaleness>& now) {
  if (!now) return PrintNotice(name + " is current again");
  const std::time_t since = std::chrono::system_clock::to_time_t(now->since);
  WarnLines(fmt::format("{} is stale since {:%FT%TZ}: {}", name, fmt::gmtime(since),
                        PlainTrouble(now->reason)));
}

void ReadingCommand::SetHasHealthCheck() {
  const std::lock_guard lock(facts_->mutex);
  facts_->value.has_health_check = true;
}

void ReadingCommand::SetOverwritten(const std::string& text) {
  {
    const std::lock_guard lock(facts_->mutex);
    if (std::exchange(facts_->value.overwritten, text) == text) return;
  }
  if (!text.empty()) WarnLines(text);
}

void ReadingCommand::ExitWithConsumer() { std::_Exit(kIo); }

const std::optional<std::chrono::nanoseconds>& ReadingCommand::exec_timeout() const {
  if (exec_timeout_ && exec_timeout_->count() < 0) {
    throw Failure(kBadArguments, "--exec-timeout must not be negative");
  }
  return exec_timeout_;
}

int ReadingCommand::Follow(Tool& tool, const std::string& name, Mode mode, const Signals& signals) {
  const bool once = mode == Mode::kOnce;
  auto timeout = std::chrono::ceil<std::chrono::milliseconds>(tool.options().command_timeout);
  if (!once && timeout > kWaitBeforeCache) timeout = kWaitBeforeCache;
  // With a fallback the reader stays open until there is a usable version.
  internal::ConfigRequest request{.name = name,
                                  .layers = absl::StrSplit(layers_, ',', absl::SkipEmpty()),
                                  .instance = instance_,
                                  .labels = LabelsOfFlag(labels_),
                                  .cache_dir = cache_dir_,
                                  .fallback = std::make_shared<const std::string>(),
                                  .start_timeout = timeout};
  if (!health_.commands.empty()) SetHasHealthCheck();
  const auto adapter = std::make_shared<Adapter>(this, name, &signals, once);
  const absl::Cleanup close_adapter = [&] {
    adapter->Close();
    // The signal was left pending until now, so that running commands could see it.
    while (signals.Take()) continue;
  };
  const auto presence =
      mode == Mode::kInstance ? config::Presence::kInstance : config::Presence::kObserver;
  if (!once) core::FollowCheckedMembers(tool.client());
  Pollable opening(config::OpenWithConsumer(tool.client(), std::move(request), adapter, presence));
  std::array<pollfd, 3> events{
      {{signals.fd(), POLLIN, 0}, {adapter->failed_fd(), POLLIN, 0}, {opening.fd(), POLLIN, 0}}};
  while (poll(events.data(), events.size(), -1) <= 0) continue;
  std::optional<internal::ConfigHandle> reader;
  if (events[2].revents != 0) {
    absl::StatusOr<internal::ConfigHandle> opened = opening.Take();
    if (!opened.ok()) FailConfig(opened.status());
    reader.emplace(*std::move(opened));
    const ConfigState state = reader->state();
    if (state.source == ConfigSource::kFile) {
      Warn(fmt::format("using version {} of {} from the cache", state.version, name));
    }
    if (!once && state.refused && SaysNotStored(state.refused->reason, name)) {
      Warn(fmt::format("waiting for the document {}{}", name, NameSuggestion(tool.client(), name)));
    }
    if (state.source == ConfigSource::kFallback) OnUnavailable(WhyUnavailable(state));
  }
  for (std::string warned; reader && !once;) {
    const std::string trouble = reader->state().trouble;
    if (std::exchange(warned, trouble) != trouble && !trouble.empty())
      WarnLines(PlainTrouble(trouble));
    const Pause pause = Maintain();
    adapter->SetNote(pause.note);
    events[2] = {pause.until_readable, POLLIN, 0};
    poll(events.data(), events.size(), static_cast<int>(pause.longest.count()));
    if (events[0].revents != 0 || events[1].revents != 0) break;
  }
  const std::optional<Failure> failure = adapter->Close();
  BeforeLeaving();
  if (failure) throw Failure(*failure);
  if (!once) return kDone;
  if (!reader || IsInterrupted(signals)) throw Failure(kInterrupted, "interrupted");
  return ApplyOnce(*reader, name, signals);
}

int ReadingCommand::ApplyOnce(const internal::ConfigHandle& reader, const std::string& name,
                              const Signals& signals) {
  const ConfigState state = reader.state();
  const bool unreachable = state.source == ConfigSource::kFallback && !state.refused;
  if (!unreachable && !state.trouble.empty()) WarnLines(PlainTrouble(state.trouble));
  const absl::Status applied =
      Apply(*std::static_pointer_cast<const std::string>(reader.Get()), signals);
  if (!applied.ok()) {
    throw Failure(absl::IsCancelled(applied) ? kInterrupted : kError,
                  std::string(applied.message()));
  }
  if (unreachable) {
    throw Failure(kBadConnection, fmt::format("cannot read {}, and no cached version is usable: {}",
                                              name, WhyUnavailable(state)));
  }
  if (state.refused) throw Failure(kInvalidInput, state.refused->reason);
  return kDone;
}

}  // namespace conclave::ctl
