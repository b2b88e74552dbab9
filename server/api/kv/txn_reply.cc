#include "server/api/kv/txn_reply.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <utility>
#include <variant>

#include "base/probe.h"
#include "kvstore/engine/cached_only.h"
#include "kvstore/mvcc/read_allowance.h"
#include "server/api/common/paced_answer.h"
#include "server/api/common/reply_admission.h"

namespace conclave::server {

namespace {

using etcdserverpb::DeleteRangeResponse;
using etcdserverpb::TxnRequest;
using etcdserverpb::TxnResponse;

// What a reading begins with, and how much more it gets each time that this was too little: most
// need to be read only once, and none is read much more often than that.
constexpr uint64_t kFirstMemory = 8 << 20;
constexpr uint64_t kMemoryGrowth = 4;

// How many keys a request may look at, and what its answer may take up in memory, if the budget has
// so much.
struct Bounds {
  int64_t keys;
  uint64_t memory;
};
// Some seconds of a lane for long reads.
constexpr Bounds kReadingBounds = {.keys = 20'000'000, .memory = UINT64_MAX};
// Some 50 ms, in which no member does anything else.
constexpr Bounds kWritingBounds = {.keys = 100'000, .memory = 64 << 20};
// A delete looks at all that it deletes in any case.
constexpr Bounds kDeletingBounds = {.keys = 100'000, .memory = UINT64_MAX};

// Of single keys so many are read without a look at how large they are.
constexpr int kSingleKeysMax = 16;

// Reads a transaction, with more memory each time until that is enough.
class LongTxn : public PacedAnswer {
 public:
  LongTxn(const ApiContext& context, CallRef call, const TxnRequest& request, const Bounds& bounds)
      : PacedAnswer(context, std::move(call)),
        request_(request),
        bounds_{bounds.keys, std::min(bounds.memory, context.reply_budget->bytes())} {}

 protected:
  struct Reading {
    kv::ReadAllowance allowance;
    absl::Status status;
    EncodedAnswer answer;  // if it is one
    TxnResponse outline;   // the answer's header and branch, for the audit log
  };

  // All was read.
  virtual void OnRead(Reading& reading) = 0;
  // Whether what is read is the answer.
  virtual bool IsAnswer() const = 0;

 private:
  void GoOn() override { Read(); }

  void Read() {
    if (!CheckNotFenced(context(), call_ref())) return;
    const absl::Status verdict = JudgeRequest(context(), call(), request_);
    if (!verdict.ok()) return call().Finish(verdict);
    auto reading = std::make_shared<Reading>();
    reading->allowance = kv::ReadAllowance::OfMemory(memory_, bounds_.keys);
    TxnResponse response;
    context().node->FillHeader(response.mutable_header());
    context().node->long_reads().Run(
        [work = context().node->store().PrepareTxn(request_), reading,
         response = std::move(response), is_answer = IsAnswer(),
         most = context().options->max_response_bytes]() mutable {
          reading->status = work(reading->allowance, &response);
          const bool whole = reading->status.ok() && !reading->allowance.spent();
          if (!whole || !is_answer) return;
          reading->answer.Encode(response, most);
          *reading->outline.mutable_header() = response.header();
          reading->outline.set_succeeded(response.succeeded());
        },
        [this, still = alive(), reading](const absl::Status& status) {
          if (!*still) return;
          if (!status.ok()) return call().Finish(status);
          if (reading->status.ok() && reading->allowance.spent()) return OnSpent(*reading);
          OnRead(*reading);
        });
  }

  void OnSpent(const Reading& reading) {
    if (reading.allowance.out_of_keys()) {
      SIM_REACHED("api.txn.too_many_keys");
      return call().Finish(absl::ResourceExhaustedError(fmt::format(
          "the transaction examines more than {} keys; split it into smaller transactions",
          bounds_.keys)));
    }
    if (memory_ >= bounds_.memory) {
      SIM_REACHED("api.txn.too_large");
      return call().Finish(absl::ResourceExhaustedError(fmt::format(
          "the response exceeds {} bytes; request less data at a time", bounds_.memory)));
    }
    memory_ = std::min(kMemoryGrowth * memory_, bounds_.memory);
    ReserveAnew(memory_, [this] { Read(); });
  }

  const TxnRequest request_;
  const Bounds bounds_;
  uint64_t memory_ = std::min(kFirstMemory, bounds_.memory);  // reserved
};

class ReadOnlyTxn : public LongTxn {
 public:
  ReadOnlyTxn(const ApiContext& context, CallRef call, const TxnRequest& request)
      : LongTxn(context, std::move(call), request, kReadingBounds) {}

 private:
  void OnRead(Reading& reading) override {
    if (!reading.status.ok()) return call().Finish(reading.status);
    call().NoteResult(reading.outline);
    FinishWith(std::move(reading.answer));
  }
  bool IsAnswer() const override { return true; }
};

// What a write has read before is no answer, for by then others may have written.
template <typename Response>
class WrittenTxn : public LongTxn {
 public:
  WrittenTxn(const ApiContext& context, CallRef call, const TxnRequest& reads,
             const KeyWrite& write, const kv::RequestIdentity& identity)
      : LongTxn(context, std::move(call), reads,
                write.kind == kv::CommandKind::kTxn ? kWritingBounds : kDeletingBounds),
        kind_(write.kind),
        command_(write.request),
        identity_(identity),
        ticket_(write.ticket) {}

 private:
  // If it cannot be carried out, applying it says so, to those who ask again as well.
  void OnRead(Reading&) override {
    context().node->Propose(
        kind_, command_,
        [this, still = alive(), client = call_ref(),
         ticket = std::move(ticket_)](kv::ApplyResult result) {
          // The audit log needs the result even if the client has left.
          if (result.status.ok()) client->NoteResult(std::get<Response>(result.response));
          if (!*still || !result.status.ok()) return client->Finish(result.status);
          Reply(result);
        },
        identity_, call().principal());
  }
  bool IsAnswer() const override { return false; }

  void Reply(kv::ApplyResult& result) {
    auto response = std::make_shared<Response>(std::get<Response>(std::move(result.response)));
    if (!result.whole) return call().Finish(AnswerNotMade(response->header().revision()));
    context().node->FillHeader(response->mutable_header());
    auto answer = std::make_shared<EncodedAnswer>();
    const size_t most = context().options->max_response_bytes;
    context().node->long_reads().Run(
        [response, answer, most] {
          answer->Encode(*response, most);
          response->Clear();
        },
        [this, still = alive(), response, answer, most](const absl::Status& status) {
          if (!*still) return;
          if (!status.ok()) answer->Encode(*response, most);  // the lanes have too much to do
          FinishWith(std::move(*answer));
        });
  }

  const kv::CommandKind kind_;
  const std::string command_;
  const kv::RequestIdentity identity_;  // points into the call
  QuotaTicket ticket_;
};

// What cannot be carried out reads nothing.
bool ReadsLittle(const kv::Store& store, const TxnRequest& reads, TxnResponse& read) {
  const kv::CachedOnly cached_only;
  const absl::StatusOr<bool> is_short = store.ReadTxnIfShort(reads, &read);
  return !cached_only.missed() && (!is_short.ok() || *is_short);
}

}  // namespace

void ReplyLongTxn(const ApiContext& context, const CallRef& call, const TxnRequest& request) {
  BeginPaced<ReadOnlyTxn>(context, call, kFirstMemory, request);
}

bool MayReadMuch(const kv::RequestKeys& keys) {
  int single_keys = 0;
  for (const kv::UsedKeys& used : keys.uses) {
    const bool compares = used.use == kv::KeyUse::kCompare;
    const bool answers = used.use == kv::KeyUse::kGet || used.previous;
    if ((compares || answers) && !used.span.single) return true;
    if (answers && ++single_keys > kSingleKeysMax) return true;
  }
  return false;
}

template <typename Response>
void WriteAfterReading(const ApiContext& context, const CallRef& call, const TxnRequest& reads,
                       const KeyWrite& write) {
  const absl::Status size = CheckSize(context, write.request);
  if (!size.ok()) return call->Finish(size);
  const absl::StatusOr<kv::RequestIdentity> identity = IdentityOf(*call, write.as_sent);
  if (!identity.ok()) return call->Finish(identity.status());
  if (TxnResponse read; ReadsLittle(context.node->store(), reads, read)) {
    KeyWrite measured = write;
    measured.range_bytes = read.ByteSizeLong();
    return ProposeWithinBudget(context, call, measured, kv::KeysOf(reads));
  }
  SIM_REACHED("api.txn.read_before_log");
  BeginPaced<WrittenTxn<Response>>(context, call, kFirstMemory, reads, write, *identity);
}

template void WriteAfterReading<TxnResponse>(const ApiContext&, const CallRef&, const TxnRequest&,
                                             const KeyWrite&);
template void WriteAfterReading<DeleteRangeResponse>(const ApiContext&, const CallRef&,
                                                     const TxnRequest&, const KeyWrite&);

}  // namespace conclave::server
