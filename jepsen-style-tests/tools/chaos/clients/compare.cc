#include "jepsen-style-tests/tools/chaos/clients/compare.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "jepsen-style-tests/checker/report_draft.h"

namespace conclave::chaos {

namespace {

using checker::Report;

constexpr Duration kComparedMax = Seconds(60);
constexpr Duration kCompareAgain = Milliseconds(200);
constexpr double kUnlimited = 1e6;
// A difference must show again at a later write, as it does if members hold different things.
constexpr int kSeenMin = 2;

std::string CopyText(const MemberCopy& copy, int64_t shown) {
  return fmt::format("{} in {}", shown, copy.member);
}

}  // namespace

std::optional<Report> CompareCopies(const std::vector<MemberCopy>& copies) {
  checker::ReportDraft report("equal-members", "members");
  const MemberCopy& first = copies.front();
  for (const MemberCopy& copy : copies) {
    if (copy.revision != first.revision) {
      report.Fail("revisions-diverged",
                  fmt::format("the same write has revision {}, and {}",
                              CopyText(first, first.revision), CopyText(copy, copy.revision)));
    }
  }
  if (report.failed()) return std::move(report).Finish(copies.size());
  for (const MemberCopy& copy : copies) {
    if (copy.compacted != first.compacted) return std::nullopt;
    if (copy.hash != first.hash) {
      report.Fail("state-diverged",
                  fmt::format("HashKV at revision {}: {}, and {}", first.revision,
                              CopyText(first, first.hash), CopyText(copy, copy.hash)));
    }
  }
  return std::move(report).Finish(copies.size());
}

Comparison::Comparison(const std::vector<std::string>& endpoints, Executor* lane)
    : endpoints_(endpoints),
      servers_(endpoints, lane),
      site_(&servers_, &meter_, "chaos-compared", kUnlimited),
      session_(&site_, &history_, sim::PatientSession(), Random(1)),
      key_(site_.root()) {}

Co<Report> Comparison::Run() {
  const int64_t end_ns = MonotonicNs() + kComparedMax.count();
  int seen = 0;
  while (MonotonicNs() < end_ns) {
    Co<std::optional<std::vector<MemberCopy>>> reads = ReadCopies();
    const std::optional<std::vector<MemberCopy>> copies = co_await reads;
    std::optional<Report> report;
    if (copies.has_value()) report = CompareCopies(*copies);
    if (copies.has_value() && !report.has_value()) doubt_ = "members have compacted differently";
    if (report.has_value() && (report->passed() || ++seen == kSeenMin)) {
      Co<sim::Answer<etcdserverpb::DeleteRangeResponse>> removal = session_.Delete(key_);
      co_await removal;
      co_return *std::move(report);
    }
    Co<void> rest = session_.Sleep(kCompareAgain);
    co_await rest;
  }
  Report unknown = checker::ReportDraft("equal-members", "members").Finish(0);
  unknown.verdict = checker::Verdict::kUnknown;
  unknown.explanation = doubt_;
  co_return unknown;
}

Co<std::optional<std::vector<MemberCopy>>> Comparison::ReadCopies() {
  Co<sim::Answer<etcdserverpb::PutResponse>> put = session_.Put(key_, session_.UniqueValue());
  const sim::Answer<etcdserverpb::PutResponse> written = co_await put;
  if (!written.ok()) {
    doubt_ = fmt::format("a write failed: {}", MessageOf(written.status));
    co_return std::nullopt;
  }
  std::vector<MemberCopy> copies;
  for (size_t member = 0; member < endpoints_.size(); ++member) {
    Co<std::optional<MemberCopy>> read = ReadCopy(member, written.response.header().revision());
    std::optional<MemberCopy> copy = co_await read;
    if (!copy.has_value()) co_return std::nullopt;
    copies.push_back(*std::move(copy));
  }
  co_return copies;
}

Co<std::optional<MemberCopy>> Comparison::ReadCopy(size_t member, int64_t revision) {
  MemberCopy copy;
  copy.member = endpoints_[member];
  // It is answered once the member has applied the write.
  session_.GoTo(member);
  Co<sim::Answer<etcdserverpb::RangeResponse>> get = session_.Get(key_);
  const sim::Answer<etcdserverpb::RangeResponse> read = co_await get;
  if (read.ok() && read.response.kvs_size() > 0) {
    copy.revision = read.response.kvs(0).mod_revision();
  }
  // One that is behind could not tell the hash.
  if (read.ok() && copy.revision != revision) co_return copy;
  session_.GoTo(member);
  Co<sim::Answer<etcdserverpb::HashKVResponse>> ask = session_.HashKv(revision);
  const sim::Answer<etcdserverpb::HashKVResponse> hash = co_await ask;
  if (!read.ok() || !hash.ok()) {
    const absl::Status& why = read.ok() ? hash.status : read.status;
    doubt_ = fmt::format("{} does not answer: {}", copy.member, MessageOf(why));
    co_return std::nullopt;
  }
  copy.compacted = hash.response.compact_revision();
  copy.hash = hash.response.hash();
  co_return copy;
}

}  // namespace conclave::chaos
