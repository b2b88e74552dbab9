// Implements conclave::raft::Node: validates the options, owns the threads, and passes each call to
// the Member on the main event loop.
#include <fmt/format.h>

#include <atomic>
#include <csignal>
#include <exception>
#include <future>
#include <mutex>
#include <optional>
#include <random>
#include <set>
#include <thread>
#include <utility>

#include "base/check.h"
#include "base/net/address.h"
#include "base/net/container_limits.h"
#include "base/posix_clock.h"
#include "base/posix_executor.h"
#include "base/posix_file_system.h"
#include "conclave/raft.h"
#include "raft/library/member.h"
#include "raft/library/recovery.h"
#include "raft/library/security.h"
#include "raft/library/snapshot_saver.h"
#include "raft/library/tcp_network.h"

namespace conclave::raft {

using library::Reply;
using Purpose = library::Storage::Purpose;
using Result = library::Member::Result;

namespace {

absl::Status CheckAddress(const std::string& address) {
  const absl::StatusOr<server::SocketUrl> url = server::ParseSocketUrl("http://" + address);
  if (url.ok() && url->port != 0) return absl::OkStatus();
  return absl::InvalidArgumentError(
      fmt::format("invalid address \"{}\": expected host:port or [IPv6 address]:port", address));
}

absl::Status CheckMember(uint64_t id, const std::string& address) {
  return id == 0 ? absl::InvalidArgumentError("a member's ID must not be 0")
                 : CheckAddress(address);
}

absl::Status CheckOptions(const Options& options) {
  using std::chrono::hours;
  using std::chrono::milliseconds;
  std::set<std::string> addresses;
  for (const auto& [id, address] : options.members) {
    if (absl::Status status = CheckMember(id, address); !status.ok()) return status;
    addresses.insert(address);
  }
  const std::pair<bool, const char*> rules[] = {
      {options.members.contains(options.id), "Options::members must contain Options::id"},
      {addresses.size() == options.members.size(), "two members have the same address"},
      {!options.join || options.members.size() > 1, "Options::join needs another member's address"},
      {!options.directory.empty(), "Options::directory is empty"},
      {options.election_timeout >= milliseconds(50) && options.election_timeout <= hours(1),
       "Options::election_timeout must be between 50 ms and one hour"},
      {options.request_timeout > milliseconds(0) && options.request_timeout <= hours(24),
       "Options::request_timeout must be between 1 ms and one day"},
      {library::SnapshotInterval::Of(options).log_percent <= 10'000,
       "Options::snapshot_log_percent must be at most 10000"}};
  for (const auto& [holds, message] : rules) {
    if (!holds) return absl::InvalidArgumentError(message);
  }
  return options.listen.empty() ? absl::OkStatus() : CheckAddress(options.listen);
}

absl::Status CheckSize(std::string_view command) {
  if (command.size() <= Node::kCommandBytesMax) return absl::OkStatus();
  return absl::InvalidArgumentError(fmt::format("the command has {} bytes, and the limit is {}",
                                                command.size(), Node::kCommandBytesMax));
}

uint64_t RandomSeed() {
  std::random_device random;
  return (uint64_t{random()} << 32) | random();
}

// Returns a thread that leaves the program's signals to the program's threads. The threads that it
// starts inherit that.
std::unique_ptr<PosixExecutor> StartThread(const std::string& name,
                                           Scheduling scheduling = Scheduling::kUsual) {
  sigset_t blocked;
  sigset_t before;
  sigfillset(&blocked);
  for (const int own : {SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGPROF, SIGSEGV, SIGSYS, SIGTRAP})
    sigdelset(&blocked, own);
  pthread_sigmask(SIG_BLOCK, &blocked, &before);
  auto thread = std::make_unique<PosixExecutor>(name, scheduling);
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  return thread;
}

// Runs `work` on `executor`, blocks until it has run, and returns its result.
template <typename Work>
auto RunOn(Executor& executor, Work work) {
  std::packaged_task<decltype(work())()> task(std::move(work));
  auto done = task.get_future();
  executor.Post(std::move(task));
  return done.get();
}

}  // namespace

class Node::Impl {
 public:
  explicit Impl(Options options) : options_(std::move(options)) {
    apply_thread_ = RunOn(*apply_, [] { return std::this_thread::get_id(); });
    host_.replica.seed = RandomSeed();
    server::SnapshotSourceOptions& source = host_.replica.snapshot_source;
    source.hurried_chunk_bytes_max = 8 << 20;
    source.held_back_bytes_ceiling = server::UsableMemory(server::ReadMemoryLimit()) / 4;
  }
  ~Impl() { Stop(); }

