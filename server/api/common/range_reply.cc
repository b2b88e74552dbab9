#include "server/api/common/range_reply.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/check.h"
#include "base/probe.h"
#include "base/seeded_bug.h"
#include "kvstore/errors.h"
#include "kvstore/kv_encoding.h"
#include "server/api/common/paced_range.h"

namespace conclave::server {

namespace {

using etcdserverpb::RangeRequest;
using etcdserverpb::RangeResponse;

constexpr size_t kNoBound = std::numeric_limits<size_t>::max();

// Each piece is a hop to the lane for long reads and back: 0.1 ms, as long as it takes to read a
// part. A range of 100,000 keys takes longer with one part in a piece, and no less with four.
constexpr size_t kPartsInPiece = 2;
// Of one range, so that each of two lanes has the next when it is done.
constexpr size_t kPiecesAtOnce = 4;
// Of usual size.
constexpr int64_t kKeysOfOnePiece = 1000;

// An answer in the order of the keys. A message begins with its size. That of all there is now is
// known, and what is read is sent at once. Else all of it is collected before, as far as there is
// memory; what comes after that is measured, and read again to be sent.
class UnaryRange : public PacedRange {
 public:
  UnaryRange(const ApiContext& context, CallRef call, const RangeRequest& request)
      : PacedRange(context, std::move(call), request), room_(options().whole_bytes_max) {}
  // What the call's queue may hold, with what its buffer has to spare, what is collected, and the
  // pieces being made.
  static uint64_t MemoryFor(const RangeReplyOptions& options) {
    return 2 * options.whole_bytes_max + (4 + kPiecesAtOnce * kPartsInPiece) * options.part_bytes;
  }

 private:
  // One of several neighbours that are read at a time.
  struct Piece {
    std::string begin;       // the first key; empty: the range's
    std::string end;         // the first that is the next one's; empty: the range ends with this
    bool under_way = false;  // or read
    int64_t met_before = 0;  // RangeProgress::met when the reading began
    std::optional<kv::RangePiece> read = {};
  };

  void GoOn() override {
    if (begun_) SendCollected();
    ReadOn();
  }
  bool IsReading() const override { return under_way_ > 0; }
  bool HasToRead() const override { return !all_read_; }

  // The total costs a turn of its own: what is likely to be a single piece tells its size as soon.
  bool NeedsTotal() const {
    if (asked_for_total_ || all_read_) return false;
    if (!progress_.next_key.empty()) return true;  // it was not the only one
    return request_.limit() > 0 ? request_.limit() > kKeysOfOnePiece : !EndOfPiece("").empty();
  }

  void AskForTotal() {
    if (!FindView(/*needs_total=*/true)) return;
    asked_for_total_ = true;
    total_is_due_ = true;
    ReadTotal([this](std::optional<kv::RangeTotal>& total) {
      total_is_due_ = false;
      if (total && !begun_) {
        BeginMessage(total->listed, EncodedEnd(total->count, /*more=*/!total->end_key.empty()));
        end_key_ = std::move(total->end_key);
        end_is_known_ = true;
        if (request_.limit() > 0 && HasRest()) pieces_.front()->end = end_key_;
      }
      GoOn();
    });
  }

  // ---- Reading. ----

  void ReadOn() {
    if (NeedsTotal()) AskForTotal();
    while (call().open() && MayReadMore() && FindMemory() && FindView(!asked_for_total_)) {
      Read(NextPiece());
    }
  }

  bool MayReadMore() const {
    if (request_.limit() > 0 && total_is_due_) return false;  // which says where it ends
    return HasRest() || (!all_in_pieces_ && pieces_.size() < PiecesAtOnce());
  }
  // The first piece was too large, and this is what is left of it.
  bool HasRest() const { return !pieces_.empty() && !pieces_.front()->under_way; }

  std::shared_ptr<Piece> NextPiece() {
    if (HasRest()) return pieces_.front();
    const std::string begin = next_begin_;
    next_begin_ = EndOfPiece(begin);
    all_in_pieces_ = next_begin_ == end_key_;
    pieces_.push_back(std::make_shared<Piece>(Piece{.begin = begin, .end = next_begin_}));
    return pieces_.back();
  }

