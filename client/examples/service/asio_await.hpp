// Awaits a conclave::Future inside an asio::awaitable, which accepts only Asio's own operations.
// The ledger does not use this header. Copy it if your service runs on Asio.
//
//   const auto put = co_await Await(client.Put("greeting", "hello"));
//
// Asio's cancellation does not reach the operation, so limit a wait with Future::WithTimeout.
// Call Client::Close before you destroy the io_context.
// Asio 1.22 with Clang needs -DASIO_HAS_CO_AWAIT -DASIO_HAS_STD_COROUTINE.
#pragma once

#include <conclave/future.h>

#include <asio.hpp>
#include <utility>

// Returns the result of `future`, and resumes the coroutine on its own executor.
template <typename T>
asio::awaitable<conclave::Result<T>> Await(conclave::Future<T> future) {
  using Result = conclave::Result<T>;
  const auto start = [](auto resume, conclave::Future<T> started) {
    // The guard keeps io_context::run from returning while the operation is in flight.
    auto work = asio::make_work_guard(resume);
    started.Then([resume = std::move(resume), work = std::move(work)](Result result) mutable {
      // This is the client's callback thread.
      asio::post(work.get_executor(),
                 [resume = std::move(resume), result = std::move(result)]() mutable {
                   resume(std::move(result));
                 });
    });
  };
  return asio::async_initiate<const asio::use_awaitable_t<>&, void(Result)>(
      start, asio::use_awaitable, std::move(future));
}
