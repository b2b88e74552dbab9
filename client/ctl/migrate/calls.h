// Calls of the library for a command that has more to do than to wait for one of them: operations
// to look at now and then, and many calls at once. One thread.
#pragma once

#include <algorithm>
#include <chrono>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/ctl/tool.h"
#include "conclave/future.h"

namespace conclave::ctl {

// An operation that is looked at now and then. It is cancelled with this object.
template <typename T>
class Awaited {
 public:
  explicit Awaited(Future<T> operation) : operation_(std::move(operation)) {
    const auto promise = std::make_shared<std::promise<Result<T>>>();
    result_ = promise->get_future();
    operation_.Then([promise](Result<T> result) { promise->set_value(std::move(result)); });
  }
  ~Awaited() { operation_.Cancel(); }
  Awaited(const Awaited&) = delete;
  Awaited& operator=(const Awaited&) = delete;

  // None: it has not ended within `longest`. The result can be taken once.
  std::optional<Result<T>> Within(std::chrono::milliseconds longest) {
    if (result_.wait_for(longest) != std::future_status::ready) return std::nullopt;
    return result_.get();
  }

 private:
  Future<T> operation_;
  std::future<Result<T>> result_;
};

// Many calls of one method, some at a time. Answers stand in the order of their requests. Once the
// store is away the rest is not tried.
template <typename Response, typename Request>
std::vector<absl::StatusOr<Response>> CallAll(const Client& client, std::string_view method,
                                              const std::vector<Request>& requests) {
  constexpr std::size_t kAtOnce = 64;
  std::vector<absl::StatusOr<Response>> answers;
  while (answers.size() < requests.size()) {
    const std::size_t begin = answers.size();
    if (begin > 0 && (absl::IsUnavailable(answers.back().status()) ||
                      absl::IsDeadlineExceeded(answers.back().status()))) {
      answers.resize(requests.size(), answers.back().status());
      return answers;
    }
    std::vector<Future<std::string>> calls;
    for (std::size_t i = begin; i < std::min(requests.size(), begin + kAtOnce); ++i) {
      calls.push_back(
          client.Call("/etcdserverpb." + std::string(method), requests[i].SerializeAsString()));
    }
    for (Future<std::string>& call : calls) {
      const absl::StatusOr<std::string> answer = call.Wait();
      Response response;
      if (!answer.ok()) {
        answers.emplace_back(answer.status());
      } else if (!response.ParseFromString(*answer)) {
        answers.emplace_back(absl::InternalError("cannot parse a response"));
      } else {
        answers.emplace_back(std::move(response));
      }
    }
  }
  return answers;
}

}  // namespace conclave::ctl