  // Unless it is known where a limit ends the range, a piece must know what those before have left
  // of it.
  bool InTurn() const {
    return measures_ || request_.count_only() || (request_.limit() > 0 && !end_is_known_);
  }
  size_t PiecesAtOnce() const {
    return InTurn() || !context().node->long_reads().HasSingleReader() ? 1 : kPiecesAtOnce;
  }
  size_t piece_bytes() const { return kPartsInPiece * options().part_bytes; }

  // As end_key_ if it is the last one.
  std::string EndOfPiece(const std::string& begin) const {
    if (InTurn()) return end_key_;
    // What is left of the bucket in which it begins comes on top.
    std::optional<std::string> end = context().node->store().KeyPast(
        begin.empty() ? request_.key() : begin, static_cast<int64_t>(piece_bytes() * 3 / 4));
    const kv::KeySpan span = kv::KeySpan::Of(request_.key(), request_.range_end());
    const bool is_last = !end || span.IsPast(*end) || (!end_key_.empty() && *end >= end_key_);
    return is_last ? end_key_ : *std::move(end);
  }

  void Read(const std::shared_ptr<Piece>& piece) {
    kv::RangeProgress from = progress_;
    from.next_key = piece->begin;
    piece->met_before = from.met;
    piece->under_way = true;
    ++under_way_;
    const kv::RangePieceBounds bounds = {.keys_max = kNoBound,
                                         .bytes_max = measures_ ? kNoBound : piece_bytes(),
                                         .measure = measures_,
                                         .end_key = piece->end};
    ReadFrom(from, bounds, [this, piece](kv::RangePiece& read) {
      --under_way_;
      piece->read = std::move(read);
      while (!pieces_.empty() && pieces_.front()->read) TakePiece();
      if (begun_) SendCollected();
      ReadOn();
    });
  }

  void TakePiece() {
    const std::shared_ptr<Piece> piece = pieces_.front();
    pieces_.pop_front();
    kv::RangePiece& read = *piece->read;
    const int64_t met = progress_.met + read.progress.met - piece->met_before;
    progress_ = read.progress;
    progress_.met = met;
    bytes_ += read.bytes;
    if (!measures_) Collect(std::move(read.kvs));
    const bool at_limit = !end_key_.empty() && progress_.next_key == end_key_;
    if (read.last || at_limit) return OnAllRead(read);
    if (progress_.next_key == piece->end) return;
    pieces_.push_front(
        std::make_shared<Piece>(Piece{.begin = progress_.next_key, .end = piece->end}));
  }

  void Collect(std::string kvs) {
    collected_bytes_ += kvs.size();
    collected_.push_back(std::move(kvs));
  }

  void OnAllRead(const kv::RangePiece& last) {
    all_read_ = !measures_;
    if (all_read_) {  // and the client may take its time for it
      Unpin();
      reservation().Keep(collected_bytes_ + call().queued_bytes());
    }
    if (!begun_) {
      const bool counted = request_.limit() > 0 || request_.count_only();
      const int64_t count = counted ? last.count : progress_.met;
      BeginMessage({progress_.met, static_cast<int64_t>(bytes_)},
                   EncodedEnd(count, progress_.more));
    }
    if (std::exchange(measures_, false)) GoBack();
  }

  // For what is read next.
  bool FindMemory() {
    if (measures_ || collected_bytes_ < room_ || ExtendRoom()) return true;
    const bool first_is_under_way = !pieces_.empty() && !HasRest();
    if (begun_ || total_is_due_ || first_is_under_way) return false;
    SIM_REACHED("api.range.in_parts");
    after_collected_ = progress_;
    bytes_collected_ = bytes_;
    measures_ = true;
    GoBack();
    return true;
  }

  // To where the measuring begins.
  void GoBack() {
    pieces_.clear();
    progress_ = after_collected_;
    bytes_ = bytes_collected_;
    next_begin_ = progress_.next_key;
    all_in_pieces_ = false;
  }

