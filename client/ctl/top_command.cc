#include <poll.h>
#include <termios.h>
#include <unistd.h>

#include <chrono>
#include <cstdlib>
#include <iterator>

#include "client/ctl/command.h"
#include "client/ctl/commands.h"
#include "client/ctl/go_text.h"
#include "client/ctl/guard/signals.h"
#include "client/ctl/terminal_text.h"
#include "client/ctl/top/cluster_view.h"
#include "client/ctl/top/members.h"

namespace conclave::ctl {
namespace {

// Reads single keys, which do not appear on the terminal. Ctrl-Z would leave it in disorder.
class SingleKeys {
 public:
  SingleKeys() : terminal_(tcgetattr(STDIN_FILENO, &before_) == 0) {
    if (!terminal_) return;
    termios single = before_;
    single.c_lflag &= ~static_cast<tcflag_t>(ICANON | ECHO);
    single.c_cc[VMIN] = 0;
    single.c_cc[VTIME] = 0;
    single.c_cc[VSUSP] = _POSIX_VDISABLE;
    tcsetattr(STDIN_FILENO, TCSANOW, &single);
  }
  ~SingleKeys() {
    if (terminal_) tcsetattr(STDIN_FILENO, TCSANOW, &before_);
  }
  SingleKeys(const SingleKeys&) = delete;
  SingleKeys& operator=(const SingleKeys&) = delete;

  // -1, which poll ignores, if the standard input is no terminal.
  int fd() const { return terminal_ ? STDIN_FILENO : -1; }
  // Whether somebody wants to leave: by a q, or because the terminal is gone.
  bool WantsToLeave() const {
    char key = 0;
    return terminal_ && (read(STDIN_FILENO, &key, 1) <= 0 || key == 'q');
  }

 private:
  termios before_{};
  const bool terminal_;
};

class Top : public Command {
 public:
  void AddFlags(Flags& flags) override {
    flags.Duration("--interval", interval_, "time between samples");
    flags.Number("--count", count_, "exit after this many samples; default 1 without a terminal");
  }

  int Run(Tool& tool, const Words&) override {
    const std::string& format = tool.options().format;
    const bool as_json = format == "json";
    if (!as_json && format != "simple" && format != "table") {
      throw Failure(kBadFeature, Quoted(format) + " is not an output format of top",
                    "Use simple, json or table.");
    }
    if (interval_ <= std::chrono::nanoseconds(0)) {
      throw Failure(kBadArguments, "--interval must be more than 0");
    }
    const Signals signals;
    tool.client();  // asks for a password before the screen is taken
    if (as_json || !IsLive(STDOUT_FILENO)) return Print(tool, signals, as_json);
    ShowLive(tool, signals);
    // Without waiting for members that do not answer.
    std::_Exit(kDone);
  }

 private:
  int Print(Tool& tool, const Signals& signals, bool as_json) {
    Members members(tool);
    pollfd ends{signals.fd(), POLLIN, 0};
    const auto interrupted = [&ends] { return poll(&ends, 1, 0) > 0; };
    std::vector<MemberSample> before = members.Look(interrupted);
    for (std::int64_t left = std::max<std::int64_t>(count_, 1); left > 0; --left) {
      const auto pause = std::chrono::ceil<std::chrono::milliseconds>(interval_);
      if (poll(&ends, 1, static_cast<int>(pause.count())) > 0) return kInterrupted;
      std::vector<MemberSample> now = members.Look(interrupted);
      const ClusterView view = Compare(before, now);
      if (view.answering == 0) {
        throw Failure(kBadConnection, "no member answers: " + now.at(0).error, now.at(0).advice);
      }
      if (as_json) {
        PrintJsonText(JsonOf(view));
      } else {
        LiveText(LiveText::Place::kInline).Show(LinesOf(view));
      }
      before = std::move(now);
    }
    return kDone;
  }

  void ShowLive(Tool& tool, const Signals& signals) const {
    // Not destroyed: that would wait for members that do not answer.
    auto& members = *new Members(tool);
    const SingleKeys keys;
    LiveText table(LiveText::Place::kWholeScreen);
    pollfd events[] = {{signals.fd(), POLLIN, 0}, {keys.fd(), POLLIN, 0}};
    const auto ended = [&](int patience_ms) {
      poll(events, std::size(events), patience_ms);
      return events[0].revents != 0 || (events[1].revents != 0 && keys.WantsToLeave());
    };
    std::vector<MemberSample> before;
    for (std::int64_t shown = 0; count_ <= 0 || shown < count_; ++shown) {
      const auto next = std::chrono::steady_clock::now() + interval_;
      bool leave = false;
      std::vector<MemberSample> now = members.Look([&] { return leave = leave || ended(0); });
      if (leave) return;
      const std::vector<std::string> lines = LinesOf(Compare(before, now));
      table.Show(lines);
      before = std::move(now);
      TerminalSize size = SizeOf(STDOUT_FILENO);
      while (std::chrono::steady_clock::now() < next) {
        constexpr int kStepMs = 50;
        if (ended(kStepMs)) return;
        const TerminalSize fresh = SizeOf(STDOUT_FILENO);
        if (fresh.columns == size.columns && fresh.rows == size.rows) continue;
        size = fresh;
        table.Show(lines);
      }
    }
  }

  std::chrono::nanoseconds interval_ = std::chrono::seconds(1);
  std::int64_t count_ = 0;
};

}  // namespace

std::vector<CommandEntry> TopCommands() {
  return {{"status", "", "Summarizes the health of the cluster", MakeStatusCommand},
          {"top", "", "Shows the load of each member, continuously", Make<Top>},
          {"doctor", "", "Looks for faults in the cluster, and names their remedies",
           MakeDoctorCommand},
          {"usage", "", "Shows the number and size of the keys by prefix", MakeUsageCommand}};
}

}  // namespace conclave::ctl
