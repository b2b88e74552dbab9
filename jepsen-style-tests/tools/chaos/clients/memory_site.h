// A store within the test, for workloads: it answers in simulated time, some answers are lost, and
// it can be told to lose writes that it has acknowledged. Tests only; one thread.
#pragma once

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/manual_executor.h"
#include "base/random.h"
#include "jepsen-style-tests/simulator/world/site.h"
#include "kvstore/proto/rpc.pb.h"

namespace conclave::chaos {

class MemorySite : public sim::Site {
 public:
  explicit MemorySite(Random random) : random_(random) {}

  // Of the transactions and puts that change something, one in so many is answered and forgotten.
  void LoseOneWriteIn(uint64_t writes) { lost_one_in_ = writes; }
  void Run(Duration duration) { lane_.Advance(duration); }
  uint64_t calls() const { return calls_; }

  int64_t NowNs() const override { return lane_.Now().time_since_epoch().count(); }
  sim::EventId After(Duration delay, Task task) override {
    return lane_.RunAt(lane_.Now() + delay, std::move(task));
  }
  void Forget(sim::EventId event) override { lane_.CancelTimer(event); }
  size_t size() const override { return 1; }
  bool IsUp(size_t) const override { return true; }
  std::vector<size_t> Serving() override { return {0}; }
  std::shared_ptr<sim::OpenCall> Begin(sim::End, size_t, const sim::CallRequest& request,
                                       sim::CallEvents events) override {
    ++calls_;
    const auto call = std::make_shared<Call>();
    const bool lost = random_.OneIn(2000);
    After(SomeTime(), [this, call, lost, request, events = std::move(events)] {
      std::string answer = Answer(request);
      if (lost) return;  // until the client gives up
      After(SomeTime(), [call, answer = std::move(answer), events] {
        if (std::exchange(call->is_over, true)) return;
        events.message(answer);
        events.end({.status = absl::OkStatus(), .answered = true});
      });
    });
    return call;
  }
  const checker::EventLog& events() const override { return events_; }
  const std::vector<checker::LeaseEnd>& lease_ends() const override { return lease_ends_; }
  bool is_simulated() const override { return true; }
  int64_t clock_rate_ppm_max() const override { return 0; }
  uint64_t results_kept() const override { return 0; }

 private:
  // So many revisions can be read.
  static constexpr int64_t kRevisionsKept = 5000;

  struct Call : sim::OpenCall {
    void Send(std::string) override {}
    void Cancel() override { is_over = true; }
    void PauseReading() override {}
    void ResumeReading() override {}
    bool over() const override { return is_over; }
    bool is_over = false;
  };

  Duration SomeTime() { return std::chrono::microseconds(random_.Between(20, 400)); }

  template <typename Request>
  static Request Parse(const sim::CallRequest& request) {
    Request parsed;
    CHECK(parsed.ParseFromString(request.message));
    return parsed;
  }

  std::string Answer(const sim::CallRequest& request) {
    etcdserverpb::TxnRequest txn;
    if (request.path.ends_with("/Txn")) {
      txn = Parse<etcdserverpb::TxnRequest>(request);
    } else if (request.path.ends_with("/Put")) {
      *txn.add_success()->mutable_request_put() = Parse<etcdserverpb::PutRequest>(request);
    } else if (request.path.ends_with("/DeleteRange")) {
      *txn.add_success()->mutable_request_delete_range() =
          Parse<etcdserverpb::DeleteRangeRequest>(request);
    } else {
      *txn.add_success()->mutable_request_range() = Parse<etcdserverpb::RangeRequest>(request);
    }
    etcdserverpb::TxnResponse response = Apply(txn);
    if (request.path.ends_with("/Txn")) return response.SerializeAsString();
    // The header of a response has the same number in all of them.
    etcdserverpb::PutResponse header;
    *header.mutable_header() = response.header();
    const etcdserverpb::ResponseOp& only = response.responses(0);
    std::string answer = header.SerializeAsString();
    if (only.has_response_range()) answer += only.response_range().SerializeAsString();
    if (only.has_response_delete_range())
      answer += only.response_delete_range().SerializeAsString();
    return answer;
  }