  // As much again as there is, so that few are asked for.
  bool ExtendRoom() {
    const uint64_t more = std::min<uint64_t>(room_, options().collected_bytes_max - room_);
    if (room_ >= options().collected_bytes_max || !reservation().Extend(more)) return false;
    SIM_REACHED("api.range.collected");
    room_ += more;
    return true;
  }

  // ---- Sending. ----

  // All results come to `totals`, and `end` follows them.
  void BeginMessage(const kv::Totals& totals, std::string end) {
    const std::string header = EncodedHeader();
    const uint64_t size = header.size() + totals.bytes + end.size();
    const size_t size_max = context().options->max_response_bytes;
    if (size > size_max) return call().Finish(AnswerTooLarge(size, size_max));
    if (!all_read_ && !KeepReadable()) return;
    begun_ = true;
    promised_ = totals;
    end_ = std::move(end);
    call().BeginMessage(size);
    Send(header);
  }

  void SendCollected() {
    // The size of the message came from the stored totals, which corrupt keys contradict.
    const kv::Totals read = {progress_.met, static_cast<int64_t>(bytes_)};
    const bool corrupt = all_read_ ? read != promised_ : read.bytes > promised_.bytes;
    if (corrupt && call().open()) return call().Finish(kv::ErrCorrupt());
    for (; !collected_.empty(); collected_.pop_front()) {
      if (!call().open() || !HasRoom()) return;
      collected_bytes_ -= collected_.front().size();
      Send(std::move(collected_.front()));
    }
    if (all_read_ && call().open()) End();
  }

  void End() {
    Send(std::move(end_));
    call().Finish(absl::OkStatus());
  }

  bool asked_for_total_ = false;
  bool total_is_due_ = false;
  std::string end_key_;  // as of RangeTotal
  bool end_is_known_ = false;

  std::deque<std::shared_ptr<Piece>> pieces_;  // in the order of their keys
  size_t under_way_ = 0;                       // of these, and of those given up
  std::string next_begin_;                     // of the piece after them
  bool all_in_pieces_ = false;                 // there is none after them
  bool measures_ = false;
  kv::RangeProgress after_collected_;  // where the measuring began
  uint64_t bytes_collected_ = 0;       // until there
  uint64_t bytes_ = 0;                 // of all results until progress_
  bool all_read_ = false;

  uint64_t room_;  // for what is collected
  std::deque<std::string> collected_;
  uint64_t collected_bytes_ = 0;
  bool begun_ = false;   // the message
  kv::Totals promised_;  // what it has begun with
  std::string end_;      // what comes after the results
};

// An answer that must be sorted, or of the last keys: it is read whole, after what that takes has
// been measured and reserved.
class SortedRange : public RangeInTurn {
 public:
  SortedRange(const ApiContext& context, CallRef call, const RangeRequest& request)
      : RangeInTurn(context, std::move(call), InKeyOrder(request)), sorted_(request) {}

 private:
  // What is read for it. Of the last keys of many it is the first ones that are measured: an
  // estimate.
  static RangeRequest InKeyOrder(const RangeRequest& request) {
    RangeRequest read = request;
    if (!kv::EndsAtLimit(request)) read.clear_limit();
    read.clear_sort_order();
    read.clear_sort_target();
    return read;
  }

  kv::RangePieceBounds NextBounds() const override {
    return {.keys_max = kNoBound, .bytes_max = kNoBound, .measure = true};
  }

  void OnPiece(kv::RangePiece& piece) override {
    all_ += {static_cast<int64_t>(piece.keys), static_cast<int64_t>(piece.bytes)};
    largest_ = std::max(largest_, static_cast<int64_t>(piece.largest));
    if (!piece.last) return GoOn();
    Unpin();
    // As messages, and then encoded and in the call's queue; more than both at once.
    constexpr uint64_t kMessageBytes = 160;
    const kv::Totals held = kv::HeldToSort(sorted_, all_, largest_);
    const uint64_t needed = 2 * held.bytes + kMessageBytes * held.keys;
    const uint64_t budget = context().reply_budget->bytes();
    if (needed > budget) {
      SIM_REACHED("api.range.sorted_too_large");
      return call().Finish(
          absl::ResourceExhaustedError(fmt::format("sorting the response needs {} bytes, expected "
                                                   "at most {}; sort by key, or request fewer keys",
                                                   needed, budget)));
    }
    ReserveAnew(needed, [this] { ReadWhole(); });
  }

