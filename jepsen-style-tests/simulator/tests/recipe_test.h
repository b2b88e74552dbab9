// A simulated cluster and processes that use the client library in it, for tests that need one
// thing to happen and no luck. Tests only, on their one thread.
#pragma once

#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "client/proto/rpc.pb.h"
#include "conclave/client.h"
#include "jepsen-style-tests/workload/client_process.h"
#include "jepsen-style-tests/workload/test_world.h"

namespace conclave::sim {

class RecipeTest : public testing::Test {
 protected:
  explicit RecipeTest(uint64_t seed = 1, const WorldOptions& options = {}) : test_(seed, options) {
    EXPECT_TRUE(test_.RunUntilServing());
  }

  // A process of its own for each name.
  ClientProcess& process(const std::string& name) {
    std::unique_ptr<ClientProcess>& process = processes_[name];
    if (process == nullptr) {
      process = std::make_unique<ClientProcess>(&world(), kFirstClient + processes_.size(),
                                                Random(processes_.size()));
    }
    return *process;
  }
  conclave::Client client(const std::string& name) { return process(name).NewClient(); }

  World& world() { return test_.world(); }
  void Run(Duration duration) { test_.Run(duration); }
  bool RunUntil(const std::function<bool()>& condition, Duration most = Seconds(60)) {
    return test_.RunUntil(condition, most);
  }

  // The result of an operation, once the world has gone on far enough.
  template <typename T>
  Result<T> Await(Future<T> future, Duration most = Seconds(60)) {
    auto result = std::make_shared<std::optional<Result<T>>>();
    future.Then([result](Result<T> came) { result->emplace(std::move(came)); });
    if (!RunUntil([&] { return result->has_value(); }, most)) {
      return absl::DeadlineExceededError("the simulated time is over");
    }
    return std::move(**result);
  }

  // Something that is awaited while other things happen.
  template <typename T>
  class Waiting {
   public:
    explicit Waiting(Future<T> future) : future_(std::move(future)) {
      future_.Then([result = result_](Result<T> came) { result->emplace(std::move(came)); });
    }
    bool done() const { return result_->has_value(); }
    Result<T>& result() { return **result_; }
    void Cancel() { future_.Cancel(); }

   private:
    const std::shared_ptr<std::optional<Result<T>>> result_ =
        std::make_shared<std::optional<Result<T>>>();
    Future<T> future_;
  };

 private:
  TestWorld test_;
  std::map<std::string, std::unique_ptr<ClientProcess>> processes_;
};

}  // namespace conclave::sim
