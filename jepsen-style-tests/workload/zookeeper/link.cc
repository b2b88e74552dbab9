#include "jepsen-style-tests/workload/zookeeper/link.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

namespace conclave::sim::zk {

Link::Link(Site* site, checker::zk::History* history, const Options& options, Events events)
    : site_(*site),
      history_(*history),
      index_(history->connections.size()),
      timeout_ns_(Milliseconds(options.ticket.timeout_ms).count()),
      events_(std::move(events)),
      last_sent_ns_(site->NowNs()),
      last_received_ns_(last_sent_ns_) {
  history_.connections.push_back({.process = options.client,
                                  .opened_ns = last_sent_ns_,
                                  .seen_zxid = options.seen_zxid,
                                  .resumes = options.ticket.session != 0,
                                  .session = options.ticket.session});
  const auto on_message = [this](std::string_view bytes) {
    if (closed_) return;
    site_.Mix(bytes);
    last_received_ns_ = site_.NowNs();
    connected() ? OnFrame(bytes) : OnHandshake(bytes);
  };
  call_ = site_.Begin(options.client, options.member,
                      {.path = std::string(kConnectPath), .message = {}},
                      {.message = on_message, .end = [this](const CallEnd&) { Close(); }});
  call_->Send(EncodeHandshake(options.ticket, options.seen_zxid));
  OnTimer();
}

Link::~Link() {
  site_.Forget(timer_);
  call_->Cancel();
}

void Link::Send(Request request) {
  if (closed_) return;
  std::vector<Request>& requests = record().requests;
  request.xid = request.op == Op::kPing ? kPingXid : static_cast<int32_t>(requests.size() + 1);
  request.sent_ns = last_sent_ns_ = site_.NowNs();
  call_->Send(EncodeRequest(request, record().seen_zxid));
  requests.push_back(std::move(request));
}

void Link::Hang(Duration duration) {
  if (closed_) return;
  site_.Forget(timer_);
  timer_ = site_.After(duration, [this] { OnTimer(); });
}

void Link::OnHandshake(std::string_view bytes) {
  const std::optional<Ticket> granted = DecodeHandshake(bytes);
  const bool expired = granted && granted->timeout_ms == 0;
  const bool is_valid =
      granted && (record().resumes ? expired || granted->session == record().session : !expired);
  if (!is_valid) {
    record().frames.push_back({.received_ns = last_received_ns_, .malformed = true});
    return Close();
  }
  record().timeout_ms = granted->timeout_ms;
  if (expired) {
    record().expired_ns = last_received_ns_;
  } else {
    record().session = granted->session;
    timeout_ns_ = Milliseconds(granted->timeout_ms).count();
  }
  events_.answered(*granted);
  if (expired) Close();
}

void Link::OnFrame(std::string_view bytes) {
  const std::vector<Request>& requests = record().requests;
  const Request* request = unanswered() > 0 ? &requests[answered_] : nullptr;
  Frame& frame = record().frames.emplace_back(DecodeFrame(bytes, request));
  const bool overtakes = frame.xid == kPingXid && request != nullptr && request->op != Op::kPing;
  if (overtakes) {
    request = NextUnansweredPing();
    frame = DecodeFrame(bytes, request);
  }
  frame.received_ns = last_received_ns_;
  const bool is_reply = frame.xid != kNotificationXid;
  if (frame.malformed || (is_reply && frame.results.empty())) return Close();
  if (is_reply) ++(overtakes ? early_pings_ : answered_);
  for (; early_pings_ > 0 && requests[answered_].op == Op::kPing; --early_pings_) ++answered_;
  events_.received(is_reply ? request : nullptr, frame);
}

const Request* Link::NextUnansweredPing() const {
  const std::vector<Request>& requests = record().requests;
  size_t skipped = 0;
  for (size_t i = answered_; i < requests.size(); ++i) {
    if (requests[i].op == Op::kPing && skipped++ == early_pings_) return &requests[i];
  }
  return nullptr;
}

void Link::OnTimer() {
  const int64_t now_ns = site_.NowNs();
  const int64_t close_ns = last_received_ns_ + 2 * timeout_ns_ / 3;
  if (now_ns >= close_ns) return Close();
  if (now_ns >= last_sent_ns_ + timeout_ns_ / 3) {
    last_sent_ns_ = now_ns;
    if (connected()) Send(RequestOf({.op = Op::kPing}));
  }
  const int64_t next_ns = std::min(close_ns, last_sent_ns_ + timeout_ns_ / 3);
  timer_ = site_.After(Duration(next_ns - now_ns), [this] { OnTimer(); });
}

void Link::Close() {
  if (std::exchange(closed_, true)) return;
  site_.Forget(timer_);
  // A call cannot be cancelled from within its own event.
  timer_ = site_.After(Duration::zero(), [this] { call_->Cancel(); });
  events_.closed();
}

}  // namespace conclave::sim::zk
