#include "jepsen-style-tests/workload/zookeeper/client.h"

#include <algorithm>
#include <vector>

namespace conclave::sim::zk {
namespace {

constexpr int64_t kTimeoutsMs[] = {2000, 2500, 4000, 6000, 10'000, 20'000};
constexpr uint64_t kBackOffMs = 20;
constexpr uint64_t kDoublingsMax = 6;
constexpr int kLateRequests = 8;

}  // namespace

Client::Client(Site* site, checker::zk::History* history, Options options, Random random)
    : site_(*site), history_(*history), options_(std::move(options)), random_(random) {
  Connect();
}

Client::~Client() { site_.Forget(timer_); }

void Client::Send(Request request) {
  if (connected()) link_->Send(std::move(request));
}

void Client::Reconnect(Duration silence) {
  link_.reset();
  old_link_.reset();
  site_.Forget(timer_);
  timer_ = site_.After(silence, [this] { Connect(); });
}

void Client::Hang(Duration duration) {
  hung_until_ns_ = site_.NowNs() + duration.count();
  link_->Hang(duration);
}

void Client::MoveWhileSending(const std::function<Request()>& next) {
  old_link_ = std::move(link_);
  old_link_->SetEvents({.received = [link = old_link_.get(), next, left = kLateRequests](
                                        const Request* request, const Frame&) mutable {
    if (request != nullptr && left-- > 0) link->Send(next());
  }});
  old_link_->Send(next());
  Connect();
}

void Client::Connect() {
  if (ticket_.session == 0) {
    old_link_.reset();
    const Duration timeout = Milliseconds(kTimeoutsMs[random_.Below(std::size(kTimeoutsMs))]);
    ticket_ = {static_cast<int32_t>(
        ToMilliseconds(std::clamp(timeout, options_.timeout_min, options_.timeout_max)))};
  }
  const std::vector<size_t> serving = site_.Serving();
  member_ = serving.empty() ? 0 : serving[random_.Below(serving.size())];
  Link::Events events{.answered = [this](const Ticket& granted) { OnHandshake(granted); },
                      .received =
                          [this](const Request* request, const Frame& frame) {
                            request != nullptr ? OnReply(*request, frame) : OnNotification(frame);
                            options_.received(request, frame);
                          },
                      .closed = [this] { ConnectAfterPause(); }};
  link_ = std::make_unique<Link>(&site_, &history_,
                                 Link::Options{options_.client, member_, ticket_, seen_zxid_},
                                 std::move(events));
  if (watches_.empty()) return;
  // Java's client also sends this without waiting for the handshake's reply.
  Request restore{.op =
                      watches_.rbegin()->first > kChildWatch ? Op::kSetWatches2 : Op::kSetWatches};
  for (const auto& [kind, path] : watches_) {
    restore.parts.push_back({.op = restore.op, .path = path, .mode = kind});
  }
  link_->Send(std::move(restore));
}

void Client::ConnectAfterPause() {
  const uint64_t pause_ms = random_.Below(kBackOffMs << std::min(failures_++, kDoublingsMax));
  const Duration pause = std::max<Duration>(Milliseconds(static_cast<int64_t>(pause_ms)),
                                            Duration(hung_until_ns_ - site_.NowNs()));
  timer_ = site_.After(pause, [this] { Connect(); });
}

void Client::ForgetSession() {
  ticket_.session = 0;
  watches_.clear();
}

void Client::OnHandshake(const Ticket& granted) {
  if (granted.timeout_ms == 0) return ForgetSession();
  ticket_ = granted;
  failures_ = 0;
}

void Client::OnNotification(const Frame& frame) {
  const bool of_children = frame.event == EventType::kChildrenChanged;
  if (of_children || frame.event == EventType::kDeleted) watches_.erase({kChildWatch, frame.path});
  if (of_children) return;
  watches_.erase({kDataWatch, frame.path});
  watches_.erase({kExistWatch, frame.path});
}

void Client::OnReply(const Request& request, const Frame& reply) {
  seen_zxid_ = std::max(seen_zxid_, reply.zxid);
  if (request.op == Op::kCloseSession) return ForgetSession();
  const Operation& operation = request.parts.front();
  const bool succeeded = Succeeded(reply.results);
  if (request.op == Op::kAddWatch) {
    watches_.emplace(operation.mode == 0 ? kPersistentWatch : kRecursiveWatch, operation.path);
  } else if (request.op == Op::kRemoveWatches) {
    // The protocol's type of each WatchKind. Type 3 stands for all.
    constexpr int32_t kTypes[] = {2, 2, 1, 4, 5};
    std::erase_if(watches_, [&](const auto& watch) {
      return watch.second == operation.path &&
             (operation.mode == 3 || operation.mode == kTypes[watch.first]);
    });
  } else if (operation.watch && request.op == Op::kExists) {
    watches_.emplace(succeeded ? kDataWatch : kExistWatch, operation.path);
  } else if (operation.watch && succeeded) {
    watches_.emplace(request.op == Op::kGetData ? kDataWatch : kChildWatch, operation.path);
  }
}

}  // namespace conclave::sim::zk
