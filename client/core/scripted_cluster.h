// Runs real clients on a manual clock against a minimal store, whose members fail as the test says.
// Leases never expire. Tests only, one thread.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/manual_executor.h"
#include "base/memory_file_system.h"
#include "client/core/begin.h"
#include "client/core/lane_tools.h"
#include "client/proto/rpc.pb.h"

namespace conclave::core {

struct ScriptedMember {
  absl::Status connect_error = {};
  bool drops_packets = false;  // connecting never ends
  Duration delay = {};  // of each response; connecting takes three times as long, as with TLS
  std::string hanging_methods = {};  // a part of the names of methods that never answer
  absl::Status call_error = {};
  std::string failing_methods = {};  // a part of their names; empty: all
  uint64_t cluster_id = 1;
  std::vector<std::string> methods = {};  // of all requests so far
  int dials = 0;
};

class ScriptedCluster final : public Environment, private Transport {
 public:
  ~ScriptedCluster() override {
    Run(Seconds(2));
    kept_.clear();
    lane_.RunPosted();
  }

  Client NewClient(const ClientOptions& options) {
    return internal::BeginIn({std::shared_ptr<void>(), this}, options);
  }
  void Run(Duration time) { lane_.Advance(time); }
  // Returns the place where the result will be. It has the error Unknown until then.
  template <typename T>
  static std::shared_ptr<Result<T>> Start(Future<T> future) {
    auto result = std::make_shared<Result<T>>(absl::UnknownError("still waiting"));
    future.Then([result](Result<T> value) { *result = std::move(value); });
    return result;
  }

  // Replaces the member's behaviour, and breaks the connections and streams that it affects.
  void Set(const std::string& endpoint, ScriptedMember member) {
    members[endpoint] = std::move(member);
    for (Socket* const socket : sockets_) socket->CheckMember();
    for (Call* const call : calls_) call->CheckMember();
  }

  void Put(const std::string& key, const std::string& value, int64_t lease = 0) {
    wire::KeyValue& pair = pairs[key];
    pair.set_mod_revision(revision() + 1);
    if (pair.key().empty()) pair.set_create_revision(revision() + 1);
    pair.set_key(key);
    pair.set_value(value);
    pair.set_lease(lease);
    *history_.emplace_back().mutable_kv() = pair;
    for (Call* const call : calls_) call->SendEvents();
  }
  void Delete(const std::string& key) {
    if (pairs.erase(key) == 0) return;
    wire::Event& event = history_.emplace_back();
    event.set_type(wire::Event::DELETE);
    event.mutable_kv()->set_key(key);
    event.mutable_kv()->set_mod_revision(revision());
    for (Call* const call : calls_) call->SendEvents();
  }

  size_t open_connections() const { return sockets_.size(); }

  Executor& lane() override { return lane_; }
  const Clock& clock() override { return lane_; }
  Transport& transport() override { return *this; }
  FileSystem& files() override { return files_; }
  uint64_t seed() override { return ++seed_; }
  void RunCallback(Task task) override { lane_.Post(std::move(task)); }
  bool MayWait() const override { return false; }
  void EndCallbacks() override {}
  void Keep(std::shared_ptr<void> rest) override { kept_.push_back(std::move(rest)); }

  std::map<std::string, ScriptedMember> members;  // by endpoint; a dial adds a healthy one
  std::vector<std::string> advertised;            // the URLs in the member list
  std::map<std::string, wire::KeyValue> pairs;

 private:
  static constexpr Duration kLatency = Milliseconds(1);

  template <typename Message>
  static Message Parse(const std::string& bytes) {
    Message message;
    message.ParseFromString(bytes);
    return message;
  }
  template <typename Request>
  static bool Covers(const Request& range, const std::string& key) {
    return key == range.key() || (key > range.key() && key < range.range_end());
  }

