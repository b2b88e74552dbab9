#include "jepsen-style-tests/workload/client_process.h"

#include <charconv>
#include <deque>
#include <string>
#include <utility>

#include "base/check.h"
#include "client/core/runtime.h"

namespace conclave::sim {

namespace {

using core::CallEvents;
using core::CallStart;

// ClientAddress, read back.
size_t PositionOf(const std::string& endpoint) {
  size_t number = 0;
  std::from_chars(endpoint.data() + 1, endpoint.data() + endpoint.size(), number);
  return number - 1;
}

constexpr std::string_view kFeatures = "/conclavepb.Features/Get";
// So many that none is let go of while a client may still repeat its request.
constexpr uint64_t kResultsMin = 10'000;

bool KeepsResults(const World& world) {
  return world.options().member.store.results.results_max >= kResultsMin;
}

std::string MetadataOf(const CallStart& start, std::string_view name) {
  for (const auto& [key, value] : start.metadata) {
    if (key == name) return value;
  }
  return {};
}

// The library's end of a ClientCall. Its events come as tasks of the lane, so a paused process
// hears nothing, and may give the call up in any of them.
class Call : public core::TransportCall {
 public:
  Call(World* world, End client, size_t position, MemberLane* lane, CallRecorder* recorder,
       const CallStart& start, CallEvents events, std::function<void()> broke)
      : state_(std::make_shared<State>()) {
    state_->lane = lane;
    state_->events = std::move(events);
    state_->broke = std::move(broke);
    if (lane->silent()) return;  // a dead process says nothing
    // Where few results are kept, clients are to behave as with servers that keep none.
    const bool asks = start.method == kFeatures && !KeepsResults(*world);
    const CallRequest request{.path = asks ? "/conclavepb.Features/None" : start.method,
                              .message = start.more ? std::string() : start.message,
                              .has_leader = !MetadataOf(start, "hasleader").empty(),
                              .request_id = KeepsResults(*world)
                                                ? MetadataOf(start, "conclave-request-id")
                                                : std::string()};
    if (recorder != nullptr) state_->record = recorder->Begin(request);
    call_ = world->Call(client, position, request,
                        {.message =
                             [state = state_](std::string_view message) {
                               if (state->record != nullptr) state->record->Answered(message);
                               state->messages.emplace_back(message);
                               state->Tell();
                             },
                         .end =
                             [state = state_](const CallEnd& end) {
                               if (state->record != nullptr) state->record->Ended(end);
                               state->end = end;
                               state->Tell();
                             }});
    if (start.more) Send(start.message);
  }
  ~Call() override {
    state_->events = {};
    if (call_ != nullptr) call_->Cancel();
  }
  Call(const Call&) = delete;
  Call& operator=(const Call&) = delete;

  void Send(std::string message) override {
    if (call_ == nullptr) return;
    if (state_->record != nullptr) state_->record->Sent(message);
    call_->Send(std::move(message));
  }
  void ReadNext() override {
    state_->wanted = true;
    state_->Tell();
  }

 private:
  struct State : std::enable_shared_from_this<State> {
    MemberLane* lane = nullptr;
    CallEvents events;
    std::function<void()> broke;
    std::unique_ptr<CallRecorder::Attempt> record;
    std::deque<std::string> messages;
    std::optional<CallEnd> end;
    bool wanted = true;

    void Tell() {
      lane->Post([self = shared_from_this()] { self->TellNext(); });
    }
    void TellNext() {
      if (!messages.empty()) {
        if (!std::exchange(wanted, false) || !events.message) return;
        std::string message = std::move(messages.front());
        messages.pop_front();
        // The event may destroy the call, and with it the function.
        const auto tell = events.message;
        return tell(std::move(message));
      }
      if (!end.has_value() || !events.end) return;
      const auto tell = std::exchange(events.end, nullptr);
      const auto lost = std::exchange(broke, nullptr);
      const CallEnd last = *end;
      if (!last.answered && lost) lost();
      tell({.status = last.status, .never_left = last.refused});
    }
  };

  const std::shared_ptr<State> state_;
  std::shared_ptr<ClientCall> call_;
};

// It is up once the member has answered a first call, and lost when one breaks.
class Link : public core::Connection {
 public:
  Link(World* world, End client, size_t position, MemberLane* lane, CallRecorder* recorder,
       core::Transport::Told told)
      : world_(world),
        client_(client),
        position_(position),
        lane_(lane),
        recorder_(recorder),
        told_(std::make_shared<core::Transport::Told>(std::move(told))) {
    hello_ = Begin({.method = std::string(kFeatures)},
                   {.message = [this](const std::string&) { hello_->ReadNext(); },
                    .end =
                        [told = told_, broken = broken_](const core::CallEnd&) {
                          // Whatever it has answered.
                          if (!*broken && *told != nullptr) (*told)(absl::OkStatus());
                        }});
  }
  ~Link() override { *told_ = nullptr; }
  Link(const Link&) = delete;
  Link& operator=(const Link&) = delete;

