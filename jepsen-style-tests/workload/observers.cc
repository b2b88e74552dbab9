#include "jepsen-style-tests/workload/observers.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "jepsen-style-tests/checker/key_versions.h"
#include "jepsen-style-tests/checker/report_draft.h"

namespace conclave::sim {

std::shared_ptr<OpenCall> Observers::Observe(Session& session, const std::string& election) const {
  v3electionpb::LeaderRequest request;
  request.set_name(election);
  const auto on_message = [told = told_, election](std::string_view message) {
    Told& news = told->emplace_back();
    news.election = election;
    CHECK(news.news.ParseFromArray(message.data(), static_cast<int>(message.size())));
  };
  return session.site().Begin(
      session.client(), session.member(),
      {.path = "/v3electionpb.Election/Observe", .message = request.SerializeAsString()},
      {.message = on_message, .end = [](const CallEnd&) {}});
}

bool Observers::HeardOf(std::string_view value) const {
  return std::ranges::any_of(*told_,
                             [value](const Told& told) { return told.news.kv().value() == value; });
}

checker::Report Observers::Check(const checker::EventLog& log) const {
  const checker::KeyVersions versions(log);
  checker::ReportDraft report("election-observers", "news");
  for (const Told& told : *told_) {
    const int64_t revision = told.news.header().revision();
    const mvccpb::KeyValue* leader = nullptr;
    // '0' follows '/'.
    for (const mvccpb::KeyValue* candidate :
         versions.Select(told.election + "/", told.election + "0", revision)) {
      const bool first =
          leader == nullptr || candidate->create_revision() < leader->create_revision();
      if (first) leader = candidate;
    }
    const mvccpb::KeyValue& named = told.news.kv();
    if (leader != nullptr && leader->key() == named.key() && leader->value() == named.value() &&
        leader->mod_revision() == named.mod_revision()) {
      continue;
    }
    report.Fail("wrong-leader", fmt::format("{} led {} as of revision {}, not {}=\"{}\"",
                                            leader == nullptr ? "nobody" : leader->key(),
                                            told.election, revision, named.key(), named.value()));
  }
  return std::move(report).Finish(told_->size());
}

}  // namespace conclave::sim