  absl::Status Create() {
    return WithNetwork([this] { return storage_->Open(host_, Purpose::kCreate); });
  }

  absl::StatusOr<uint64_t> Recover() {
    return WithNetwork([this] { return library::RecoverCluster(host_, *storage_); });
  }

  absl::Status Start(StateMachine* user) {
    return WithNetwork([this, user] {
      absl::Status status = storage_->Open(host_, Purpose::kStart);
      if (status.ok())
        status = RunOn(*apply_, [&] { return library::LoadState(host_, *storage_, *user); });
      if (!status.ok()) return status;
      member_ = std::make_unique<library::Member>(host_, storage_.get(), user);
      loop_->RunTurn(Duration::zero());  // updates Now, so that the election timeout starts here
      status = member_->Start();
      running_ = status.ok();
      if (running_) main_->Post([this] { loop_->Run(); });
      return status;
    });
  }

  void Stop() {
    CHECK_MSG(!OnApplyThread(), "a node cannot be stopped or destroyed on its apply thread");
    std::call_once(stop_once_, [this] { StopThreads(); });
  }

  // Submits a command whose result goes to `done` on the apply thread, unless it returns an error.
  absl::Status Submit(std::string_view command, std::optional<Term> term,
                      std::function<void(Result)> done) {
    if (absl::Status status = CheckSize(command); !status.ok()) return status;
    const size_t weight = command.size() + kCallbackBytes;
    if (pending_bytes_.fetch_add(weight) + weight > kPendingBytesMax) {
      pending_bytes_ -= weight;
      return ErrorValues().too_many_requests;
    }
    auto deliver = [this, weight, done = std::move(done)](Result result) mutable {
      apply_->Post([this, weight, done = std::move(done), result = std::move(result)]() mutable {
        pending_bytes_ -= weight;
        if (done) done(std::move(result));
      });
    };
    const bool posted =
        Post([this, text = std::string(command), term, deliver = std::move(deliver)]() mutable {
          member_->Submit(text, term, Reply<Result>(std::move(deliver)));
        });
    if (posted) return absl::OkStatus();
    pending_bytes_ -= weight;
    return library::Stopped();
  }

  // Calls `request` on the main event loop, and blocks until its reply has been called or
  // destroyed.
  template <typename T, typename Request>
  T Await(Request request) {
    std::promise<T> promise;
    std::future<T> result = promise.get_future();
    Reply<T> reply(
        [promise = std::move(promise)](T value) mutable { promise.set_value(std::move(value)); });
    Post([request = std::move(request), reply = std::move(reply)]() mutable {
      request(std::move(reply));
    });
    return result.get();
  }

  // Like Await, for a request that needs the apply thread.
  template <typename T, typename Request>
  T Call(Request request) {
    if (!OnApplyThread()) return Await<T>(std::move(request));
    return absl::FailedPreconditionError(
        "this call would block the apply thread; use Submit with a callback, or another thread");
  }

  Result Submit(std::string_view command, std::optional<Term> term) {
    if (absl::Status status = CheckSize(command); !status.ok()) return status;
    return Call<Result>(
        [&](Reply<Result> reply) { member_->Submit(command, term, std::move(reply)); });
  }

  absl::Status Read(bool linearizable, const std::function<void()>& query) {
    std::exception_ptr thrown;
    const auto guarded = [&] {
      try {
        query();
      } catch (...) {  // tidy: allow(exceptions) it is the user's, and goes back to the user
        thrown = std::current_exception();
      }
    };
    absl::Status status = Call<absl::Status>(
        [&](Reply<absl::Status> reply) { member_->Read(linearizable, guarded, std::move(reply)); });
    if (thrown) std::rethrow_exception(thrown);
    return status;
  }

