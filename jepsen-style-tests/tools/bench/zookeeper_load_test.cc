#include "jepsen-style-tests/tools/bench/zookeeper_load.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/escaping.h"
#include "kvstore/tree/jute.h"

namespace conclave::client {
namespace {

BenchOptions NodeOptions(BenchOperation operation) {
  BenchOptions options;
  options.operation = operation;
  options.connections = 2;
  options.key_size = 8;
  options.value_size = 2;
  options.warm_up = {};
  return options;
}

std::vector<std::string> FirstPaths(const BenchOptions& options, std::size_t count) {
  Measurement measurement(options);
  ZooKeeperWorkload workload(options, "/p", measurement);
  std::vector<std::string> paths;
  LoadCall call;
  while (paths.size() < count && workload.Next(0, &call)) {
    paths.emplace_back(kv::tree::JuteReader(std::string_view(call.request).substr(4)).String());
  }
  return paths;
}

TEST(ZooKeeperLoadTest, EncodesEachOperation) {
  const std::string path = "0000000b2f702f3030303030303030";
  const std::string open_acl = "000000010000001f00000005776f726c6400000006616e796f6e65";
  for (const auto& [operation, expected] : std::vector<std::pair<BenchOperation, std::string>>{
           {BenchOperation::kZooKeeperCreate,
            "00000001" + path + "000000023030" + open_acl + "00000000"},
           {BenchOperation::kZooKeeperSet, "00000005" + path + "000000023030ffffffff"},
           {BenchOperation::kZooKeeperGet, "00000004" + path + "00"}}) {
    BenchOptions options = NodeOptions(operation);
    options.sequential = true;
    Measurement measurement(options);
    LoadCall call;
    call.request = "the slot's last request";
    ASSERT_TRUE(ZooKeeperWorkload(options, "/p", measurement).Next(3, &call));
    EXPECT_EQ(absl::BytesToHexString(call.request), expected);
    EXPECT_EQ(call.connection, 1u);
  }
}

TEST(ZooKeeperLoadTest, RandomValuesHaveTheRequestedSize) {
  BenchOptions options = NodeOptions(BenchOperation::kZooKeeperSet);
  options.random_values = true;
  options.value_size = 100;
  std::string request;
  NodeRequests(options, "/p").Set(7, &request);
  kv::tree::JuteReader in(request);
  in.Int();
  EXPECT_EQ(in.String(), "/p/00000007");
  EXPECT_TRUE(RandomValues(100, 0).Matches(7, in.String()));
  EXPECT_EQ(in.Int(), kv::tree::kAnyVersion);
}

TEST(ZooKeeperLoadTest, CreatesScatterTheirNamesAndRepeatNone) {
  for (const std::size_t digits : {std::size_t{4}, std::size_t{30}}) {
    BenchOptions options = NodeOptions(BenchOperation::kZooKeeperCreate);
    options.key_size = digits;
    const std::vector<std::string> paths = FirstPaths(options, 10'000);
    EXPECT_EQ(std::set(paths.begin(), paths.end()).size(), 10'000u);
    EXPECT_FALSE(std::is_sorted(paths.begin(), paths.end()));
  }
}

TEST(ZooKeeperLoadTest, GetsStayInTheKeySpace) {
  BenchOptions options = NodeOptions(BenchOperation::kZooKeeperGet);
  options.key_space = 2;
  const std::vector<std::string> paths = FirstPaths(options, 100);
  EXPECT_THAT(std::set(paths.begin(), paths.end()),
              testing::ElementsAre("/p/00000000", "/p/00000001"));
}

TEST(ZooKeeperLoadTest, CountsFailuresAsErrorsAndStopsAtTheTotal) {
  BenchOptions options = NodeOptions(BenchOperation::kZooKeeperSet);
  options.operations = 2;
  Measurement measurement(options);
  ZooKeeperWorkload workload(options, "/p", measurement);
  const auto now = std::chrono::steady_clock::now();
  measurement.Advance(now);
  workload.Done(0, {absl::OkStatus(), "", now, now});
  workload.Done(0, {absl::FailedPreconditionError("NoNode (-101)"), "", now, now});
  EXPECT_EQ(measurement.result().operations, 1u);
  EXPECT_EQ(measurement.result().errors, 1u);
  EXPECT_EQ(measurement.result().first_error, "NoNode (-101)");
  LoadCall call;
  EXPECT_FALSE(workload.Next(0, &call));
}

}  // namespace
}  // namespace conclave::client
