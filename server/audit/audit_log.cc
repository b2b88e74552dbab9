#include "server/audit/audit_log.h"

#include <pthread.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <cstring>
#include <deque>
#include <mutex>
#include <thread>
#include <utility>

#include "base/text.h"
#include "fmt/format.h"
#include "kvstore/errors.h"
#include "kvstore/proto/rpc.pb.h"
#include "server/audit/audit_record.h"
#include "server/audit/audit_requests.h"

namespace conclave::server {
namespace {

constexpr Duration kLastFlushLimit = Seconds(2);
// How long the thread gathers records before it writes them: who wakes it pays for that, so it is
// not to be woken for each.
constexpr Duration kGatherFor = Milliseconds(10);
// Records are queued, written and dropped by so many bytes of them.
constexpr size_t kBatchBytesMax = 64 << 10;

// Returns true if the caller was not authenticated or lacks a permission. etcd's API reports these
// under several codes, and the Lock and Election services keep only the text.
bool IsDenial(const absl::Status& outcome, const google::protobuf::Message* request) {
  if (outcome.ok()) return false;
  if (absl::IsPermissionDenied(outcome) || absl::IsUnauthenticated(outcome)) return true;
  // A new user without a name gets the same error as a caller without one.
  const auto* const addition = dynamic_cast<const etcdserverpb::AuthUserAddRequest*>(request);
  if (addition != nullptr && addition->name().empty()) return false;
  static const auto* const denials =
      new std::array{kv::ErrPermissionDenied(), kv::ErrInvalidAuthToken(), kv::ErrUserNameEmpty(),
                     kv::ErrAuthOldRevision(),  kv::ErrAuthFailed(),       kv::ErrNoPasswordUser()};
  return std::ranges::any_of(
      *denials, [&](const absl::Status& denial) { return denial.message() == outcome.message(); });
}

// Returns true if a call with this outcome may have been executed.
bool MayHaveRun(const absl::Status& outcome) {
  return outcome.ok() || absl::IsCancelled(outcome) || absl::IsUnknown(outcome) ||
         absl::IsDeadlineExceeded(outcome) || absl::IsUnavailable(outcome) ||
         absl::IsInternal(outcome);
}

}  // namespace

// The queue, and the thread that empties it.
class AuditLog::Writer {
 public:
  Writer(const AuditOptions& options, std::unique_ptr<AuditOutput> output)
      : queue_bytes_max_(options.queue_bytes_max),
        batch_bytes_max_(std::min(kBatchBytesMax, options.queue_bytes_max / 16)),
        retry_after_(options.retry_after),
        log_(options.log),
        output_(std::move(output)) {}

  void Add(std::string_view record, int64_t when) {
    std::unique_lock lock(mutex_);
    const auto size = static_cast<uint32_t>(record.size());
    while (!batches_.empty() && queued_bytes_ + size > queue_bytes_max_) DropOldest();
    if (batches_.empty() || batches_.back().bytes.size() + size > batch_bytes_max_) {
      batches_.push_back({.bytes = std::exchange(spare_, {})});
    }
    Batch& batch = batches_.back();
    if (batch.count == 0) batch.began = when;
    batch.bytes.append(reinterpret_cast<const char*>(&size), sizeof(size));
    batch.bytes += record;
    ++batch.count;
    ++added_;
    queued_bytes_ += size + sizeof(size);
    if (!std::exchange(sleeping_, false)) return;
    lock.unlock();
    wake_.notify_one();
  }

  // Of the thread: writes until it is told to end.
  void Run() {
    Batch batch;
    std::string lines;
    while (TakeBatch(batch)) {
      lines.clear();
      if (batch.dropped_before > 0) {
        AuditRecord report(false);
        report.Number(AuditField::kTime, batch.began);
        report.Number(AuditField::kDropped, batch.dropped_before);
        AppendAuditLine(report.bytes(), lines);
      }
      std::string_view rest = batch.bytes;
      while (!rest.empty()) {
        uint32_t size = 0;
        std::memcpy(&size, rest.data(), sizeof(size));
        AppendAuditLine(rest.substr(sizeof(size), size), lines);
        rest.remove_prefix(sizeof(size) + size);
      }
      WriteAll(lines);
    }
  }

  bool Flush(Duration limit) {
    std::unique_lock lock(mutex_);
    const uint64_t wanted = added_;
    ++hurrying_;
    wake_.notify_one();
    const bool done = done_.wait_for(lock, limit, [&] { return handled_ >= wanted; });
    --hurrying_;
    return done;
  }

  // Whether the thread has come to its end within the limit.
  bool End(Duration limit) {
    std::unique_lock lock(mutex_);
    ending_ = true;
    wake_.notify_one();
    return done_.wait_for(lock, limit, [&] { return ended_; });
  }

 private:
  struct Batch {
    std::string bytes = {};  // records, each after its size
    uint64_t count = 0;
    int64_t began = 0;            // milliseconds since 1970
    uint64_t dropped_before = 0;  // records
  };

  // With the lock held.
  void DropOldest() {
    dropped_ += batches_.front().count;
    handled_ += batches_.front().count;
    queued_bytes_ -= batches_.front().bytes.size();
    batches_.pop_front();
  }

