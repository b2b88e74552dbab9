#include <fcntl.h>
#include <fmt/format.h>
#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <iostream>
#include <list>
#include <memory>
#include <mutex>
#include <stdexcept>
#include <thread>

#include "absl/strings/str_join.h"
#include "base/posix_launcher.h"
#include "base/text.h"
#include "client/core/follow_members.h"
#include "client/core/outcome.h"
#include "client/core/restore_detector.h"
#include "client/ctl/command.h"
#include "client/ctl/go_text.h"
#include "client/ctl/key_range.h"
#include "client/ctl/terminal_text.h"
#include "client/ctl/typed_lines.h"
#include "client/ctl/watch_stream.h"

extern char** environ;
#include <CLI/CLI.hpp>

namespace conclave::ctl {
namespace {

constexpr std::chrono::milliseconds kPauseAfterLoss{200};
// A new token can be rejected too if users change meanwhile, but not many times in a row.
constexpr int kRejectedTokensMax = 5;

std::string Variable(const char* name) {
  const char* const value = std::getenv(name);
  return value == nullptr ? "" : value;
}

std::string KindOf(const wire::Event& event) {
  return event.type() == wire::Event::DELETE ? "DELETE" : "PUT";
}

// Runs the command for one event and waits for it.
void RunFor(const wire::Event& event, std::int64_t revision,
            const std::vector<std::string>& command) {
  std::vector<std::string> variables{fmt::format("ETCD_WATCH_REVISION={}", revision),
                                     "ETCD_WATCH_EVENT_TYPE=" + Quoted(KindOf(event)),
                                     "ETCD_WATCH_KEY=" + Quoted(event.kv().key()),
                                     "ETCD_WATCH_VALUE=" + Quoted(event.kv().value())};
  for (char** variable = environ; *variable != nullptr; ++variable) {
    if (!std::string_view(*variable).starts_with("ETCD_WATCH_")) variables.emplace_back(*variable);
  }
  Launcher launcher;
  launcher.SetEnvironment(std::move(variables));
  launcher.Open("/dev/null", O_RDONLY, STDIN_FILENO);
  pid_t child = 0;
  const int error = launcher.Start(command[0], command, child);
  int state = 0;
  if (error == 0) waitpid(child, &state, 0);
  if (error == 0 && state == 0) return;
  std::vector<std::string> quoted;
  for (const std::string& argument : command) quoted.push_back(Quoted(argument));
  const std::string why = error != 0 ? std::strerror(error)
                          : WIFEXITED(state)
                              ? fmt::format("exit status {}", WEXITSTATUS(state))
                              : fmt::format("signal: {}", strsignal(WTERMSIG(state)));
  throw Failure(kError, fmt::format("command [{}] error ({})", absl::StrJoin(quoted, " "), why));
}

// One watch, until the store ends it. After a lost connection it goes on where it was.
class Following {
 public:
  Following(Tool& tool, std::mutex& printing, wire::WatchCreateRequest request,
            std::vector<std::string> command)
      : client_(tool.client()),
        tool_(tool),
        printing_(printing),
        request_(std::move(request)),
        command_(std::move(command)) {}

  void Run() {
    core::FollowCheckedMembers(client_);
    int rejected_tokens = 0;
    while (true) {
      const std::shared_ptr<WatchStream> stream = Open();
      while (true) {
        const auto message = stream->Next();
        if (absl::IsCancelled(message.status())) return;  // the tool ends
        if (stream->TokenWasRejected() && ++rejected_tokens <= kRejectedTokensMax) break;
        if (message.ok() && message->has_value()) {
          rejected_tokens = 0;
          wire::WatchResponse answer;
          if (!answer.ParseFromString(**message)) {
            throw Failure(kError, "cannot parse a watch response");
          }
          if (IsLimitedReconnect(answer)) break;
          NamespaceOf(client_).RemoveFrom(answer);
          if (!Tell(answer)) return;
          continue;
        }
        if (!message.ok() && !IsLoss(message.status())) tool_.Fail(message.status());
        break;
      }
      std::this_thread::sleep_for(kPauseAfterLoss);
    }
  }

  // Any thread. Of a watch that has lost its connection nobody hears.
  void AskProgress() {
    const std::lock_guard<std::mutex> lock(opening_);
    if (stream_ != nullptr) stream_->AskProgress();
  }

 private:
  std::shared_ptr<WatchStream> Open() {
    const std::lock_guard<std::mutex> lock(opening_);
    stream_ = std::make_shared<WatchStream>(client_, request_);
    return stream_;
  }

  // Returns true if the watch should be opened again. A rejection at the start is reported instead.
  bool IsLoss(const absl::Status& status) const {
    if (absl::IsCancelled(status)) return false;
    return restores_.mark().revision > 0 ? core::IsTemporary(status) : core::IsPassing(status);
  }

