#include "jepsen-style-tests/tools/bench/load/unary_load.h"

#include <grpcpp/security/server_credentials.h>
#include <grpcpp/server.h>
#include <grpcpp/server_builder.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <future>
#include <string>
#include <thread>
#include <utility>

#include "jepsen-style-tests/tools/bench/load/random_values.h"
#include "jepsen-style-tests/tools/bench/load/request_template.h"
#include "kvstore/proto/rpc.grpc.pb.h"

namespace conclave::client {
namespace {

const std::string kPut = "/etcdserverpb.KV/Put";
constexpr std::chrono::seconds kHangLimit{60};

// Answers each put with a revision of its own after `delay`; every `fail_every`th fails (0: none).
class CountingKv : public etcdserverpb::KV::Service {
 public:
  explicit CountingKv(int fail_every, std::chrono::milliseconds delay = {})
      : fail_every_(fail_every), delay_(delay) {}

  grpc::Status Put(grpc::ServerContext*, const etcdserverpb::PutRequest*,
                   etcdserverpb::PutResponse* response) override {
    const int number = ++served_;
    std::this_thread::sleep_for(delay_);
    if (fail_every_ != 0 && number % fail_every_ == 0)
      return {grpc::StatusCode::UNAVAILABLE, "tired"};
    response->mutable_header()->set_revision(number);
    return grpc::Status::OK;
  }

 private:
  const int fail_every_;
  const std::chrono::milliseconds delay_;
  std::atomic<int> served_{0};
};

// Answers no put until it is released.
class StalledKv : public etcdserverpb::KV::Service {
 public:
  grpc::Status Put(grpc::ServerContext*, const etcdserverpb::PutRequest*,
                   etcdserverpb::PutResponse*) override {
    released_.wait_for(kHangLimit);
    return grpc::Status::OK;
  }
  void Release() { release_.set_value(); }

 private:
  std::promise<void> release_;
  const std::future<void> released_ = release_.get_future();
};

// Returns each put's value as the previous value.
class EchoKv : public etcdserverpb::KV::Service {
 public:
  grpc::Status Put(grpc::ServerContext*, const etcdserverpb::PutRequest* request,
                   etcdserverpb::PutResponse* response) override {
    response->mutable_prev_kv()->set_value(request->value());
    return grpc::Status::OK;
  }
};

// Makes 12 puts of random values to an EchoKv, and discards the responses of the odd slots.
class LargePuts : public LoadWorkload {
 public:
  explicit LargePuts(std::size_t size)
      : values_(size, 1), template_(RequestTemplate::ForPut({"k", 8, size})) {}

  bool Next(std::size_t slot, LoadCall* call) override {
    if (++started_ > 12) return false;
    call->method = &kPut;
    call->request = template_.SerializeWithoutValue(slot);
    call->request_tail = values_.Next(slot, &call->request);
    call->discard_response = slot % 2 == 1;
    return true;
  }

  void Done(std::size_t slot, const LoadOutcome& outcome) override {
    ASSERT_EQ(outcome.status, absl::OkStatus());
    ++succeeded_;
    ASSERT_EQ(outcome.response.empty(), slot % 2 == 1);
    if (outcome.response.empty()) return;
    etcdserverpb::PutResponse response;
    ASSERT_TRUE(response.ParseFromString(std::string(outcome.response)));
    EXPECT_TRUE(values_.Matches(slot, response.prev_kv().value()));
  }

  int succeeded() const { return succeeded_; }

 private:
  RandomValues values_;
  RequestTemplate template_;
  int started_ = 0;
  int succeeded_ = 0;
};

// A server of the service on a free port of loopback.
class LocalServer {
 public:
  explicit LocalServer(grpc::Service* service) {
    grpc::ServerBuilder builder;
    builder.AddListeningPort("127.0.0.1:0", grpc::InsecureServerCredentials(), &port_);
    builder.RegisterService(service);
    server_ = builder.BuildAndStart();
  }

  std::string address() const { return "127.0.0.1:" + std::to_string(port_); }

 private:
  int port_ = 0;
  std::unique_ptr<grpc::Server> server_;
};

// Makes `total` puts over all slots and keeps what came of them.
class Puts : public LoadWorkload {
 public:
  explicit Puts(int total) : left_(total) {}

  bool Next(std::size_t slot, LoadCall* call) override {
    if (left_ == 0) return false;
    --left_;
    call->method = &kPut;
    call->connection = slot % connections_;
    call->request = template_.Serialize(static_cast<std::uint64_t>(left_));
    outstanding_most_ = std::max(outstanding_most_, ++outstanding_);
    return true;
  }

