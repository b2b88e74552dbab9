#include "kvstore/mvcc/txn_view.h"

#include "base/check.h"
#include "kvstore/mvcc/request_keys.h"

namespace conclave::kv {
namespace {

// To find the parts takes some microseconds of the apply lane for each million keys. Of further
// ranges the keys are counted one by one.
constexpr size_t kCountedByPartsMax = 128;

bool MayBeCounted(const UsedKeys& used) {
  if (used.use != KeyUse::kGet || used.span.single) return false;
  return used.get->count_only() || used.get->limit() > 0;
}

}  // namespace

TxnView::TxnView(const KeySpace& keys, const etcdserverpb::TxnRequest& request)
    : request_(request),
      revisions_{keys.revision, keys.compact_revision},
      past_counts_(keys.past_counts),
      view_(keys.engine->NewView()) {
  CHECK(keys.drain.empty());
  const RequestKeys keys_of_request = KeysOf(request_);
  for (const UsedKeys& used : keys_of_request.uses) {
    if (!MayBeCounted(used)) continue;
    if (parts_.size() == kCountedByPartsMax) break;
    const Span span(used.span.begin, used.span.end);
    if (!parts_.contains(span)) parts_.emplace(span, keys.totals.PartsOf(used.span));
  }
}

absl::Status TxnView::Read(ReadAllowance& allowance, etcdserverpb::TxnResponse* response) const {
  const Drain nothing;
  const Latest latest(view_.get(), &nothing, nullptr);
  const Past past(view_.get());
  const auto count = [&](const KeySpan& span) {
    const auto known = parts_.find(Span(span.begin, span.end));
    if (known != parts_.end()) return ReadTotals(known->second, latest).keys;
    int64_t keys = 0;
    latest.Scan(span, Values::kMayOmit, [&](std::string_view, const RecordView&) {
      ++keys;
      return allowance.Look();
    });
    return keys;
  };
  const RangeSource source = {.latest = &latest,
                              .past = &past,
                              .amid_drain = false,
                              .count_latest = count,
                              .allowance = &allowance,
                              .past_counts = past_counts_.get()};
  return ReadTxn(source, revisions_, request_, response);
}

}  // namespace conclave::kv
