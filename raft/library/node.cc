// Implements conclave::raft::Node: validates the options, owns the threads, and passes each call to
// the Member on the main event loop.
#include <fmt/format.h>

#include <atomic>
#include <future>
#include <mutex>
#include <random>
#include <set>
#include <thread>
#include <utility>

#include "base/check.h"
#include "base/net/address.h"
#include "base/posix_clock.h"
#include "base/posix_executor.h"
#include "base/posix_file_system.h"
#include "conclave/raft.h"
#include "raft/library/first_start.h"
#include "raft/library/member.h"

namespace conclave::raft {

using library::Reply;
using Result = library::Member::Result;

namespace {

absl::Status CheckAddress(const std::string& address) {
  const absl::StatusOr<server::SocketUrl> url = server::ParseSocketUrl(library::UrlOf(address));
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
      {options.snapshot_every > 0 && options.snapshot_every_bytes > 0,
       "Options::snapshot_every and snapshot_every_bytes must not be 0"}};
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

// Returns a random number other than 0.
uint64_t RandomId() {
  std::random_device random;
  return (uint64_t{random()} << 32) | random() | 1;
}

// Runs `work` on `executor`, and blocks until it has run.
void RunOn(Executor& executor, Task work) {
  std::packaged_task<void()> task(std::move(work));
  std::future<void> done = task.get_future();
  executor.Post(std::move(task));
  done.get();
}

}  // namespace

class Node::Impl {
 public:
  explicit Impl(Options options) : options_(std::move(options)) {}
  ~Impl() { Stop(); }

  absl::Status Start(StateMachine* user) {
    RunOn(*apply_, [this] { apply_thread_ = std::this_thread::get_id(); });
    absl::Status status = storage_->Open(*fs_, options_, loop_.get(), RandomId(), [this] {
      return library::FindFounders(options_, loop_.get(), names_.get());
    });
    if (status.ok() && storage_->snapshot->index() != LogIndex(0)) {
      RunOn(*apply_, [&] { status = storage_->snapshot->Restore(*user); });
    }
    if (!status.ok()) return status;
    const library::Threads threads{loop_.get(), apply_.get(), background_.get(), names_.get()};
    machine_ = std::make_unique<library::UserMachine>(NodeId(options_.id), threads, user,
                                                      storage_->snapshots.get(),
                                                      std::move(storage_->snapshot));
    member_ = std::make_unique<library::Member>(&options_, threads, machine_.get());
    loop_->RunTurn(Duration::zero());  // updates Now, so that the election timeout starts here
    status = member_->Start(loop_.get(), *storage_, RandomId());
    if (status.ok()) status = library::Storage::Confirm(*fs_, options_);
    if (status.ok()) main_thread_ = std::thread([this] { loop_->Run(); });
    return status;
  }

  void Stop() {
    CHECK_MSG(!OnApplyThread(), "a node cannot be stopped or destroyed on its apply thread");
    std::call_once(stop_once_, [this] { StopThreads(); });
  }

