// What `top` shows: two looks at the members of a cluster, made into rates, delays and a table.
// Pure functions.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "client/ctl/top/metrics_page.h"
#include "client/proto/rpc.pb.h"

namespace conclave::ctl {

// One look at a member.
struct MemberSample {
  std::uint64_t id = 0;  // 0 while it is not known
  std::string name = "";
  std::string endpoint = "";
  std::optional<wire::StatusResponse> status = {};  // none: `error` says why
  std::string error = "";
  std::string advice = "";                  // about the error
  bool is_learner = false;                  // according to the member list
  bool is_replica = false;                  // according to the roster
  std::optional<MemberCounts> counts = {};  // none: it offers no metrics
  std::chrono::nanoseconds took{0};         // the call for its status
  std::chrono::steady_clock::time_point at = {};
};

struct MemberView {
  MemberSample sample;
  std::string role;       // "leader", "follower", "learner"; "no answer"
  std::uint64_t lag = 0;  // log entries that others have and this one has not applied
  std::optional<double> reads_per_s = {}, writes_per_s = {}, sync_ms = {};
};

struct ClusterView {
  std::string leader = "";  // its name; empty: none
  std::uint64_t term = 0;
  std::int64_t revision = 0;
  std::optional<double> revisions_per_s = {};
  std::size_t answering = 0;
  std::vector<MemberView> members = {};
};

ClusterView Compare(const std::vector<MemberSample>& before, const std::vector<MemberSample>& now);

// With colours, if the standard output has them.
std::vector<std::string> LinesOf(const ClusterView& view);
std::string JsonOf(const ClusterView& view);

}  // namespace conclave::ctl
