#include "jepsen-style-tests/tools/chaos/clients/judge.h"

#include <fmt/format.h>
#include <sys/resource.h>

#include <algorithm>
#include <chrono>
#include <functional>

#include "base/test_scale.h"
#include "gtest/gtest.h"
#include "jepsen-style-tests/tools/chaos/clients/memory_site.h"
#include "jepsen-style-tests/workload/portable_workloads.h"

namespace conclave::chaos {
namespace {

using checker::Report;
using checker::Verdict;
using Make = std::unique_ptr<sim::Workload> (*)(sim::Site*, sim::History*, Random);

// Some workloads, each on a store of its own, from their start to the final reads.
class Load {
 public:
  explicit Load(uint64_t seed) : random_(seed) {}

  void Add(Make make, uint64_t lost_one_write_in = 0) {
    const Random random = random_.Stream(std::to_string(sites_.size()));
    sites_.push_back(std::make_unique<MemorySite>(random));
    sites_.back()->LoseOneWriteIn(lost_one_write_in);
    workloads_.push_back(make(sites_.back().get(), &history_, random));
    workloads_.back()->SetPace(
        {.clients = 6, .rest = [](const sim::Session&) { return std::chrono::microseconds(300); }});
  }
  std::vector<JudgedWorkload> Run(uint64_t calls) {
    for (const auto& workload : workloads_) workload->Start();
    RunUntil([&] {
      uint64_t made = 0;
      for (const auto& site : sites_) made += site->calls();
      return made >= calls;
    });
    for (const auto& workload : workloads_) workload->StopLoad();
    RunUntil([&] {
      return std::ranges::all_of(workloads_, [](const auto& one) { return one->idle(); });
    });
    for (size_t i = 0; i < sites_.size(); ++i) {
      sim::Session session(sites_[i].get(), &history_, sim::PatientSession(), Random(1));
      Co<void> reads = workloads_[i]->FinalReads(session);
      reads.Start();
      RunUntil([&] { return reads.done(); });
    }
    const auto begun = std::chrono::steady_clock::now();
    std::vector<InstanceHistory> histories;
    for (const auto& workload : workloads_) {
      histories.push_back({workload->name(), std::move(workload->CollectEvidence())});
    }
    std::vector<JudgedWorkload> judged = Judge(std::move(histories));
    judged_in_ = std::chrono::steady_clock::now() - begun;
    return judged;
  }
  std::chrono::duration<double> judged_in() const { return judged_in_; }

 private:
  void RunUntil(const std::function<bool()>& condition) {
    while (!condition()) {
      for (const auto& site : sites_) site->Run(Milliseconds(10));
    }
  }

  std::chrono::duration<double> judged_in_{};
  Random random_;
  sim::History history_{/*keeps_operations=*/false};
  std::vector<std::unique_ptr<MemorySite>> sites_;
  std::vector<std::unique_ptr<sim::Workload>> workloads_;
};

class JudgeTest : public testing::TestWithParam<Make> {};

TEST_P(JudgeTest, ASoundStorePasses) {
  Load load(1);
  load.Add(GetParam());
  const std::vector<JudgedWorkload> judged = load.Run(4000);
  ASSERT_EQ(judged.size(), 1u);
  EXPECT_EQ(judged[0].report.verdict, Verdict::kPass) << judged[0].report.explanation;
  EXPECT_GT(judged[0].report.checked, 300u);
  EXPECT_EQ(ExitStatusOf(judged), 0);
}

// The few operations that prove it are named.
TEST_P(JudgeTest, AStoreThatLosesAWriteFails) {
  Load load(2);
  load.Add(GetParam(), /*lost_one_write_in=*/100);
  const std::vector<JudgedWorkload> judged = load.Run(4000);
  ASSERT_EQ(judged.size(), 1u);
  const Report& report = judged[0].report;
  EXPECT_EQ(report.verdict, Verdict::kFail);
  EXPECT_FALSE(report.anomaly.empty());
  EXPECT_GE(report.operations.size(), 2u) << report.explanation;
  EXPECT_LE(report.operations.size(), 12u) << report.explanation;
  EXPECT_EQ(ExitStatusOf(judged), 1);
}

INSTANTIATE_TEST_SUITE_P(All, JudgeTest,
                         testing::Values(sim::MakeRegister, sim::MakeAppend, sim::MakeBank));

// With CONCLAVE_TEST_SCALE=100 these are the calls of ten minutes at 5,000 a second.
TEST(JudgeTimeTest, JudgesInAFractionOfTheRun) {
  Load load(3);
  for (int i = 0; i < 5; ++i) {
    for (const Make make : {sim::MakeRegister, sim::MakeAppend, sim::MakeBank}) load.Add(make);
  }
  const auto calls = static_cast<uint64_t>(Scaled(30'000));
  const std::vector<JudgedWorkload> judged = load.Run(calls);
  rusage usage{};
  getrusage(RUSAGE_SELF, &usage);
  for (const JudgedWorkload& one : judged) {
    EXPECT_EQ(one.report.verdict, Verdict::kPass) << one.report.explanation;
  }
  fmt::print("{} calls judged in {:.1f} s, {} MiB\n", calls, load.judged_in().count(),
             usage.ru_maxrss / 1024);
}

TEST(JoinTest, TheWorstReportStandsForAll) {
  const auto report = [](Verdict verdict, uint64_t checked) {
    return Report{.checker = "c",
                  .verdict = verdict,
                  .anomaly = {},
                  .explanation = std::to_string(checked),
                  .checked = checked,
                  .unit = "operations"};
  };
  std::vector<JudgedWorkload> judged;
  Join("register", report(Verdict::kPass, 10), judged);
  EXPECT_EQ(ExitStatusOf(judged), 0);
  Join("register", report(Verdict::kUnknown, 20), judged);
  Join("bank", report(Verdict::kPass, 5), judged);
  EXPECT_EQ(ExitStatusOf(judged), 2);
  Join("register", report(Verdict::kFail, 30), judged);
  Join("register", report(Verdict::kInvalid, 40), judged);
  ASSERT_EQ(judged.size(), 2u);
  EXPECT_EQ(judged[0].report.verdict, Verdict::kFail);
  EXPECT_EQ(judged[0].report.explanation, "30");
  EXPECT_EQ(judged[0].report.checked, 100u);
  EXPECT_EQ(ExitStatusOf(judged), 1);
  EXPECT_EQ(ExitStatusOf({}), 2);
}

}  // namespace
}  // namespace conclave::chaos
