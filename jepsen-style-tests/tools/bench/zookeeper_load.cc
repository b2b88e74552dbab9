#include "jepsen-style-tests/tools/bench/zookeeper_load.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "base/text.h"
#include "jepsen-style-tests/tools/bench/load/zookeeper_client.h"
#include "kvstore/tree/jute.h"
#include "kvstore/tree/protocol.h"

namespace conclave::client {
namespace {

namespace tree = kv::tree;

constexpr char kRootPath[] = "/conclave-bench";
constexpr char kNodesPath[] = "/conclave-bench/nodes";
constexpr char kRunPathPrefix[] = "/conclave-bench/run-";
constexpr std::int32_t kPersistent = 0;
constexpr std::int32_t kPersistentSequential = 2;
constexpr std::chrono::seconds kCloseWithin{1};

// Has no factor in common with 10, so its multiples reach every name before one repeats.
constexpr std::uint64_t kNameStride = 618'033'988'749'894'847;
constexpr std::size_t kStrideDigits = 18;

std::uint64_t NamesOfSize(std::size_t digits) {
  std::uint64_t names = 1;
  for (std::size_t i = 0; i < std::min(digits, kStrideDigits); ++i) names *= 10;
  return names;
}

void BeginRequest(tree::Op op, std::string* request) {
  request->clear();
  tree::PutInt(*request, static_cast<std::int32_t>(op));
}

void BeginRequest(tree::Op op, std::string_view path, std::string* request) {
  BeginRequest(op, request);
  tree::PutString(*request, path);
}

void AppendOpenAclAndMode(std::int32_t mode, std::string* request) {
  tree::PutCount(*request, 1);
  tree::PutInt(*request, tree::kPermitAll);
  tree::PutString(*request, "world");
  tree::PutString(*request, "anyone");
  tree::PutInt(*request, mode);
}

// Unmeasured requests. Those that lose their connection are retried, until none has been answered
// for the timeout. Request N uses connection N modulo their number.
class Preparation : public LoadWorkload {
 public:
  using Encode = std::function<void(std::uint64_t number, std::string* request)>;

  Preparation(ZooKeeperLoop& loop, std::size_t outstanding, std::chrono::milliseconds timeout)
      : loop_(loop), timeout_(timeout), number_of_slot_(outstanding) {}

  // Runs requests 0 to `count` - 1, and returns the first error other than NodeExists.
  absl::Status Run(std::string_view task, std::uint64_t count, Encode encode) {
    count_ = count;
    next_ = 0;
    encode_ = std::move(encode);
    node_existed_ = false;
    answered_at_ = std::chrono::steady_clock::now();
    RunUnaryLoad(loop_, {.outstanding = number_of_slot_.size(), .call_timeout = timeout_}, *this);
    if (status_.ok()) return status_;
    return {status_.code(), fmt::format("cannot {}: {}", task, MessageOf(status_))};
  }

  // Both describe the last Run.
  bool node_existed() const { return node_existed_; }
  const std::string& last_reply() const { return last_reply_; }

  bool Next(std::size_t slot, LoadCall* call) override {
    if (!status_.ok() || (again_.empty() && next_ == count_)) return false;
    if (again_.empty()) again_.push_back(next_++);
    const std::uint64_t number = number_of_slot_[slot] = again_.back();
    again_.pop_back();
    call->connection = number % loop_.size();
    encode_(number, &call->request);
    return true;
  }

  void Done(std::size_t slot, const LoadOutcome& outcome) override {
    if (outcome.status.ok() || absl::IsAlreadyExists(outcome.status)) {
      node_existed_ = node_existed_ || !outcome.status.ok();
      last_reply_ = outcome.response;
      answered_at_ = outcome.ended;
    } else if (absl::IsUnavailable(outcome.status) && outcome.ended < answered_at_ + timeout_) {
      again_.push_back(number_of_slot_[slot]);
      // Later failures are often only "not connected".
      if (first_loss_.ok()) first_loss_ = outcome.status;
    } else {
      status_.Update(absl::IsUnavailable(outcome.status) && !first_loss_.ok() ? first_loss_
                                                                              : outcome.status);
    }
  }

 private:
  ZooKeeperLoop& loop_;
  const std::chrono::milliseconds timeout_;
  std::vector<std::uint64_t> number_of_slot_;
  std::vector<std::uint64_t> again_;
  std::uint64_t count_ = 0;
  std::uint64_t next_ = 0;
  Encode encode_;
  std::chrono::steady_clock::time_point answered_at_;
  bool node_existed_ = false;
  std::string last_reply_;
  absl::Status first_loss_;
  absl::Status status_;
};

// Closes the session of each connection, without retries: a session that remains expires.
class SessionCloser : public LoadWorkload {
 public:
  explicit SessionCloser(std::size_t connections) : unclosed_(connections) {}

  bool Next(std::size_t, LoadCall* call) override {
    if (unclosed_ == 0) return false;
    call->connection = --unclosed_;
    BeginRequest(tree::Op::kCloseSession, &call->request);
    return true;
  }
  void Done(std::size_t, const LoadOutcome&) override {}