  // Waits for the next batch; false at the end. The one before is done.
  bool TakeBatch(Batch& batch) {
    std::unique_lock lock(mutex_);
    handled_ += std::exchange(batch.count, 0);
    batch.bytes.clear();
    spare_ = std::move(batch.bytes);
    done_.notify_all();
    if (batches_.empty() && !ending_) {
      sleeping_ = true;
      wake_.wait(lock, [this] { return !sleeping_ || ending_; });
      sleeping_ = false;
    }
    if (batches_.size() < 2) {
      wake_.wait_for(lock, kGatherFor, [this] { return hurrying_ > 0 || ending_; });
    }
    if (batches_.empty()) {
      ended_ = true;
      done_.notify_all();
      return false;
    }
    batch = std::move(batches_.front());
    batches_.pop_front();
    queued_bytes_ -= batch.bytes.size();
    batch.dropped_before = std::exchange(dropped_, 0);
    return true;
  }

  // Tries until all is written. At the end, once.
  void WriteAll(std::string_view lines) {
    while (!lines.empty()) {
      const absl::StatusOr<size_t> written = output_->Write(lines);
      if (written.ok()) {
        lines.remove_prefix(*written);
        if (std::exchange(failing_, false)) Say("writing the audit log has resumed");
        continue;
      }
      if (!std::exchange(failing_, true)) {
        Say(fmt::format(
            "cannot write the audit log, so its oldest buffered lines will be dropped: {}",
            MessageOf(written.status())));
      }
      std::unique_lock lock(mutex_);
      if (wake_.wait_for(lock, retry_after_, [this] { return ending_; })) return;
    }
  }

  // Nothing once the log is being ended: a thread that is left behind must call nobody.
  void Say(std::string_view line) {
    const std::lock_guard lock(mutex_);
    if (!ending_) log_(line);
  }

  const size_t queue_bytes_max_;
  const size_t batch_bytes_max_;
  const Duration retry_after_;
  const std::function<void(std::string_view line)> log_;
  const std::unique_ptr<AuditOutput> output_;  // the thread's
  bool failing_ = false;                       // likewise

  std::mutex mutex_;  // for all below
  std::condition_variable wake_;
  std::condition_variable done_;
  std::deque<Batch> batches_;  // the oldest first
  std::string spare_;          // the memory of one that is written
  size_t queued_bytes_ = 0;
  uint64_t added_ = 0;    // records so far
  uint64_t handled_ = 0;  // of those, written or dropped
  uint64_t dropped_ = 0;  // that no line tells of yet
  int hurrying_ = 0;      // who waits in Flush
  bool sleeping_ = false;
  bool ending_ = false;
  bool ended_ = false;
};

absl::StatusOr<std::unique_ptr<AuditLog>> AuditLog::Start(const AuditOptions& options,
                                                          const Clock* clock) {
  absl::StatusOr<std::unique_ptr<AuditOutput>> output = OpenAuditOutput(options.output);
  if (!output.ok()) return output.status();
  return std::make_unique<AuditLog>(options, clock, *std::move(output));
}

AuditLog::AuditLog(const AuditOptions& options, const Clock* clock,
                   std::unique_ptr<AuditOutput> output)
    : clock_(clock),
      values_(options.values),
      writer_(std::make_shared<Writer>(options, std::move(output))),
      thread_([writer = writer_] {
        ::pthread_setname_np(::pthread_self(), "audit");
        writer->Run();
      }) {}

AuditLog::~AuditLog() {
  // A thread that hangs in the output cannot be joined: better to leave it behind than to hang.
  if (writer_->End(kLastFlushLimit)) {
    thread_.join();
  } else {
    thread_.detach();
  }
}

void AuditLog::Write(const CallSource& source, const google::protobuf::Message* request,
                     const absl::Status& outcome, Duration took, const AuditResult* result) {
  const int64_t now = clock_->WallMilliseconds();
  AuditRecord record(values_);
  record.Number(AuditField::kTime, now);
  record.Text(AuditField::kUser, source.user);
  record.Text(AuditField::kCertificate, source.certificate);
  record.Text(AuditField::kAddress, source.address);
  record.Text(AuditField::kMethod, source.method);
  const bool denied = IsDenial(outcome, request);
  const bool rejected = result == nullptr && (denied || !MayHaveRun(outcome));
  if (request != nullptr) DescribeRequest(*request, record, result, rejected);
  const absl::StatusCode code = denied ? absl::StatusCode::kPermissionDenied : outcome.code();
  record.Number(AuditField::kOutcome, static_cast<int64_t>(code));
  if (code != outcome.code()) {
    record.Number(AuditField::kCode, static_cast<int64_t>(outcome.code()));
  }
  const std::string_view message = MessageOf(outcome);
  if (!outcome.ok() && (request == nullptr || !HoldsPassword(*request) || IsFixedText(message))) {
    record.Text(AuditField::kMessage, message);
  }
  record.Number(AuditField::kDuration,
                std::chrono::duration_cast<std::chrono::microseconds>(took).count());
  writer_->Add(record.bytes(), now);
}

bool AuditLog::Flush(Duration limit) { return writer_->Flush(limit); }

}  // namespace conclave::server