  // Submits a command whose result goes to `done` on the apply thread, unless it returns an error.
  absl::Status Submit(std::string_view command, std::function<void(Result)> done) {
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
        Post([this, text = std::string(command), deliver = std::move(deliver)]() mutable {
          member_->Submit(text, Reply<Result>(std::move(deliver)));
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

  // Runs `query` on the apply thread, then replies.
  void Query(const std::function<void()>& query, Reply<absl::Status> reply) {
    apply_->Post([&query, reply = std::move(reply)]() mutable {
      query();
      reply(absl::OkStatus());
    });
  }

  uint64_t id() const { return options_.id; }
  // Only for tasks of the main event loop.
  library::Member& member() { return *member_; }

 private:
  // Bound the commands whose callbacks have not run yet, which may wait behind a long Save.
  static constexpr size_t kPendingBytesMax = 256 << 20;
  static constexpr size_t kCallbackBytes = 4 << 10;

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
    if (main_thread_.joinable()) {
      Await<absl::Status>([this](Reply<absl::Status> reply) {
        member_->transfer().StepAside([reply = std::move(reply)]() mutable { reply({}); });
      }).IgnoreError();
    }
    {
      const std::lock_guard lock(mutex_);
      stopped_ = true;
    }
    loop_->Post([this] { loop_->Stop(); });  // after all that callers wait for
    if (main_thread_.joinable()) main_thread_.join();
    member_ = nullptr;
    names_ = nullptr;
    background_ = nullptr;
    RunOn(*apply_, [] {});
    machine_ = nullptr;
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
  std::unique_ptr<PosixExecutor> apply_ = std::make_unique<PosixExecutor>("raft-apply");
  std::unique_ptr<server::EventLoop> loop_ = std::make_unique<server::EventLoop>(&clock_);
  std::unique_ptr<PosixFileSystem> fs_ = std::make_unique<PosixFileSystem>();
  std::unique_ptr<library::Storage> storage_ = std::make_unique<library::Storage>();
  std::unique_ptr<library::UserMachine> machine_;
  std::unique_ptr<PosixExecutor> background_ = std::make_unique<PosixExecutor>("raft-snapshots");
  std::unique_ptr<PosixExecutor> names_ = std::make_unique<PosixExecutor>("raft-names");
  std::unique_ptr<library::Member> member_;
  std::thread main_thread_;
  std::once_flag stop_once_;
  std::atomic<size_t> pending_bytes_ = 0;

  std::mutex mutex_;  // guards the next two
  std::thread::id apply_thread_;
  bool stopped_ = false;
};

absl::StatusOr<std::unique_ptr<Node>> Node::Start(Options options, StateMachine* machine) {
  if (machine == nullptr) return absl::InvalidArgumentError("the state machine is null");
  if (absl::Status status = CheckOptions(options); !status.ok()) return status;
  auto impl = std::make_unique<Impl>(std::move(options));
  if (absl::Status status = impl->Start(machine); !status.ok()) return status;
  return std::unique_ptr<Node>(new Node(std::move(impl)));
}

Node::Node(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

// Callbacks that are cancelled may still call this node.
Node::~Node() { Stop(); }

void Node::Stop() { impl_->Stop(); }

absl::StatusOr<std::string> Node::Submit(std::string_view command) {
  if (absl::Status status = CheckSize(command); !status.ok()) return status;
  return impl_->Call<Result>(
      [&](Reply<Result> reply) { impl_->member().Submit(command, std::move(reply)); });
}

absl::Status Node::Submit(std::string_view command, std::function<void(Result)> done) {
  if (absl::Status status = CheckSize(command); !status.ok()) return status;
  return impl_->Submit(command, std::move(done));
}

absl::Status Node::Read(const std::function<void()>& query) {
  return impl_->Call<absl::Status>([&](Reply<absl::Status> reply) {
    impl_->member().AwaitRead(
        [this, &query, reply = std::move(reply)](const absl::Status& status) mutable {
          if (!status.ok()) return reply(status);
          impl_->Query(query, std::move(reply));
        });
  });
}

absl::Status Node::ReadStale(const std::function<void()>& query) {
  return impl_->Call<absl::Status>(
      [&](Reply<absl::Status> reply) { impl_->Query(query, std::move(reply)); });
}

absl::Status Node::AddMember(uint64_t id, const std::string& address) {
  if (absl::Status status = CheckMember(id, address); !status.ok()) return status;
  const auto add = [&](Reply<Result> reply) {
    impl_->member().Add(NodeId(id), address, std::move(reply));
  };
  return impl_->Call<Result>(add).status();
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

NodeStatus Node::status() const {
  using Found = absl::StatusOr<NodeStatus>;
  return impl_->Await<Found>([this](Reply<Found> reply) { reply(impl_->member().status()); })
      .value_or(NodeStatus());
}

}  // namespace conclave::raft