 private:
  std::size_t unclosed_;
};

absl::Status CreateParent(Preparation& preparation, const std::string& path, std::int32_t mode) {
  return preparation.Run("create " + path, 1, [&](std::uint64_t, std::string* request) {
    BeginRequest(tree::Op::kCreate, path, request);
    tree::PutString(*request, "");
    AppendOpenAclAndMode(mode, request);
  });
}

absl::Status FillNodes(Preparation& preparation, const BenchOptions& options) {
  absl::Status status = CreateParent(preparation, kNodesPath, kPersistent);
  if (!status.ok()) return status;
  NodeRequests requests(options, kNodesPath);
  status = preparation.Run("create the nodes", options.key_space,
                           std::bind_front(&NodeRequests::Create, &requests));
  if (!status.ok() || !preparation.node_existed()) return status;
  // An earlier run may have left values of another size.
  return preparation.Run("set the nodes", options.key_space,
                         std::bind_front(&NodeRequests::Set, &requests));
}

// Creates the nodes that the load needs, and returns the parent of the load's nodes.
absl::StatusOr<std::string> PrepareNodes(Preparation& preparation, const BenchOptions& options) {
  if (options.filled) return kNodesPath;
  absl::Status status = CreateParent(preparation, kRootPath, kPersistent);
  if (!status.ok()) return status;
  if (options.operation != BenchOperation::kZooKeeperCreate) {
    status = FillNodes(preparation, options);
    if (!status.ok()) return status;
    return kNodesPath;
  }
  status = CreateParent(preparation, kRunPathPrefix, kPersistentSequential);
  if (!status.ok()) return status;
  const std::string parent(tree::JuteReader(preparation.last_reply()).String());
  if (!parent.starts_with(kRunPathPrefix)) {
    return absl::InternalError(
        fmt::format("cannot create {}: no path in the reply", kRunPathPrefix));
  }
  return parent;
}

absl::Status PrepareAndMeasure(ZooKeeperLoop& loop, const BenchOptions& options,
                               Measurement& measurement) {
  Preparation preparation(loop, options.outstanding, options.call_timeout);
  const absl::StatusOr<std::string> parent = PrepareNodes(preparation, options);
  if (!parent.ok()) return parent.status();
  // Reads are local, so each member must catch up with the preparation first.
  absl::Status synced = preparation.Run(
      "sync every connection", loop.size(),
      [](std::uint64_t, std::string* request) { BeginRequest(tree::Op::kSync, "/", request); });
  if (!synced.ok()) return synced;
  ZooKeeperWorkload workload(options, *parent, measurement);
  RunUnaryLoad(loop,
               {.outstanding = options.outstanding,
                .call_timeout = options.call_timeout,
                .calls_per_second = options.rate},
               workload);
  return absl::OkStatus();
}

}  // namespace

NodeRequests::NodeRequests(const BenchOptions& options, const std::string& parent)
    : shape_{parent + "/", parent.size() + 1 + options.key_size, options.value_size} {
  if (options.random_values) values_.emplace(options.value_size, options.seed);
}

void NodeRequests::Create(std::uint64_t node, std::string* request) {
  BeginRequest(tree::Op::kCreate, shape_.KeyOf(node), request);
  AppendValue(node, request);
  AppendOpenAclAndMode(kPersistent, request);
}

void NodeRequests::Set(std::uint64_t node, std::string* request) {
  BeginRequest(tree::Op::kSetData, shape_.KeyOf(node), request);
  AppendValue(node, request);
  tree::PutInt(*request, tree::kAnyVersion);
}

void NodeRequests::Get(std::uint64_t node, std::string* request) const {
  BeginRequest(tree::Op::kGetData, shape_.KeyOf(node), request);
  tree::PutBool(*request, false);  // no watch
}

void NodeRequests::AppendValue(std::uint64_t node, std::string* request) {
  if (!values_) return tree::PutString(*request, shape_.ValueOf(node));
  tree::PutCount(*request, shape_.value_size);
  const std::string_view rest = values_->Next(node, request);
  request->append(rest);
}

ZooKeeperWorkload::ZooKeeperWorkload(const BenchOptions& options, const std::string& parent,
                                     Measurement& measurement)
    : options_(options),
      measurement_(measurement),
      requests_(options, parent),
      order_(options),
      names_(NamesOfSize(options.key_size)) {}

std::uint64_t ZooKeeperWorkload::NextNewNode() {
  return std::exchange(new_node_, (new_node_ + (options_.sequential ? 1 : kNameStride)) % names_);
}

bool ZooKeeperWorkload::Next(std::size_t slot, LoadCall* call) {
  if (measurement_.over()) return false;
  call->connection = slot % options_.connections;
  call->discard_response = true;
  if (options_.operation == BenchOperation::kZooKeeperCreate) {
    requests_.Create(NextNewNode(), &call->request);
  } else if (options_.operation == BenchOperation::kZooKeeperSet) {
    requests_.Set(order_.NextKey(1), &call->request);
  } else {
    requests_.Get(order_.NextKey(1), &call->request);
  }
  return true;
}

void ZooKeeperWorkload::Done(std::size_t, const LoadOutcome& outcome) {
  Record(outcome, measurement_);
}

absl::Status RunZooKeeperLoad(const BenchOptions& options, Measurement& measurement) {
  ZooKeeperLoop loop(options.endpoints, options.connections, options.tls);
  absl::Status status = PrepareAndMeasure(loop, options, measurement);
  SessionCloser closer(loop.size());
  RunUnaryLoad(loop, {.outstanding = loop.size(), .call_timeout = kCloseWithin}, closer);
  return status;
}

}  // namespace conclave::client
