#include "raft/transport/link_monitor.h"

#include <algorithm>

namespace conclave::server {

LinkReport LinkMonitor::Tick(Instant now, const std::map<raft::NodeId, LinkTraffic>& peers) {
  std::erase_if(histories_, [&](const auto& entry) { return !peers.contains(entry.first); });
  LinkReport report{.links = {}, .is_busy = NoteTick(now)};
  for (const auto& [peer, traffic] : peers) {
    History& history = histories_[peer];
    LinkQuality& quality = report.links[peer] = QualityOf(history, now, traffic);
    if (quality.current >= election_timeout_) history.stalled_until = now + 2 * election_timeout_;
    quality.recently_stalled = now < history.stalled_until;
    if (history.pings.size() == kLinkWindowPings) history.pings.pop_front();
    history.pings.push_back({.sent = now, .bytes = traffic.bytes});
  }
  return report;
}

void LinkMonitor::OnPong(raft::NodeId peer, Instant sent, Instant now) {
  const auto found = histories_.find(peer);
  if (found == histories_.end()) return;
  History& history = found->second;
  const Duration round_trip = now - sent;
  history.fastest = std::min(history.fastest.value_or(round_trip), round_trip);
  // The transport sends a ping just after the tick that has noted it.
  const auto next = std::ranges::upper_bound(history.pings, sent, {}, &Ping::sent);
  if (next != history.pings.begin()) std::prev(next)->round_trip = round_trip;
}

bool LinkMonitor::NoteTick(Instant now) {
  constexpr int kLateTicksMin = 4;
  const Duration late_after =
      election_timeout_ / kLinkTicksPerElectionTimeout + election_timeout_ / 10;
  if (late_ticks_.size() == kLinkWindowPings) late_ticks_.pop_front();
  late_ticks_.push_back(last_tick_.has_value() && now - *last_tick_ > late_after);
  last_tick_ = now;
  return std::ranges::count(late_ticks_, true) >= kLateTicksMin;
}

LinkQuality LinkMonitor::QualityOf(const History& history, Instant now,
                                   const LinkTraffic& traffic) const {
  LinkQuality quality{.pings = static_cast<int>(history.pings.size()),
                      .in_large_message = traffic.in_large_message};
  if (history.pings.empty()) return quality;
  std::optional<Duration> fastest;
  for (const Ping& ping : history.pings) {
    if (ping.round_trip.has_value() && (!fastest || *ping.round_trip < *fastest)) {
      fastest = ping.round_trip;
    }
  }
  quality.fastest = fastest.value_or(Duration::zero());
  const auto limit_for = [this](Duration best) { return best * 3 / 2 + election_timeout_ / 10; };
  const Duration late_after = limit_for(history.fastest.value_or(Duration::zero()));
  Duration sum{};
  for (const Ping& ping : history.pings) {
    const Duration took = ping.round_trip.value_or(now - ping.sent);
    // A lost ping counts for no more than the wait after which a silent connection is closed.
    sum += std::min(took, election_timeout_);
    quality.current = ping.round_trip.has_value() ? took : std::max(quality.current, took);
    if (took > limit_for(quality.fastest)) ++quality.unsteady_pings;
    if (took <= late_after) continue;
    ++quality.late_pings;
    quality.recently_late = now - ping.sent <= election_timeout_ + late_after;
  }
  quality.current = std::max(quality.current, traffic.outgoing_wait);
  quality.mean = sum / quality.pings;
  quality.bytes = traffic.bytes - std::min(traffic.bytes, history.pings.front().bytes);
  const Ping& recent =
      *(history.pings.end() - std::min(quality.pings, kLinkTicksPerElectionTimeout));
  quality.recent_bytes = traffic.bytes - std::min(traffic.bytes, recent.bytes);
  return quality;
}

}  // namespace conclave::server
