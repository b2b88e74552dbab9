// What every range that is answered in pieces does (range_reply.h), beside what each large answer
// does: it holds a view from one piece to the next, but not for a client that has stopped. On the
// raft lane.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "absl/functional/any_invocable.h"
#include "kvstore/mvcc/range_view.h"
#include "kvstore/proto/rpc.pb.h"
#include "server/api/common/paced_answer.h"
#include "server/stages/node.h"

namespace conclave::server {

class PacedRange : public PacedAnswer {
 public:
  PacedRange(const ApiContext& context, CallRef call, const etcdserverpb::RangeRequest& request);

  // Starts with `bytes` reserved, which are enough for a range of any size. While slow clients hold
  // the budget, it measures the range first, and a small one reserves only twice its size.
  void Start(uint64_t bytes) override;
  void OnClosed() override;

 protected:
  // Whether something is being read, so that the view stays although the client has no room.
  virtual bool IsReading() const { return false; }
  void OnNoRoom() override;

  // Has the pinned view renewed if it is old, or there is none. False if the call is over or ends
  // here. `needs_total` as of Store::ViewRange.
  bool FindView(bool needs_total = false);
  // These read in that view, on another lane; then `done`, unless the call is over.
  using PieceRead = absl::AnyInvocable<void(kv::RangePiece& piece)>;
  void ReadFrom(const kv::RangeProgress& from, const kv::RangePieceBounds& bounds, PieceRead done);
  void ReadTotal(absl::AnyInvocable<void(std::optional<kv::RangeTotal>& total)> done);
  void Unpin() { held_ = nullptr; }
  // From here on the answer has to be completed: its revision stays readable, also when it has been
  // compacted. False if it was compacted before and cannot be read any more: then the call ends
  // here.
  bool KeepReadable();
  // Whether there is something left to be read.
  virtual bool HasToRead() const { return true; }

  // As the answer has them: who answers, and the newest revision when the reading began.
  std::string EncodedHeader() const;
  static std::string EncodedEnd(int64_t count, bool more);

  etcdserverpb::RangeRequest request_;  // of what is read
  kv::RangeProgress progress_;

 private:
  bool HasView() const { return held_ != nullptr && held_->view != nullptr; }
  // Returns true if the client has neither named a revision nor received a part of one. A
  // compaction is then no reason to fail.
  bool IsRevisionUnknownToClient() const;
  // Returns the error for a revision that was compacted while the range had no view.
  absl::Status CompactedError() const;
  void MeasureAndStart(uint64_t bytes_max);
  absl::Status Pin(bool needs_total);
  void Hold(std::unique_ptr<kv::RangeView> view);
  void OnCompacted();
  // Releases the view if the client has no room and the store has grown much since its opening.
  void CheckViewMemory();
  // `read` makes what `done` gets.
  template <typename Result, typename Read, typename Done>
  void ReadInView(Read read, Done done);

  std::shared_ptr<HeldRange> held_;
  Instant pinned_at_{};
  uint64_t kept_bytes_at_pin_ = 0;  // of the store
  bool checks_view_ = false;        // a timer for CheckViewMemory is pending
  bool keeps_view_ = false;         // to the end: there will be no other one of this revision
};

// One whose pieces are read one after the other, each when the client has room for it.
class RangeInTurn : public PacedRange {
 public:
  using PacedRange::PacedRange;

 protected:
  virtual kv::RangePieceBounds NextBounds() const = 0;
  // Progress has been moved on. Ends with GoOn, or finishes the call.
  virtual void OnPiece(kv::RangePiece& piece) = 0;

  void GoOn() override;
};

}  // namespace conclave::server
