#include "server/http2/frame_meter.h"

namespace conclave::server {

bool FrameMeter::Count(const Frame& frame, Instant now) {
  if (now - interval_start_ >= options_.flood_interval) {
    interval_start_ = now;
    settings_ = pings_ = resets_ = empty_ = 0;
    sent_ = 0;
  }
  switch (frame.type) {
    case FrameType::kSettings:
      return ++settings_ <= options_.flood_settings_max;
    case FrameType::kPing:
      return ++pings_ <= options_.flood_pings_max + sent_;
    case FrameType::kReset:
      return ++resets_ <= options_.flood_resets_max + sent_;
    case FrameType::kData:
      if (!frame.payload.empty() || frame.Has(kFlagEndStream)) return true;
      break;
    case FrameType::kHeaders:
    case FrameType::kContinuation:
      if (!frame.payload.empty() || frame.Has(kFlagEndHeaders)) return true;
      break;
    case FrameType::kWindowUpdate:
      return true;
    default:
      break;
  }
  return ++empty_ <= options_.flood_empty_frames_max;
}

}  // namespace conclave::server