  std::unique_ptr<core::TransportCall> Begin(CallStart start, CallEvents events) override {
    return std::make_unique<Call>(
        world_, client_, position_, lane_, recorder_, start, std::move(events),
        [lane = lane_, told = told_, broken = broken_] {
          *broken = true;
          lane->Post([told] {
            if (*told == nullptr) return;
            const core::Transport::Told last = std::exchange(*told, nullptr);
            last(absl::UnavailableError("the connection is lost"));
          });
        });
  }

 private:
  World* const world_;
  const End client_;
  const size_t position_;
  MemberLane* const lane_;
  CallRecorder* const recorder_;
  const std::shared_ptr<core::Transport::Told> told_;
  const std::shared_ptr<bool> broken_ = std::make_shared<bool>(false);
  std::unique_ptr<core::TransportCall> hello_;
};

}  // namespace

class ClientProcess::Transport : public core::Transport {
 public:
  explicit Transport(ClientProcess* process) : process_(process) {}
  std::unique_ptr<core::Connection> Connect(const std::string& endpoint, Told told) override {
    const size_t position = endpoint == kNameOfAllMembers || endpoint == kLoadBalancer
                                ? connections_by_name_++ % process_->world_->size()
                                : PositionOf(endpoint);
    return std::make_unique<Link>(process_->world_, process_->client_, position, &process_->lane_,
                                  process_->recorder_.get(), std::move(told));
  }
  size_t CountAddresses(const std::string& endpoint) const override {
    return endpoint == kNameOfAllMembers ? process_->world_->size() : 1;
  }

 private:
  ClientProcess* const process_;
  size_t connections_by_name_ = 0;
};

class ClientProcess::Environment : public core::Environment {
 public:
  explicit Environment(ClientProcess* process) : process_(process) {}

  Executor& lane() override { return process_->tasks_; }
  const Clock& clock() override { return process_->lane_; }
  core::Transport& transport() override { return *process_->transport_; }
  FileSystem& files() override { return *process_->disk_; }
  uint64_t seed() override { return process_->random_.Next(); }
  void RunCallback(Task task) override { process_->tasks_.Post(std::move(task)); }
  bool MayWait() const override { return false; }
  void EndCallbacks() override {}
  void Keep(std::shared_ptr<void> rest) override { process_->ended_.push_back(std::move(rest)); }

 private:
  ClientProcess* const process_;
};

ClientProcess::ClientProcess(World* world, End client, Random random, const ClockOptions& clock,
                             History* history, FileSystem* disk)
    : world_(world),
      client_(client),
      random_(random),
      disk_(disk == nullptr ? &own_disk_ : disk),
      lane_(&world->scheduler(), clock,
            {[] {},
             [world](const ProcessEnded& end) { world->Report("check: client: " + end.what); }}),
      tasks_(&lane_),
      recorder_(history == nullptr
                    ? nullptr
                    : std::make_unique<CallRecorder>(world, history, client, KeepsResults(*world))),
      transport_(std::make_unique<Transport>(this)) {}

ClientProcess::~ClientProcess() {
  lane_.End();
  // What they hold may be a client's last handle.
  tasks_.Clear();
  ended_.clear();
}

conclave::Client ClientProcess::NewClient(std::function<void(const CallRecord&)> observer) {
  ClientOptions options;
  options.observer = std::move(observer);
  for (size_t i = 0; i < world_->size(); ++i) {
    options.endpoints.push_back(ClientAddress(i));
  }
  return NewClientOf(options);
}

conclave::Client ClientProcess::NewClientOf(const ClientOptions& options) {
  return conclave::Client(
      std::make_shared<core::Runtime>(std::make_shared<Environment>(this), options));
}

ProcessMaker SimulatedProcesses(World* world, History* history) {
  return [world, history](const ProcessOptions& options) {
    return std::make_unique<ClientProcess>(world, history->NextClient(), options.random,
                                           ClockOptions{.rate_ppm = options.clock_rate_ppm},
                                           history, options.disk);
  };
}

}  // namespace conclave::sim
