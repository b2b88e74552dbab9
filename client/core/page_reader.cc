#include "client/core/page_reader.h"

#include <algorithm>
#include <utility>

#include "client/core/key_calls.h"
#include "client/core/wire.h"

namespace conclave::core {
namespace {

constexpr int64_t kFirstPageKeys = 64;
constexpr int64_t kPageBytesMax = int64_t{4} << 20;
// The factor by which a page shrinks after a timeout, and grows at most after a success.
constexpr int64_t kPageStep = 8;

}  // namespace

PageReader::PageReader(Core* core, const Keys& keys, const ListOptions& options, Duration timeout)
    : core_(core),
      adapts_(options.limit <= 0),
      timeout_(timeout),
      invalid_(CheckKeys(keys)),
      request_(RangeOf(keys, options)),
      page_bytes_(kPageBytesMax) {
  if (adapts_) request_.set_limit(kFirstPageKeys);
  if (options.order != Order::kByKey && options.order != Order::kByKeyDescending) {
    invalid_ = absl::InvalidArgumentError("cannot list in pages: the order must be by key");
  }
}

void PageReader::Advance(const wire::RangeResponse& page, Duration took) {
  done_ = !page.more() || page.kvs().empty();
  if (done_) return;
  const std::string& last = page.kvs().rbegin()->key();
  if (request_.sort_order() == wire::RangeRequest::DESCEND) {
    request_.set_range_end(last);
  } else {
    request_.set_key(last + '\0');
  }
  pair_bytes_ = static_cast<int64_t>(page.ByteSizeLong()) / page.kvs_size() + 1;
  if (!adapts_) return;
  if (took < timeout_ / kPageStep) page_bytes_ = std::min(2 * page_bytes_, kPageBytesMax);
  request_.set_limit(
      std::clamp<int64_t>(page_bytes_ / pair_bytes_, 1, request_.limit() * kPageStep));
}

Co<absl::StatusOr<std::optional<Listing>>> PageReader::Next() {
  if (!invalid_.ok()) co_return invalid_;
  if (done_) co_return std::nullopt;
  const Instant begun = core_->lane().Now();
  const int64_t expected_bytes = std::min(request_.limit(), kPageBytesMax) * pair_bytes_;
  Co<absl::StatusOr<wire::RangeResponse>> read =
      ReadRange(*core_, request_, timeout_, static_cast<size_t>(expected_bytes));
  absl::StatusOr<wire::RangeResponse> page = co_await read;
  if (adapts_ && absl::IsDeadlineExceeded(page.status())) {
    request_.set_limit(std::max<int64_t>(1, request_.limit() / kPageStep));
    page_bytes_ = std::max<int64_t>(1, page_bytes_ / kPageStep);
  }
  if (!page.ok()) co_return page.status();
  if (!restores_) {
    restores_ = core_->restores().count();
    count_ = page->count();
    if (request_.revision() <= 0) request_.set_revision(page->header().revision());
  }
  if (restores_ != core_->restores().count()) co_return RestoredError();
  Advance(*page, core_->lane().Now() - begun);
  Listing listing = ListingOf(*std::move(page));
  listing.revision = request_.revision();
  listing.count = count_;
  co_return listing;
}

}  // namespace conclave::core