  absl::Status Add(uint64_t id, const std::string& address, bool learner) {
    if (absl::Status status = CheckMember(id, address); !status.ok()) return status;
    const auto add = [&](Reply<Result> reply) {
      member_->Add(NodeId(id), address, learner, std::move(reply));
    };
    return Call<Result>(add).status();
  }

  // Returns a value of the member, or an empty one after Stop.
  template <typename T>
  T Get(T (library::Member::*get)() const) {
    using Found = absl::StatusOr<T>;
    return Await<Found>([&](Reply<Found> reply) { reply((member().*get)()); }).value_or(T());
  }

  uint64_t id() const { return options_.id; }
  // Only for tasks of the main event loop.
  library::Member& member() { return *member_; }

 private:
  // Bound the commands whose callbacks have not run yet, which may wait behind a long Save.
  static constexpr size_t kPendingBytesMax = 256 << 20;
  static constexpr size_t kCallbackBytes = 4 << 10;

  // Validates the options and creates the network. Then runs `work` on the main thread.
  template <typename Work>
  std::invoke_result_t<Work> WithNetwork(Work work) {
    return RunOn(*main_, [&]() -> std::invoke_result_t<Work> {
      if (absl::Status status = CheckOptions(options_); !status.ok()) return status;
      std::unique_ptr<server::TransportSecurity> security;
      if (options_.security != nullptr) {
        auto opened = options_.security->Open([this](std::string_view line) { host_.Log(line); });
        if (!opened.ok()) return opened.status();
        security = *std::move(opened);
      }
      network_ = std::make_unique<library::TcpNetwork>(loop_.get(), options_, std::move(security));
      host_.network = network_.get();
      return work();
    });
  }

  // Pauses a thread that has found no free file descriptor. Returns true if it should retry.
  bool WaitForDescriptor() {
    if (!running_) return false;
    if (descriptor_waits_++ % 500 == 0) {
      host_.Log("cannot open a file: waiting for a free file descriptor; raise `ulimit -n`");
    }
    std::this_thread::sleep_for(Milliseconds(20));
    return true;
  }

  // Returns true if `task` will run on the main event loop, and false after Stop.
  bool Post(Task task) {
    const std::lock_guard lock(mutex_);
    if (!stopped_) loop_->Post(std::move(task));
    return !stopped_;
  }

  bool OnApplyThread() {
    const std::lock_guard lock(mutex_);
    return std::this_thread::get_id() == apply_thread_;
  }

  // Each part goes before the executors that it posts to.
  void StopThreads() {
    if (running_) {
      Await<absl::Status>([this](Reply<absl::Status> reply) {
        member_->transfer().StepAside([reply = std::move(reply)]() mutable { reply({}); });
      }).IgnoreError();
    }
    {
      const std::lock_guard lock(mutex_);
      stopped_ = true;
    }
    loop_->Post([this] { loop_->Stop(); });  // after all that callers wait for
    main_ = nullptr;
    if (member_ != nullptr) member_->Stop();
    network_ = nullptr;
    running_ = false;
    save_ = nullptr;
    background_ = nullptr;
    RunOn(*apply_, [] {});
    member_ = nullptr;
    // The file system may still work in the directory, so the lock outlives it.
    const std::unique_ptr<DirectoryLock> directory_lock = std::move(storage_->lock);
    storage_ = nullptr;
    fs_ = nullptr;
    loop_ = nullptr;
    apply_ = nullptr;
    const std::lock_guard lock(mutex_);
    apply_thread_ = {};  // a later thread may get the same ID
  }

