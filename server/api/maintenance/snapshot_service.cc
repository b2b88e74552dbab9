// Maintenance/Snapshot: a member's whole store as a file for etcd's tools. It is this member's
// state when the reading begins, whether or not there is a leader, so that the last member of a
// lost cluster can still be saved.
//
// The view that is read lives as long as the call, for the file is of one revision. So a client
// that takes nothing is given up, one that takes for ever too, and few are served at a time.
#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/probe.h"
#include "base/seeded_bug.h"
#include "kvstore/errors.h"
#include "raft/replica/transfer_limits.h"
#include "server/api/common/paced_answer.h"
#include "server/api/common/service.h"
#include "server/api/maintenance/snapshot_stream.h"

namespace conclave::server {

namespace {

using etcdserverpb::SnapshotRequest;

// One of those that are served, as long as it exists.
class Place {
 public:
  explicit Place(std::shared_ptr<size_t> taken) : taken_(std::move(taken)) { ++*taken_; }
  ~Place() { --*taken_; }
  Place(const Place&) = delete;
  Place& operator=(const Place&) = delete;

 private:
  const std::shared_ptr<size_t> taken_;
};

class SnapshotReply : public PacedAnswer {
 public:
  SnapshotReply(const ApiContext& context, CallRef call, std::unique_ptr<Place> place)
      : PacedAnswer(context, std::move(call)),
        place_(std::move(place)),
        stream_(std::make_shared<SnapshotStream>(WithoutPatch(context.options->reported_version),
                                                 context.node->options().cluster_id)) {}

  // A piece as it is made, as it is sent, and in the call's queue.
  static uint64_t MemoryFor(const SnapshotOptions& options) { return 8 * options.piece_bytes; }

  void OnClosed() override {
    LetGo();
    PacedAnswer::OnClosed();
  }

 private:
  using SharedView = std::shared_ptr<const kv::StoreView>;

  const SnapshotOptions& snapshots() const { return context().options->snapshots; }

  SharedView ViewNow() const {
    return std::make_shared<const kv::StoreView>(context().node->store().ViewAll());
  }

  void GoOn() override {
    if (busy_ || !call().open() || !HasRoom() || !CheckNotFenced(context(), call_ref())) return;
    if (view_ == nullptr && !Begin()) return;
    if (context().node->lane()->Now() - begun_at_ >= time_max_) {
      SIM_REACHED("api.snapshot.too_old");
      return End(absl::ResourceExhaustedError(fmt::format(
          "the client reads the snapshot too slowly: expected the transfer to finish within {} s",
          time_max_ / Seconds(1))));
    }
    Read();
  }

  bool Begin() {
    // It may have waited.
    const absl::Status verdict = JudgeRequest(context(), call(), SnapshotRequest());
    if (!verdict.ok()) {
      End(verdict);
      return false;
    }
    view_ = ViewNow();
    begun_at_ = context().node->lane()->Now();
    time_max_ = TransferTimeMax(snapshots().age_max, context().node->store().KeptBytes());
    context().node->long_reads().WhenReplaced(alive(), [this, weak = std::weak_ptr(alive())] {
      const std::shared_ptr<bool> still = weak.lock();  // others may hold it when this has gone
      if (still == nullptr || !*still || view_ == nullptr) return;
      SIM_REACHED("api.snapshot.state_replaced");
      End(absl::UnavailableError(
          "this member is installing a snapshot from another member; save the snapshot again"));
    });
    return true;
  }

  void LetGo() {
    view_ = nullptr;
    place_ = nullptr;
  }

  void End(const absl::Status& status) {
    LetGo();
    call().Finish(status);
  }

  void Read() {
    busy_ = true;
    auto piece = std::make_shared<absl::StatusOr<SnapshotStream::Piece>>();
    context().node->long_reads().Run(
        [piece, stream = stream_, bytes = snapshots().piece_bytes,
         view = SEEDED_BUG(kSnapshotOfManyRevisions) ? ViewNow() : view_] {
          *piece = stream->Next(*view, bytes);
        },
        [this, still = alive(), piece](const absl::Status& status) {
          if (!*still || view_ == nullptr) return;
          if (status.ok()) return OnRead(*piece);
          Rest(snapshots().piece_bytes);  // too many read behind: later
        });
  }

  void OnRead(absl::StatusOr<SnapshotStream::Piece>& piece) {
    if (!call().open()) return;
    if (!piece.ok()) return End(piece.status());
    absl::Status allowed = ReauthorizeUser(context(), call());
    if (allowed.ok()) allowed = context().node->store().auth().CheckRoot(call().principal());
    if (!allowed.ok()) return End(allowed);
    size_t bytes = 0;
    for (std::string& message : piece->messages) {
      bytes += message.size();
      SendMessage(std::move(message));
    }
    if (piece->last) return End(absl::OkStatus());
    // A large value exceeds a piece, and a piece that only skips rows still costs its reading.
    Rest(std::max(bytes, snapshots().piece_bytes));
  }

  // Continues when the rate allows another piece after one of `bytes`.
  void Rest(size_t bytes) {
    Executor* const lane = context().node->lane();
    const Instant at = std::max(context().node->transfer_pace().Reserve(bytes, lane->Now()),
                                limit_.Reserve(bytes, snapshots().bytes_per_second, lane->Now()));
    lane->RunAt(at, [this, still = alive()] {
      if (!*still) return;
      busy_ = false;
      GoOn();
    });
  }

  std::unique_ptr<Place> place_;
  const std::shared_ptr<SnapshotStream> stream_;
  SharedView view_;
  Instant begun_at_{};
  Duration time_max_{};
  RateLimit limit_;
  bool busy_ = false;  // reads, or rests
};

}  // namespace

void AddSnapshotService(DispatchTable& table, const ApiContext& context) {
  const auto served = std::make_shared<size_t>(0);
  AddServerStream<SnapshotRequest>(
      table, "/etcdserverpb.Maintenance/Snapshot", context,
      [served](const ApiContext& c, const CallRef& call, const SnapshotRequest&, std::string_view) {
        const SnapshotOptions& options = c.options->snapshots;
        if (*served >= options.served_max) {
          SIM_REACHED("api.snapshot.too_many");
          return call->Finish(kv::ErrTooManyRequests());
        }
        BeginPaced<SnapshotReply>(c, call, SnapshotReply::MemoryFor(options),
                                  std::make_unique<Place>(served));
      });
}

}  // namespace conclave::server