  // Returns true if a rate limit has canceled a watch that was established before.
  bool IsLimitedReconnect(const wire::WatchResponse& answer) const {
    return answer.canceled() && restores_.mark().revision > 0 &&
           core::IsRateLimited(absl::ResourceExhaustedError(answer.cancel_reason()));
  }

  // False: that was the last one.
  bool Tell(const wire::WatchResponse& answer) {
    if (answer.created() && WasRestored(answer.header())) {
      PrintError("watch was canceled ({})\n", MessageOf(core::RestoredError()));
      return false;
    }
    const std::lock_guard<std::mutex> lock(printing_);
    restores_.Observe(answer.header());
    if (answer.canceled()) {
      PrintError("watch was canceled ({})\n", ReasonOf(answer));
      tool_.printer().Watch(answer);
      return false;
    }
    if (answer.created()) {
      if (request_.start_revision() == 0) GoOnAfter(answer.header().revision());
      return true;
    }
    if (answer.events().empty()) {
      Print(fmt::format("progress notify: {}\n", answer.header().revision()));
      GoOnAfter(answer.header().revision());
    }
    tool_.printer().Watch(answer);
    for (const wire::Event& event : answer.events()) {
      if (!command_.empty()) RunFor(event, answer.header().revision(), command_);
      GoOnAfter(event.kv().mod_revision());
    }
    return true;
  }

  // Returns true if the cluster behind a new stream has lost revisions that this watch has seen.
  bool WasRestored(const wire::ResponseHeader& header) {
    const core::RestoreDetector::Mark before = restores_.mark();
    restores_.Observe(header);
    // The member may only lag behind. A linearizable read tells.
    while (restores_.count() == 0 && header.revision() < before.revision) {
      const std::string key = request_.key().empty() ? Keys::All().first() : request_.key();
      const absl::StatusOr<Listing> now = client_.List(key, {.count_only = true}).Wait();
      if (now.ok()) return now->revision < before.revision;
      if (!IsLoss(now.status())) break;
      std::this_thread::sleep_for(kPauseAfterLoss);
    }
    return restores_.count() > 0;
  }

  void GoOnAfter(std::int64_t revision) {
    if (revision >= request_.start_revision()) request_.set_start_revision(revision + 1);
  }

  static std::string ReasonOf(const wire::WatchResponse& answer) {
    if (answer.compact_revision() != 0) {
      return "etcdserver: mvcc: required revision has been compacted";
    }
    return answer.cancel_reason().empty()
               ? "etcdserver: mvcc: required revision is a future revision"
               : answer.cancel_reason();
  }

  const Client client_;
  Tool& tool_;
  std::mutex& printing_;
  wire::WatchCreateRequest request_;
  const std::vector<std::string> command_;
  core::RestoreDetector restores_;
  std::mutex opening_;
  std::shared_ptr<WatchStream> stream_;
};

// The watches of the interactive mode. They end when this does.
class Followings {
 public:
  explicit Followings(Tool& tool) : tool_(tool) {}
  ~Followings() {
    tool_.client().Close();
    for (std::thread& thread : threads_) thread.join();
  }
  Followings(const Followings&) = delete;
  Followings& operator=(const Followings&) = delete;

  void Begin(const wire::WatchCreateRequest& request, const std::vector<std::string>& command) {
    Following& following = all_.emplace_back(tool_, printing_, request, command);
    threads_.emplace_back([&following] {
      try {
        following.Run();
      } catch (const Failure& failure) {
        PrintError("Error: {}\n", failure.what());
      }
    });
  }
  void AskProgress() {
    for (Following& following : all_) following.AskProgress();
  }

 private:
  Tool& tool_;
  std::mutex printing_;
  std::list<Following> all_;
  std::vector<std::thread> threads_;
};

class Watch : public Command {
 public:
  void AddFlags(Flags& flags) override {
    flags.Switch("-i,--interactive", interactive_, "read watches from the standard input");
    flags.Switch("--prefix", prefix_, "watch all keys that begin with <key>");
    flags.Number("--rev", revision_, "begin at this revision");
    flags.Switch("--prev-kv", previous_, "also print the previous key and value");
    flags.Switch("--progress-notify", progress_, "print the current revision periodically");
  }

