// Reads ranges page by page, for copies of whole stores: a page holds few MiB, so memory does not
// grow with the data. One thread.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "client/ctl/mirror/patience.h"
#include "client/ctl/tool.h"

namespace conclave::ctl {

class PageReader {
 public:
  // `store` is its name in warnings; `check` as in Patience.
  PageReader(Client client, std::string store, std::function<void()> check = {})
      : client_(std::move(client)), store_(std::move(store)), check_(std::move(check)) {}

  // The first pairs of the range at this revision, 0 being the newest. Waits while the store is
  // away, and asks for fewer pairs after a timeout. OutOfRange: the revision was compacted.
  absl::StatusOr<wire::RangeResponse> Read(const std::string& from, const std::string& end,
                                           std::int64_t revision) {
    wire::RangeRequest request;
    request.set_key(from);
    request.set_range_end(end);
    request.set_revision(revision);
    Patience patience(store_, check_);
    while (true) {
      request.set_limit(limit_);
      auto page = patience.Call<wire::RangeResponse>(client_, "KV/Range", request);
      if (absl::IsOutOfRange(page.status())) return page.status();
      if (page.ok()) {
        const std::int64_t larger = limit_ + (has_failed_ ? limit_ / 32 + 1 : limit_);
        limit_ = page->ByteSizeLong() > kPageBytes ? Smaller() : std::min(kPairsMax, larger);
        return page;
      }
      const bool too_large = absl::StrContains(page.status().message(), "larger than max") ||
                             absl::StrContains(page.status().message(), "ask for it in pages");
      if (!too_large || limit_ == 1) patience.Wait(page.status());
      if (too_large || absl::IsDeadlineExceeded(page.status())) {
        limit_ = Smaller();
        has_failed_ = true;
      }
    }
  }

 private:
  static constexpr std::int64_t kPairsMax = 1000;
  static constexpr std::size_t kPageBytes = 4 << 20;

  std::int64_t Smaller() const { return std::max<std::int64_t>(1, limit_ / 4); }

  const Client client_;
  const std::string store_;
  const std::function<void()> check_;
  std::int64_t limit_ = kPairsMax / 10;
  bool has_failed_ = false;  // a page was too large or too slow, so pages grow slowly
};

}  // namespace conclave::ctl
