#include "jepsen-style-tests/workload/zookeeper/random_requests.h"

#include <fmt/format.h>

#include <utility>

namespace conclave::sim::zk {
namespace {

// "/ab" begins like "/a" without being below it.
constexpr const char* kFixedPaths[] = {"/a", "/a", "/ab", "/ab", "/a/x", "/a/y", "/ab/x", "/a/x/z"};
constexpr CreateMode kFixedModes[] = {kPersistent, kPersistent, kEphemeral, kContainer, kTtl};
constexpr CreateMode kSequentialModes[] = {kSequential, kEphemeralSequential, kEphemeralSequential,
                                           kTtlSequential};
constexpr Op kNodeReads[] = {Op::kExists, Op::kGetData, Op::kGetChildren, Op::kGetChildren2};
// With more sequential nodes than this, deletes take the place of their creates.
constexpr size_t kSequentialMax = 6;

template <typename T, size_t kSize>
T Choose(Random& random, const T (&choices)[kSize]) {
  return choices[random.Below(kSize)];
}

}  // namespace

RandomRequests::RandomRequests(std::string root, Random random)
    : root_(std::move(root)), queue_(root_ + "/queue"), random_(random) {}

std::string RandomRequests::FixedPath() { return root_ + Choose(random_, kFixedPaths); }

std::string RandomRequests::AnyPath() {
  const uint64_t roll = random_.Below(10);
  if (roll == 0) return root_;
  if (roll <= 2) return queue_;
  if (roll == 3 && !sequential_.empty()) return sequential_[random_.Below(sequential_.size())];
  return FixedPath();
}

int32_t RandomRequests::Version() {
  return random_.OneIn(4) ? static_cast<int32_t>(random_.Below(2)) : kv::tree::kAnyVersion;
}

Operation RandomRequests::Create(std::string path, CreateMode mode) {
  Op op = random_.OneIn(2) ? Op::kCreate : Op::kCreate2;
  if (mode == kContainer) op = Op::kCreateContainer;
  if (mode == kTtl || mode == kTtlSequential) op = Op::kCreateTtl;
  return {.op = op, .path = std::move(path), .data = std::to_string(++last_value_), .mode = mode};
}

Operation RandomRequests::CreateOrSet() {
  const uint64_t roll = random_.Below(10);
  if (roll == 0) return Create(queue_, kContainer);
  if (roll <= 3 && sequential_.size() <= kSequentialMax) {
    return Create(queue_ + "/n-", Choose(random_, kSequentialModes));
  }
  if (roll <= 6) {
    const CreateMode mode = Choose(random_, kFixedModes);
    return Create(FixedPath(), mode);
  }
  return {.op = Op::kSetData,
          .path = AnyPath(),
          .data = std::to_string(++last_value_),
          .version = Version()};
}

Operation RandomRequests::Change() {
  const uint64_t roll = random_.Below(10);
  if (roll <= 1) return {.op = Op::kDelete, .path = FixedPath(), .version = Version()};
  if (roll > 2 || sequential_.empty()) return CreateOrSet();
  Operation oldest{.op = Op::kDelete, .path = sequential_.front()};
  sequential_.erase(sequential_.begin());
  return oldest;
}

Request RandomRequests::Write() {
  if (!root_exists_) return RequestOf(Create(root_, kPersistent));
  const uint64_t roll = random_.Below(20);
  if (roll == 0) return RequestOf({.op = Op::kSetAcl, .path = AnyPath(), .version = Version()});
  if (roll > 5) return RequestOf(Change());
  Request multi{.op = Op::kMulti};
  for (uint64_t left = random_.Between(1, 2); left > 0; --left) {
    multi.parts.push_back(random_.OneIn(4)
                              ? Operation{.op = Op::kCheck, .path = AnyPath(), .version = Version()}
                              : Change());
  }
  multi.parts.push_back(CreateOrSet());
  return multi;
}

Request RandomRequests::SetRoot() {
  return RequestOf({.op = Op::kSetData, .path = root_, .data = std::to_string(++last_value_)});
}

std::vector<Request> RandomRequests::Touch(const std::string& path) {
  return {RequestOf(Create(path, kPersistent)),
          RequestOf({.op = Op::kSetData, .path = path, .data = std::to_string(++last_value_)})};
}

Operation RandomRequests::ReadNode() {
  return {.op = Choose(random_, kNodeReads), .path = AnyPath(), .watch = !random_.OneIn(3)};
}

Request RandomRequests::Read() {
  const uint64_t roll = random_.Below(20);
  const auto mode = [this](uint64_t low, uint64_t high) {
    return static_cast<int32_t>(random_.Between(low, high));
  };
  switch (roll) {
    case 0:
    case 1:
      return RequestOf({.op = Op::kSync, .path = root_});
    case 2:
      return RequestOf({.op = Op::kGetAllChildrenNumber, .path = AnyPath()});
    case 3:
      return RequestOf({.op = Op::kGetEphemerals, .path = AnyPath()});
    case 4:
      return {.op = Op::kMultiRead,
              .parts = {{.op = Op::kGetData, .path = AnyPath()},
                        {.op = Op::kGetChildren, .path = AnyPath()}}};
    case 5:
      return RequestOf({.op = Op::kAddWatch, .path = AnyPath(), .mode = mode(0, 1)});
    case 6:
      return RequestOf({.op = Op::kCheckWatches, .path = AnyPath(), .mode = mode(1, 5)});
    case 7:
    case 8:
      return RequestOf({.op = Op::kRemoveWatches, .path = AnyPath(), .mode = mode(1, 5)});
    default:
      return RequestOf(ReadNode());
  }
}

void RandomRequests::OnReply(const Request& request, const Frame& reply) {
  const Operation& first = request.parts.front();
  const bool succeeded = Succeeded(reply.results);
  const bool lists = request.op == Op::kGetChildren || request.op == Op::kGetChildren2;
  if (lists && first.path == queue_) {
    sequential_.clear();
    for (const std::string& name : reply.results.front().names) {
      sequential_.push_back(fmt::format("{}/{}", queue_, name));
    }
  }
  if (!IsWrite(request)) return;
  root_exists_ |= succeeded || reply.results.front().error == Error::kNodeExists;
  for (const Result& result : reply.results) {
    if (result.text.starts_with(queue_ + "/")) sequential_.push_back(result.text);
  }
}

}  // namespace conclave::sim::zk