  class Call final : public TransportCall {
   public:
    Call(ScriptedCluster& cluster, ScriptedMember& member, CallStart start, CallEvents events)
        : cluster_(cluster),
          member_(member),
          start_(std::move(start)),
          events_(std::move(events)),
          timer_(&cluster.lane_) {
      cluster_.calls_.push_back(this);
      Send(start_.message);
      if (!start_.more && !end_ && !Hangs()) end_ = absl::OkStatus();
    }
    ~Call() override { cluster_.calls_.remove(this); }

    void Send(std::string message) override {
      member_.methods.push_back(start_.method);
      CheckMember();
      if (!end_ && !Hangs()) Answer(start_.method.substr(start_.method.rfind('/') + 1), message);
    }
    void ReadNext() override {
      reading_ = true;
      DeliverSoon();
    }
    void CheckMember() {
      const bool fails = start_.method.find(member_.failing_methods) != std::string::npos;
      if (!end_ && !member_.connect_error.ok()) end_ = absl::UnavailableError("Socket closed");
      if (!end_ && fails && !member_.call_error.ok()) end_ = member_.call_error;
      DeliverSoon();
    }
    void SendEvents() {
      for (auto& [id, watch] : watches_) {
        for (int64_t next = watch.start_revision(); !end_ && next <= cluster_.revision(); ++next) {
          wire::WatchResponse response;
          response.set_watch_id(id);
          const wire::Event& event = *response.add_events() = cluster_.history_[next - 2];
          const bool filtered = !watch.filters().empty() && event.type() != wire::Event::DELETE;
          if (!filtered && Covers(watch, event.kv().key())) Respond(response);
          watch.set_start_revision(next + 1);
        }
      }
    }

   private:
    struct Queued {
      std::string message;
      Instant due;
    };

    bool Hangs() const {
      return !member_.hanging_methods.empty() &&
             start_.method.find(member_.hanging_methods) != std::string::npos;
    }
    void Answer(const std::string& method, const std::string& message) {
      if (method == "Range") return Respond(cluster_.Read(Parse<wire::RangeRequest>(message)));
      if (method == "Txn") return Respond(cluster_.Apply(Parse<wire::TxnRequest>(message)));
      if (method == "Watch") return AnswerWatch(Parse<wire::WatchRequest>(message));
      if (method == "MemberList") {
        wire::MemberListResponse list;
        for (const std::string& url : cluster_.advertised) list.add_members()->add_clienturls(url);
        return Respond(list);
      }
      // A grant's response has the same fields, and the other methods need only the header.
      wire::LeaseKeepAliveResponse response;
      if (method.starts_with("Lease")) {
        response.set_id(Parse<wire::LeaseKeepAliveRequest>(message).id());
        response.set_ttl(10);
      }
      for (const auto& [key, pair] : std::map(cluster_.pairs)) {
        if (method == "LeaseRevoke" && pair.lease() == response.id()) cluster_.Delete(key);
      }
      Respond(response);
    }
    void AnswerWatch(const wire::WatchRequest& request) {
      if (request.has_cancel_request()) watches_.erase(request.cancel_request().watch_id());
      if (!request.has_create_request()) return;
      wire::WatchResponse response;
      response.set_created(true);
      response.set_watch_id(request.create_request().watch_id());
      Respond(response);
      watches_[response.watch_id()] = request.create_request();
      SendEvents();
    }
    template <typename Response>
    void Respond(Response response) {
      response.mutable_header()->set_revision(cluster_.revision());
      response.mutable_header()->set_cluster_id(member_.cluster_id);
      responses_.push_back({response.SerializeAsString(), cluster_.lane_.Now() + member_.delay});
      DeliverSoon();
    }
    void DeliverSoon() {
      const Instant now = cluster_.lane_.Now();
      const Instant due = responses_.empty() ? now : responses_.front().due;
      timer_.Start(std::max(kLatency, due - now), [this] {
        if (!reading_ || (responses_.empty() && !end_)) return;
        reading_ = false;
        const CallEvents events = events_;  // an event may destroy this call
        if (responses_.empty()) return events.end({.status = *end_});
        std::string response = std::move(responses_.front().message);
        responses_.pop_front();
        events.message(std::move(response));
      });
    }