  int Run(Tool& tool, const Words& words) override {
    if (Variable("ETCDCTL_WATCH_KEY").empty() && !Variable("ETCDCTL_WATCH_RANGE_END").empty()) {
      throw Failure(kBadArguments, "ETCDCTL_WATCH_KEY is empty but got ETCDCTL_WATCH_RANGE_END=" +
                                       Quoted(Variable("ETCDCTL_WATCH_RANGE_END")));
    }
    if (interactive_) return ReadLines(tool);
    const wire::WatchCreateRequest request = RequestFor(KeysOf(words));
    tool.printer();
    CheckConnection(tool);
    std::mutex printing;
    Following(tool, printing, request, words.after).Run();
    throw Failure(kInterrupted, "watch is canceled by the server");
  }

 private:
  static std::vector<std::string> KeysOf(const Words& words) {
    std::vector<std::string> keys = words.before;
    if (words.separated && words.after.empty()) {
      throw Failure(kBadArguments, "bad number of arguments (found separator --, but no commands)");
    }
    if (const std::string key = Variable("ETCDCTL_WATCH_KEY"); !key.empty()) {
      if (!keys.empty()) {
        throw Failure(kBadArguments, "bad number of arguments (found conflicting environment key)");
      }
      keys = {key};
      const std::string end = Variable("ETCDCTL_WATCH_RANGE_END");
      if (!end.empty()) keys.push_back(end);
    }
    if (keys.empty() || keys.size() > 2) throw Failure(kBadArguments, "bad number of arguments");
    return keys;
  }

  wire::WatchCreateRequest RequestFor(const std::vector<std::string>& keys) const {
    if (keys.size() == 2 && prefix_) {
      throw Failure(kBadArguments, "`range_end` and `--prefix` are mutually exclusive");
    }
    wire::WatchCreateRequest request;
    request.set_key(keys[0]);
    if (keys.size() == 2) request.set_range_end(keys[1]);
    if (prefix_) {
      request.set_range_end(EndOfPrefix(keys[0]));
      if (keys[0].empty()) request.set_key(kNoLimit);
    }
    request.set_start_revision(revision_);
    request.set_prev_kv(previous_);
    request.set_progress_notify(progress_);
    return request;
  }

  // A watch waits for as long as it takes, but nobody should wait for a store that is not there.
  static void CheckConnection(Tool& tool) {
    const auto patience = std::chrono::ceil<std::chrono::milliseconds>(tool.options().dial_timeout);
    const auto answer = Tool::CallOn<wire::StatusResponse>(
        tool.client().WithTimeout(patience), "Maintenance/Status", wire::StatusRequest());
    if (absl::IsDeadlineExceeded(answer.status()) || absl::IsUnavailable(answer.status())) {
      tool.Fail(answer.status(), kBadConnection);
    }
  }

  // Each line begins a watch of its own, which goes on beside the others, or asks how far all are.
  static int ReadLines(Tool& tool) {
    tool.printer();
    Followings followings(tool);
    for (std::string line; std::getline(std::cin, line) && !std::cin.eof();) {
      const std::vector<std::string> words = SplitTypedLine(line);
      if (words.empty()) {
        PrintError("Invalid command: {} (watch and progress supported)\n", line);
      } else if (words[0] == "progress") {
        followings.AskProgress();
      } else if (words[0] != "watch") {
        PrintError("Invalid command {} (only support watch)\n", line);
      } else if (words.size() < 2 && Variable("ETCDCTL_WATCH_KEY").empty()) {
        PrintError("Invalid command {} (command type or key is not provided)\n", line);
      } else {
        BeginTyped(line, {words.begin() + 1, words.end()}, followings);
      }
    }
    throw Failure(kInvalidInput, "error reading watch request line: EOF");
  }

  static std::vector<std::string> SplitTypedLine(const std::string& line) {
    try {
      return SplitWords(line);
    } catch (const std::invalid_argument& error) {
      throw Failure(kInvalidInput, error.what());
    }
  }

  static void BeginTyped(const std::string& line, const std::vector<std::string>& arguments,
                         Followings& followings) {
    Watch watch;
    CLI::App app("", "watch");
    Flags flags(app);
    watch.AddFlags(flags);
    Words words;
    try {
      words = ParseFlags(app, arguments);
    } catch (const Failure& failure) {
      throw Failure(kBadArguments, failure.what());
    }
    const std::vector<std::string> keys = KeysOf(words);
    try {
      followings.Begin(watch.RequestFor(keys), words.after);
    } catch (const Failure& failure) {
      PrintError("Invalid command {} ({})\n", line, failure.what());
    }
  }

  bool interactive_ = false;
  bool prefix_ = false;
  std::int64_t revision_ = 0;
  bool previous_ = false;
  bool progress_ = false;
};

}  // namespace

std::vector<CommandEntry> WatchCommands() {
  return {{"watch", "[key [range_end]] [-- command ...]",
           "Prints changes to keys, or runs a command for each", Make<Watch>}};
}

}  // namespace conclave::ctl
