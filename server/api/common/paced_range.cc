#include "server/api/common/paced_range.h"

#include <algorithm>
#include <utility>

#include "base/probe.h"
#include "base/seeded_bug.h"
#include "kvstore/engine/corruption_guard.h"
#include "kvstore/errors.h"

namespace conclave::server {
namespace {

// A view keeps the write buffer of its time in memory, outside the budget, also after its flush.
// Slow clients would each keep another one, so a view ends after about half a buffer of writes.
constexpr uint64_t kWrittenBytesPerView = 8 << 20;
constexpr Duration kViewCheckInterval = Milliseconds(200);

}  // namespace

PacedRange::PacedRange(const ApiContext& context, CallRef call,
                       const etcdserverpb::RangeRequest& request)
    : PacedAnswer(context, std::move(call)), request_(request) {}

void PacedRange::Start(uint64_t bytes) {
  const ReplyBudget& budget = *context().reply_budget;
  if (!budget.IsHeldByClients()) return PacedAnswer::Start(bytes);
  // Measuring needs no memory. Its reservation bounds the queues of the reader threads.
  constexpr uint64_t kMeasurementsPerBudget = 128;
  ReserveAnew(std::min(bytes, budget.bytes() / kMeasurementsPerBudget),
              [this, bytes] { MeasureAndStart(bytes); });
}

void PacedRange::MeasureAndStart(uint64_t bytes_max) {
  if (!FindView(/*needs_total=*/true)) return;
  ReadFrom(progress_, {.keys_max = SIZE_MAX, .bytes_max = bytes_max / 4, .measure = true},
           [this, bytes_max](const kv::RangePiece& piece) {
             // The size holds only in this view. A large range may wait long, so it keeps none.
             if (piece.last) return PacedAnswer::Start(2 * piece.bytes + kUncountedOutputBytes);
             Unpin();
             progress_ = {};
             PacedAnswer::Start(bytes_max);
           });
}

void PacedRange::OnClosed() {
  Unpin();
  PacedAnswer::OnClosed();
}

void PacedRange::OnNoRoom() {
  if (IsReading() || keeps_view_) return;
  SIM_REACHED("api.range.unpinned");
  Unpin();
}

bool PacedRange::IsRevisionUnknownToClient() const {
  return request_.revision() <= 0 && !has_sent() && !SEEDED_BUG(kLatestRangeCompacted);
}

absl::Status PacedRange::CompactedError() const {
  if (!IsRevisionUnknownToClient()) return kv::ErrCompacted();
  return absl::UnavailableError("conclave: the store was replaced during the read; retry the read");
}

absl::Status PacedRange::Pin(bool needs_total) {
  if (progress_.revision == 0) {
    const absl::Status verdict = JudgeRequest(context(), call(), request_);
    if (!verdict.ok()) return verdict;
  }
  absl::StatusOr<std::unique_ptr<kv::RangeView>> view =
      context().node->store().ViewRange(request_, progress_, needs_total);
  if (!view.ok()) {
    if (progress_.met > 0) SIM_REACHED("api.range.compacted_amid");
    return view.status() == kv::ErrCompacted() ? CompactedError() : view.status();
  }
  if (progress_.met > 0) SIM_REACHED("api.range.pinned_again");
  Hold(*std::move(view));
  return absl::OkStatus();
}

void PacedRange::Hold(std::unique_ptr<kv::RangeView> view) {
  progress_ = view->start();
  held_ = context().node->long_reads().Hold(std::move(view));
  pinned_at_ = context().node->lane()->Now();
  kept_bytes_at_pin_ = context().node->store().KeptBytes();
  if (!checks_view_) CheckViewMemory();
}

void PacedRange::CheckViewMemory() {
  const uint64_t kept_bytes = context().node->store().KeptBytes();
  kept_bytes_at_pin_ = std::min(kept_bytes_at_pin_, kept_bytes);  // a compaction lowers it
  if (kept_bytes - kept_bytes_at_pin_ >= kWrittenBytesPerView && waits_for_room()) OnNoRoom();
  checks_view_ = HasView() && !keeps_view_;
  if (!checks_view_) return;
  Executor* const lane = context().node->lane();
  lane->RunAt(lane->Now() + kViewCheckInterval, [this, weak = std::weak_ptr(alive())] {
    const std::shared_ptr<bool> still = weak.lock();
    if (still != nullptr && *still && call().open()) CheckViewMemory();
  });
}

bool PacedRange::KeepReadable() {
  if (progress_.revision < context().node->store().compact_revision()) {
    keeps_view_ = HasView();
    if (!keeps_view_) call().Finish(CompactedError());
    return keeps_view_;
  }
  context().node->long_reads().WhenCompacted(alive(), [this, weak = std::weak_ptr(alive())] {
    const std::shared_ptr<bool> still = weak.lock();
    if (still != nullptr && *still) OnCompacted();
  });
  return true;
}

void PacedRange::OnCompacted() {
  if (!call().open() || !HasToRead() || SEEDED_BUG(kBegunRangeNotKept)) return;
  const bool readable = progress_.revision >= context().node->store().compact_revision();
  if (!readable && !HasView()) {
    SIM_REACHED("api.range.pinned_for_good");
    Hold(context().node->store().ViewCompactedRange(request_, progress_));
  }
  KeepReadable();
}

bool PacedRange::FindView(bool needs_total) {
  if (!call().open() || !CheckNotFenced(context(), call_ref())) return false;
  // One in which nothing was read yet stays: a range that is read at once never needs history.
  const bool is_old = context().node->lane()->Now() - pinned_at_ >= options().view_age_max;
  if (is_old && progress_.met > 0 && !keeps_view_ && !IsRevisionUnknownToClient()) Unpin();
  if (HasView()) return true;
  const absl::Status status = Pin(needs_total);
  if (!status.ok()) call().Finish(status);
  return status.ok();
}

template <typename Result, typename Read, typename Done>
void PacedRange::ReadInView(Read read, Done done) {
  auto result = std::make_shared<absl::StatusOr<Result>>();
  context().node->long_reads().ReadChunk(
      *held_,
      [result, read = std::move(read)](const kv::RangeView& view) {
        kv::CorruptionGuard guard;
        result->emplace(read(view));
        if (!guard.status().ok()) *result = kv::ErrCorrupt();
      },
      [this, still = alive(), result, done = std::move(done)]() mutable {
        if (!*still || !call().open()) return;
        result->ok() ? done(**result) : call().Finish(result->status());
      });
}

void PacedRange::ReadFrom(const kv::RangeProgress& from, const kv::RangePieceBounds& bounds,
                          PieceRead done) {
  ReadInView<kv::RangePiece>(
      [from, bounds](const kv::RangeView& view) { return view.Read(from, bounds); },
      std::move(done));
}

void PacedRange::ReadTotal(absl::AnyInvocable<void(std::optional<kv::RangeTotal>&)> done) {
  ReadInView<std::optional<kv::RangeTotal>>([](const kv::RangeView& view) { return view.Total(); },
                                            std::move(done));
}

std::string PacedRange::EncodedHeader() const {
  std::string response;
  AppendHeader(context(), progress_.header_revision, response);
  return response;
}

std::string PacedRange::EncodedEnd(int64_t count, bool more) {
  std::string response;
  kv::AppendRangeEnd(count, more, response);
  return response;
}

void RangeInTurn::GoOn() {
  if (!call().open() || !HasRoom() || !FindView()) return;
  ReadFrom(progress_, NextBounds(), [this](kv::RangePiece& piece) {
    progress_ = piece.progress;
    OnPiece(piece);
  });
}

}  // namespace conclave::server