  etcdserverpb::TxnResponse Apply(const etcdserverpb::TxnRequest& txn) {
    etcdserverpb::TxnResponse response;
    response.set_succeeded(
        std::ranges::all_of(txn.compare(), [this](const auto& compare) { return Holds(compare); }));
    const auto& operations = response.succeeded() ? txn.success() : txn.failure();
    const bool writes = std::ranges::any_of(
        operations, [](const auto& operation) { return !operation.has_request_range(); });
    const bool forgets = writes && lost_one_in_ != 0 && random_.OneIn(lost_one_in_);
    if (writes) ++revision_;
    for (const auto& operation : operations) Carry(operation, forgets, *response.add_responses());
    response.mutable_header()->set_revision(revision_);
    return response;
  }

  void Carry(const etcdserverpb::RequestOp& operation, bool forgets,
             etcdserverpb::ResponseOp& response) {
    if (operation.has_request_put()) {
      response.mutable_response_put();
      const etcdserverpb::PutRequest& put = operation.request_put();
      mvccpb::KeyValue pair = At(put.key(), revision_);
      if (pair.create_revision() == 0) pair.set_create_revision(revision_);
      pair.set_key(put.key());
      pair.set_value(put.value());
      pair.set_mod_revision(revision_);
      if (!forgets) Store(put.key(), std::move(pair));
    } else if (operation.has_request_delete_range()) {
      const std::string& key = operation.request_delete_range().key();
      const bool was_there = At(key, revision_).create_revision() != 0;
      response.mutable_response_delete_range()->set_deleted(was_there ? 1 : 0);
      if (!forgets) Store(key, {});
    } else {
      Read(operation.request_range(), *response.mutable_response_range());
    }
  }

  void Read(const etcdserverpb::RangeRequest& range, etcdserverpb::RangeResponse& response) const {
    const int64_t revision = range.revision() == 0 ? revision_ : range.revision();
    for (auto it = keys_.lower_bound(range.key()); it != keys_.end(); ++it) {
      if (range.range_end().empty() ? it->first != range.key() : it->first >= range.range_end()) {
        break;
      }
      mvccpb::KeyValue pair = At(it->first, revision);
      if (pair.create_revision() != 0) *response.add_kvs() = std::move(pair);
    }
    response.set_count(response.kvs_size());
  }

  bool Holds(const etcdserverpb::Compare& compare) const {
    const mvccpb::KeyValue pair = At(compare.key(), revision_);
    switch (compare.target()) {
      case etcdserverpb::Compare::MOD:
        return pair.mod_revision() == compare.mod_revision();
      case etcdserverpb::Compare::CREATE:
        return pair.create_revision() == compare.create_revision();
      case etcdserverpb::Compare::VALUE:
        return pair.create_revision() != 0 && pair.value() == compare.value();
      default:
        CHECK_MSG(false, "no workload compares so");
    }
    return false;
  }

  // Without a create_revision: there is none.
  mvccpb::KeyValue At(const std::string& key, int64_t revision) const {
    const auto found = keys_.find(key);
    if (found == keys_.end()) return {};
    for (auto it = found->second.rbegin(); it != found->second.rend(); ++it) {
      if (it->first <= revision) return it->second;
    }
    return {};
  }
  void Store(const std::string& key, mvccpb::KeyValue pair) {
    auto& versions = keys_[key];
    versions.emplace_back(revision_, std::move(pair));
    while (versions.size() > 1 && versions[1].first < revision_ - kRevisionsKept) {
      versions.erase(versions.begin());
    }
  }

  ManualExecutor lane_;
  Random random_;
  uint64_t lost_one_in_ = 0;
  uint64_t calls_ = 0;
  int64_t revision_ = 1;
  std::map<std::string, std::vector<std::pair<int64_t, mvccpb::KeyValue>>> keys_;
  checker::EventLog events_;
  std::vector<checker::LeaseEnd> lease_ends_;
};

}  // namespace conclave::chaos