  void ReadWhole() {
    absl::StatusOr<kv::RangeWork> work = context().node->store().PrepareRange(sorted_);
    if (!work.ok()) return call().Finish(work.status());
    RangeResponse response;
    context().node->FillHeader(response.mutable_header());
    auto answer = std::make_shared<EncodedAnswer>();
    context().node->long_reads().Run(
        [work = *std::move(work), response = std::move(response), answer,
         most = context().options->max_response_bytes]() mutable {
          work(&response);
          answer->Encode(response, most);
        },
        [this, still = alive(), answer](const absl::Status& status) {
          if (!*still) return;
          if (!status.ok()) return call().Finish(status);
          FinishWith(std::move(*answer));
        });
  }

  const RangeRequest sorted_;
  kv::Totals all_;  // results, before a limit
  int64_t largest_ = 0;
};

class StreamedRange : public RangeInTurn {
 public:
  StreamedRange(const ApiContext& context, CallRef call, const RangeRequest& request)
      : RangeInTurn(context, std::move(call), request), keys_(options().first_chunk_keys) {}
  // What the call's queue may hold, with what its buffer has to spare, and a chunk being made.
  static uint64_t MemoryFor(size_t chunk_bytes) { return 4 * chunk_bytes; }

 private:
  size_t chunk_bytes() const { return context().options->max_request_bytes; }

  kv::RangePieceBounds NextBounds() const override {
    return {.keys_max = keys_, .bytes_max = chunk_bytes()};
  }

  // No chunk is larger than its bound and a result, so that there is nothing to halve as etcd does.
  void OnPiece(kv::RangePiece& piece) override {
    if (const absl::Status status = Reauthorize(); !status.ok()) {
      Unpin();
      return call().Finish(status);
    }
    if (piece.bytes < chunk_bytes() / 2) keys_ = std::min(2 * keys_, kNoBound / 4);
    SendChunk(std::move(piece.kvs),
              piece.last ? EncodedHeader() + EncodedEnd(piece.count, piece.progress.more) : "");
    if (piece.last) {
      Unpin();
      return FinishSent();
    }
    if (SEEDED_BUG(kRangeStreamNotPinned)) {
      Unpin();
      progress_.revision = 0;
    }
    GoOn();
  }

  absl::Status Reauthorize() {
    const kv::KeySpan keys = kv::KeySpan::Of(request_.key(), request_.range_end());
    absl::Status status = ReauthorizeRead(context(), call(), keys);
    if (status.ok() || !request_.serializable()) return status;
    // This member may lag behind a later grant. A retry gets the current answer.
    return absl::UnavailableError("conclave: permissions changed during the read; retry the read");
  }

  // RangeStreamResponse, whose one field is the RangeResponse.
  void SendChunk(std::string kvs, std::string end) {
    std::string prefix(1, kv::WireTag(1, kv::kLengthDelimitedWire));
    kv::AppendVarint(kvs.size() + end.size(), prefix);
    call().BeginMessage(prefix.size() + kvs.size() + end.size());
    Send(std::move(prefix));
    Send(std::move(kvs));
    Send(std::move(end));
  }

  size_t keys_;
};

}  // namespace

void ReplyLongRange(const ApiContext& context, const CallRef& call, const RangeRequest& request) {
  CHECK(call->open());
  const uint64_t bytes = UnaryRange::MemoryFor(context.options->ranges);
  if (!kv::IsInKeyOrder(request)) return BeginPaced<SortedRange>(context, call, bytes, request);
  BeginPaced<UnaryRange>(context, call, bytes, request);
}

void ReplyRangeStream(const ApiContext& context, const CallRef& call, const RangeRequest& request) {
  CHECK(call->open());
  BeginPaced<StreamedRange>(context, call,
                            StreamedRange::MemoryFor(context.options->max_request_bytes), request);
}

}  // namespace conclave::server