    ScriptedCluster& cluster_;
    ScriptedMember& member_;
    const CallStart start_;
    const CallEvents events_;
    Timer timer_;
    bool reading_ = true;
    std::deque<Queued> responses_;
    std::optional<absl::Status> end_;
    std::map<int64_t, wire::WatchCreateRequest> watches_;
  };

  class Socket final : public Connection {
   public:
    Socket(ScriptedCluster& cluster, ScriptedMember& member, Told told)
        : cluster_(cluster), member_(member), told_(std::move(told)), timer_(&cluster.lane_) {
      cluster_.sockets_.push_back(this);
      ++member_.dials;
      if (!member_.drops_packets) Report(member_.connect_error);
    }
    ~Socket() override { cluster_.sockets_.remove(this); }

    std::unique_ptr<TransportCall> Begin(CallStart start, CallEvents events) override {
      return std::make_unique<Call>(cluster_, member_, std::move(start), std::move(events));
    }
    void CheckMember() {
      if (!member_.connect_error.ok()) Report(absl::UnavailableError("the connection is lost"));
    }

   private:
    void Report(const absl::Status& state) {
      if (!told_) return;
      timer_.Start(kLatency + 3 * member_.delay, [told = told_, state] { told(state); });
      if (!state.ok()) told_ = nullptr;
    }

    ScriptedCluster& cluster_;
    ScriptedMember& member_;
    Told told_;
    Timer timer_;
  };

  std::unique_ptr<Connection> Connect(const std::string& endpoint, Told told) override {
    return std::make_unique<Socket>(*this, members[endpoint], std::move(told));
  }

  int64_t revision() const { return static_cast<int64_t>(history_.size()) + 1; }

  wire::RangeResponse Read(const wire::RangeRequest& request) const {
    std::map<int64_t, wire::KeyValue> by_age;
    const int64_t sign = request.sort_order() == wire::RangeRequest::DESCEND ? -1 : 1;
    const int64_t newest = request.max_create_revision();
    for (const auto& [key, pair] : pairs) {
      if (!Covers(request, key) || (newest != 0 && pair.create_revision() > newest)) continue;
      by_age[sign * pair.create_revision()] = pair;
    }
    wire::RangeResponse response;
    for (const auto& [age, pair] : by_age) *response.add_kvs() = pair;
    response.set_count(response.kvs_size());
    return response;
  }

  // Takes every condition as a comparison of the create revision. Applies only the first put,
  // because each change has a revision of its own here.
  wire::TxnResponse Apply(const wire::TxnRequest& txn) {
    wire::TxnResponse response;
    response.set_succeeded(std::ranges::all_of(txn.compare(), [this](const wire::Compare& each) {
      const auto found = pairs.find(each.key());
      return each.create_revision() == (found == pairs.end() ? 0 : found->second.create_revision());
    }));
    for (const wire::RequestOp& op : response.succeeded() ? txn.success() : txn.failure()) {
      wire::ResponseOp& result = *response.add_responses();
      if (op.has_request_range()) {
        *result.mutable_response_range() = Read(op.request_range());
      } else if (op.has_request_put()) {
        result.mutable_response_put();
        const wire::PutRequest& put = op.request_put();
        if (response.responses_size() == 1) Put(put.key(), put.value(), put.lease());
      } else {
        result.mutable_response_delete_range();
        Delete(op.request_delete_range().key());
      }
    }
    return response;
  }

  std::list<Call*> calls_;
  std::list<Socket*> sockets_;
  std::vector<wire::Event> history_;  // from revision 2
  MemoryFileSystem files_;
  ManualExecutor lane_;
  uint64_t seed_ = 0;
  std::vector<std::shared_ptr<void>> kept_;
};

}  // namespace conclave::core
