// Counts the frames of a connection of the kinds that floods are made of: those that cost the
// server something and the client nothing (CVE-2019-9512 and its kin, CVE-2023-44487). On the
// connection's lane.
#pragma once

#include <cstdint>

#include "base/time.h"
#include "server/http2/frame.h"
#include "server/http2/options.h"

namespace conclave::server {

class FrameMeter {
 public:
  explicit FrameMeter(const Http2Options& options) : options_(options) {}

  // False once a kind has come more often within an interval than allowed.
  [[nodiscard]] bool Count(const Frame& frame, Instant now);
  // Notes a frame of a response, which allows one more PING and one more RST_STREAM. grpc-go pings
  // whenever data arrives, to estimate the bandwidth, and resets each stream that it stops reading.
  void OnSent() { ++sent_; }

 private:
  const Http2Options& options_;
  Instant interval_start_{};
  uint64_t sent_ = 0;
  uint32_t settings_ = 0;
  uint32_t pings_ = 0;
  uint32_t resets_ = 0;
  uint32_t empty_ = 0;
};

}  // namespace conclave::server
