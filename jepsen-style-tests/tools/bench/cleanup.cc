#include "jepsen-style-tests/tools/bench/cleanup.h"

#include <fmt/format.h>

#include <chrono>
#include <cstdint>
#include <vector>

#include "absl/strings/numbers.h"
#include "base/text.h"
#include "jepsen-style-tests/tools/bench/bench_workload.h"
#include "jepsen-style-tests/tools/bench/load/unary_load.h"
#include "kvstore/proto/rpc.pb.h"

namespace conclave::client {
namespace {

// Reads the keys in pages, and deletes each run of the load's keys as one range.
class Cleanup : public LoadWorkload {
 public:
  explicit Cleanup(const BenchOptions& options) : options_(options), shape_(ShapeOf(options)) {
    constexpr std::size_t kPageBytes = 256 << 10;
    page_.set_key(shape_.KeyOf(0));
    page_.set_range_end(shape_.key_prefix + ":");  // the character after the digits
    page_.set_keys_only(true);
    page_.set_limit(static_cast<std::int64_t>(kPageBytes / options.key_size));
  }

  const absl::Status& status() const { return status_; }

  bool Next(std::size_t /*slot*/, LoadCall* call) override {
    if (!status_.ok() || (runs_.empty() && !more_)) return false;
    call->method = runs_.empty() ? &range_method_ : &delete_method_;
    call->request = runs_.empty() ? page_.SerializeAsString() : runs_.back().SerializeAsString();
    return true;
  }

  void Done(std::size_t /*slot*/, const LoadOutcome& outcome) override {
    if (!outcome.status.ok()) {
      if (outcome.ended >= answered_at_ + options_.call_timeout) status_ = outcome.status;
      return;
    }
    answered_at_ = outcome.ended;
    if (!runs_.empty()) return runs_.pop_back();
    etcdserverpb::RangeResponse page;
    if (!page.ParseFromString(std::string(outcome.response))) {
      status_ = absl::InternalError("malformed response");
    }
    more_ = page.more();
    bool in_run = false;
    for (const auto& pair : page.kvs()) {
      page_.set_key(pair.key() + '\0');
      const bool own = IsLoadKey(pair.key());
      if (own && !in_run) runs_.emplace_back().set_key(pair.key());
      if (own) runs_.back().set_range_end(page_.key());
      in_run = own;
    }
  }

 private:
  bool IsLoadKey(const std::string& key) const {
    const std::uint64_t keys =
        options_.operation == BenchOperation::kWatch ? 1 : options_.key_space;
    std::uint64_t number = 0;
    return absl::SimpleAtoi(key.substr(shape_.key_prefix.size()), &number) && number < keys &&
           key == shape_.KeyOf(number);
  }

  const std::string range_method_ = "/etcdserverpb.KV/Range";
  const std::string delete_method_ = "/etcdserverpb.KV/DeleteRange";
  const BenchOptions& options_;
  const PairShape shape_;
  etcdserverpb::RangeRequest page_;
  bool more_ = true;
  std::vector<etcdserverpb::DeleteRangeRequest> runs_;
  std::chrono::steady_clock::time_point answered_at_ = std::chrono::steady_clock::now();
  absl::Status status_;
};

}  // namespace

absl::Status DeleteLoadKeys(const BenchOptions& options, const std::string& token) {
  Http2Loop loop({options.endpoints.front()}, 1, options.tls, token);
  Cleanup cleanup(options);
  RunUnaryLoad(loop, {.outstanding = 1, .call_timeout = options.call_timeout}, cleanup);
  if (cleanup.status().ok()) return absl::OkStatus();
  return {cleanup.status().code(),
          fmt::format("cannot delete the keys of the load: {}", MessageOf(cleanup.status()))};
}

}  // namespace conclave::client
