#include "jepsen-style-tests/tools/bench/verify_workload.h"

#include <gtest/gtest.h>

#include <map>
#include <string>

#include "jepsen-style-tests/tools/bench/bench_workload.h"
#include "kvstore/proto/rpc.pb.h"

namespace conclave::client {
namespace {

// The parameter is BenchOptions::random_values.
class VerifyWorkloadTest : public testing::TestWithParam<bool> {
 protected:
  void SetUp() override {
    options_.connections = 1;
    options_.key_space = options_.operations = 10;
    options_.range_keys = 4;
    options_.warm_up = {};
    options_.random_values = GetParam();
    FillWorkload fill(options_);
    for (LoadCall call; fill.Next(0, &call);) {
      etcdserverpb::PutRequest put;
      ASSERT_TRUE(put.ParseFromString(call.request + std::string(call.request_tail)));
      store_[put.key()] = put.value();
    }
  }

  // Answers the workload's ranges from `store_`, and returns its status.
  absl::Status Verify(const absl::Status& of_calls = absl::OkStatus()) {
    Measurement measurement(options_);
    VerifyWorkload workload(options_, measurement);
    for (LoadCall call; workload.Next(0, &call);) {
      etcdserverpb::RangeRequest request;
      EXPECT_TRUE(request.ParseFromString(call.request));
      etcdserverpb::RangeResponse response;
      for (const auto& [key, value] : store_) {
        if (key < request.key() || key >= request.range_end()) continue;
        auto* const pair = response.add_kvs();
        pair->set_key(key);
        pair->set_value(value);
      }
      const auto now = std::chrono::steady_clock::now();
      workload.Done(0, {of_calls, response.SerializeAsString(), now, now});
    }
    verified_ = measurement.result().operations;
    return workload.status();
  }

  std::string Key(std::uint64_t number) const { return ShapeOf(options_).KeyOf(number); }

  BenchOptions options_;
  std::map<std::string, std::string> store_;
  std::uint64_t verified_ = 0;
};

TEST_P(VerifyWorkloadTest, CountsEveryKeyOnce) {
  store_[Key(1) + "/other"] = "ignored";
  EXPECT_EQ(Verify(), absl::OkStatus());
  EXPECT_EQ(verified_, 10U);
}

TEST_P(VerifyWorkloadTest, ReportsAMissingKey) {
  store_.erase(Key(9));
  EXPECT_EQ(Verify(), absl::DataLossError("key " + Key(9) + " is missing"));
}

TEST_P(VerifyWorkloadTest, ReportsTheValueOfAnotherKey) {
  store_[Key(5)] = store_[Key(6)];
  EXPECT_EQ(Verify(), absl::DataLossError("key " + Key(5) + " has a wrong value"));
}

TEST_P(VerifyWorkloadTest, ReportsAFailedCall) {
  EXPECT_EQ(Verify(absl::UnavailableError("no leader")), absl::UnavailableError("no leader"));
}

INSTANTIATE_TEST_SUITE_P(Values, VerifyWorkloadTest, testing::Bool());

}  // namespace
}  // namespace conclave::client