  void Done(std::size_t, const LoadOutcome& outcome) override {
    --outstanding_;
    EXPECT_LE(outcome.began, outcome.ended);
    longest_ = std::max(longest_, outcome.ended - outcome.began);
    if (!outcome.status.ok()) {
      EXPECT_EQ(outcome.status, error_);
      ++failed_;
      return;
    }
    etcdserverpb::PutResponse response;
    ASSERT_TRUE(response.ParseFromArray(outcome.response.data(),
                                        static_cast<int>(outcome.response.size())));
    revisions_.push_back(response.header().revision());
  }

  int left_;
  absl::Status error_ = absl::UnavailableError("tired");
  std::size_t connections_ = 1;
  int outstanding_ = 0;
  int outstanding_most_ = 0;
  int failed_ = 0;
  std::chrono::steady_clock::duration longest_{};
  std::vector<std::int64_t> revisions_;
  RequestTemplate template_ = RequestTemplate::ForPut({"k", 8, 16});
};

TEST(UnaryLoadTest, MakesEveryCallOnceAndHandsOnEveryAnswer) {
  CountingKv service(0);
  const LocalServer server(&service);
  Puts puts(500);
  puts.connections_ = 2;
  Http2Loop loop({server.address()}, 2);
  RunUnaryLoad(loop, {.outstanding = 16, .call_timeout = kHangLimit}, puts);
  EXPECT_EQ(puts.outstanding_most_, 16);
  EXPECT_EQ(puts.outstanding_, 0);
  std::sort(puts.revisions_.begin(), puts.revisions_.end());
  ASSERT_EQ(puts.revisions_.size(), 500u);
  for (int i = 0; i < 500; ++i) EXPECT_EQ(puts.revisions_[i], i + 1);
}

TEST(UnaryLoadTest, GoesOnAfterFailures) {
  CountingKv service(10);
  const LocalServer server(&service);
  Puts puts(100);
  Http2Loop loop({server.address()}, 1);
  RunUnaryLoad(loop,
               {.outstanding = 4,
                .call_timeout = kHangLimit,
                .pause_after_failure = std::chrono::milliseconds(1)},
               puts);
  EXPECT_EQ(puts.failed_, 10);
  EXPECT_EQ(puts.revisions_.size(), 90u);
}

TEST(UnaryLoadTest, AnOpenLoadKeepsToItsRate) {
  CountingKv service(0);
  const LocalServer server(&service);
  Puts puts(100);
  const auto began = std::chrono::steady_clock::now();
  Http2Loop loop({server.address()}, 1);
  RunUnaryLoad(loop, {.outstanding = 16, .call_timeout = kHangLimit, .calls_per_second = 500},
               puts);
  EXPECT_GE(std::chrono::steady_clock::now() - began, std::chrono::milliseconds(198));
  EXPECT_EQ(puts.revisions_.size(), 100u);
}

TEST(UnaryLoadTest, AnOpenLoadChargesTheServerForWhatHadToWait) {
  CountingKv service(0, std::chrono::milliseconds(20));
  const LocalServer server(&service);
  Puts puts(10);
  Http2Loop loop({server.address()}, 1);
  RunUnaryLoad(loop, {.outstanding = 1, .call_timeout = kHangLimit, .calls_per_second = 1000},
               puts);
  // The last one was due after 9 ms, when nine of 20 ms each were before it.
  EXPECT_GE(puts.longest_, std::chrono::milliseconds(10 * 20 - 9));
}

TEST(UnaryLoadTest, MoreSlotsThanCalls) {
  CountingKv service(0);
  const LocalServer server(&service);
  Puts puts(3);
  Http2Loop loop({server.address()}, 1);
  RunUnaryLoad(loop, {.outstanding = 8, .call_timeout = kHangLimit}, puts);
  EXPECT_EQ(puts.revisions_.size(), 3u);
}

TEST(UnaryLoadTest, ACallThatTakesTooLongIsGivenUp) {
  StalledKv service;
  const LocalServer server(&service);
  Puts puts(1);
  puts.error_ = absl::DeadlineExceededError("no answer in time");
  Http2Loop loop({server.address()}, 1);
  RunUnaryLoad(loop, {.outstanding = 1, .call_timeout = std::chrono::milliseconds(20)}, puts);
  service.Release();
  EXPECT_EQ(puts.failed_, 1);
  EXPECT_GE(puts.longest_, std::chrono::milliseconds(20));
}

TEST(UnaryLoadTest, SendsTheTailOfARequestAndDiscardsResponsesOnRequest) {
  EchoKv service;
  LocalServer server(&service);
  Http2Loop loop({server.address()}, 1);
  for (const std::size_t size : {9, 16'384, 1'000'000}) {
    LargePuts puts(size);
    RunUnaryLoad(loop, {.outstanding = 4, .call_timeout = kHangLimit}, puts);
    EXPECT_EQ(puts.succeeded(), 12) << size;
  }
}

}  // namespace
}  // namespace conclave::client