  const Options options_;
  PosixClock clock_;
  std::unique_ptr<PosixExecutor> main_ = StartThread("raft-main");  // runs loop_
  std::unique_ptr<PosixExecutor> apply_ = StartThread("raft-apply");
  std::unique_ptr<PosixExecutor> background_ = StartThread("raft-snapshots");
  std::unique_ptr<PosixExecutor> save_ = StartThread("raft-save", Scheduling::kBulk);
  std::unique_ptr<server::EventLoop> loop_ = std::make_unique<server::EventLoop>(&clock_);
  std::unique_ptr<PosixFileSystem> fs_ = std::make_unique<PosixFileSystem>(
      PosixFileSystemOptions{.wait_for_descriptor = [this] { return WaitForDescriptor(); }});
  library::Host host_{.options = &options_,
                      .main = loop_.get(),
                      .apply = apply_.get(),
                      .background = background_.get(),
                      .save = save_.get(),
                      .clock = &clock_,
                      .fs = fs_.get(),
                      .run_main = [this] { loop_->RunTurn(Milliseconds(5)); }};
  std::unique_ptr<library::TcpNetwork> network_;
  std::unique_ptr<library::Storage> storage_ = std::make_unique<library::Storage>();
  std::unique_ptr<library::Member> member_;
  std::atomic<bool> running_ = false;
  std::atomic<uint64_t> descriptor_waits_ = 0;
  std::once_flag stop_once_;
  std::atomic<size_t> pending_bytes_ = 0;

  std::mutex mutex_;  // guards the next two
  std::thread::id apply_thread_;
  bool stopped_ = false;
};

absl::Status Node::Create(Options options) { return Impl(std::move(options)).Create(); }

absl::StatusOr<uint64_t> Node::Recover(Options options) {
  return Impl(std::move(options)).Recover();
}

absl::StatusOr<std::unique_ptr<Node>> Node::Start(Options options, StateMachine* machine) {
  if (machine == nullptr) return absl::InvalidArgumentError("the state machine is null");
  auto impl = std::make_unique<Impl>(std::move(options));
  if (absl::Status status = impl->Start(machine); !status.ok()) return status;
  return std::unique_ptr<Node>(new Node(std::move(impl)));
}

Node::Node(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

// Callbacks that are cancelled may still call this node.
Node::~Node() { Stop(); }

void Node::Stop() { impl_->Stop(); }

absl::StatusOr<std::string> Node::Submit(std::string_view command) {
  return impl_->Submit(command, std::nullopt);
}

absl::Status Node::Submit(std::string_view command, std::function<void(Result)> done) {
  return impl_->Submit(command, std::nullopt, std::move(done));
}

absl::StatusOr<std::string> Node::SubmitInTerm(uint64_t term, std::string_view command) {
  return impl_->Submit(command, Term(term));
}

absl::Status Node::SubmitInTerm(uint64_t term, std::string_view command,
                                std::function<void(Result)> done) {
  return impl_->Submit(command, Term(term), std::move(done));
}

absl::Status Node::Read(const std::function<void()>& query) {
  return impl_->Read(/*linearizable=*/true, query);
}

absl::Status Node::ReadStale(const std::function<void()>& query) {
  return impl_->Read(/*linearizable=*/false, query);
}

absl::StatusOr<uint64_t> Node::Snapshot() {
  using Index = absl::StatusOr<uint64_t>;
  return impl_->Call<Index>(
      [&](Reply<Index> reply) { impl_->member().Snapshot(std::move(reply)); });
}

absl::Status Node::AddMember(uint64_t id, const std::string& address) {
  return impl_->Add(id, address, /*learner=*/false);
}

absl::Status Node::AddLearner(uint64_t id, const std::string& address) {
  return impl_->Add(id, address, /*learner=*/true);
}

absl::Status Node::PromoteLearner(uint64_t id) {
  const auto allow = [&](Reply<Result> reply) {
    impl_->member().AllowVote(NodeId(id), std::move(reply));
  };
  return impl_->Call<Result>(allow).status();
}

absl::Status Node::RemoveMember(uint64_t id) {
  // A removed member may never receive the entry that tells it the outcome.
  if (id == impl_->id()) {
    return absl::InvalidArgumentError("a member cannot remove itself; call this on another member");
  }
  const auto remove = [&](Reply<Result> reply) {
    impl_->member().Remove(NodeId(id), std::move(reply));
  };
  return impl_->Call<Result>(remove).status();
}

absl::Status Node::TransferLeadership(uint64_t id) {
  return impl_->Call<absl::Status>([&](Reply<absl::Status> reply) {
    impl_->member().transfer().MoveTo(NodeId(id), std::move(reply));
  });
}

NodeStatus Node::status() const { return impl_->Get(&library::Member::status); }

std::vector<Node::Progress> Node::progress() const {
  return impl_->Get(&library::Member::progress);
}

}  // namespace conclave::raft
