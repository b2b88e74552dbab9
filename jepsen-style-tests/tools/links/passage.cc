#include "jepsen-style-tests/tools/links/passage.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>
#include <utility>

namespace conclave::links {

namespace {

// The first discarded bytes may be no answer but an acknowledgement or a session ticket, so the
// member gets this long to execute the request before the connection is reset.
constexpr Duration kResetAfterLoss = Milliseconds(300);
// A client may have cancelled a held request or closed its connection. The member gets this long to
// answer the request before it learns that, because it might not execute the request otherwise.
constexpr Duration kHeadStartOfHeldRequest = Milliseconds(300);

void AppendUnanswered(std::string_view bytes, std::string* to) {
  to->append(bytes.substr(0, ProgramImpact::kUnansweredBytesMax - to->size()));
}

}  // namespace

Passage::End::End(Passage* passage, int fd, Flow* from, Flow* to)
    : passage_(passage), fd_(fd), from_(from), to_(to) {
  const int on = 1;
  ::setsockopt(fd_, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
}

Passage::End::~End() {
  if (readable_ || writable_) passage_->loop_->Unwatch(fd_);
}

void Passage::End::UpdateWatch() {
  const bool readable = passage_->WantsInput(*from_);
  const bool writable = to_->WantsOutput();
  if (readable == readable_ && writable == writable_) return;
  server::EventLoop* const loop = passage_->loop_;
  if (!readable && !writable) {
    loop->Unwatch(fd_);
  } else if (!readable_ && !writable_) {
    loop->Watch(fd_, readable, writable, this);
  } else {
    loop->ChangeWatch(fd_, readable, writable);
  }
  readable_ = readable;
  writable_ = writable;
}

void Passage::End::OnReady(server::IoEvents events) {
  // A failure is found by whichever call is wanted anyway.
  if (writable_ && (events.writable || events.failed)) to_->Deliver();
  if (readable_ && (events.readable || events.failed)) from_->Read();
  const bool has_sprung = std::exchange(passage_->has_just_sprung_, false);
  if (has_sprung) from_->Deliver();
  passage_->Update();
  if (has_sprung) passage_->sprung_();
}

Passage::Passage(server::EventLoop* loop, Socket dialling, Socket wanted, LinkPair links,
                 Protocol protocol, Random* random, absl::AnyInvocable<void()> ended)
    : loop_(loop),
      links_(links),
      protocol_(protocol),
      ended_(std::move(ended)),
      dialling_socket_(std::move(dialling)),
      wanted_socket_(std::move(wanted)),
      there_(loop, &dialling_socket_, &wanted_socket_, links.there, random,
             [this](std::string_view bytes) { return FilterRequests(bytes); }),
      back_(loop, &wanted_socket_, &dialling_socket_, links.back, random,
            [this](std::string_view bytes) {
              const std::string_view passed = FilterAnswers(bytes);
              ShowToTap(Sender::kMember, bytes);
              return passed;
            }),
      dialling_(this, dialling_socket_.fd.get(), &there_, &back_),
      wanted_(this, wanted_socket_.fd.get(), &back_, &there_) {
  Update();
}

Passage::~Passage() {
  if (timer_ != 0) loop_->CancelTimer(timer_);
  if (there_.was_reset()) ResetOnClose(wanted_socket_.fd.get());
  if (back_.was_reset()) ResetOnClose(dialling_socket_.fd.get());
}

void Passage::ResetBothOnClose() {
  ResetOnClose(dialling_socket_.fd.get());
  ResetOnClose(wanted_socket_.fd.get());
}

void Passage::Observe(Tap tap, absl::AnyInvocable<void()> sprung) {
  tap_.emplace(std::move(tap));
  sprung_ = std::move(sprung);
}

void Passage::OnTrapCleared() {
  there_.PassUntil(UINT64_MAX);
  if (reset_at_ == kNever) back_.PassUntil(UINT64_MAX);
  if (std::exchange(holds_request_, false)) {
    reads_client_at_ = loop_->Now() + kHeadStartOfHeldRequest;
  }
}

bool Passage::WantsInput(const Flow& flow) const {
  if (reads_client_at_ == kNever) return flow.WantsInput();
  // The answer to a released request is decoded even if its client has gone.
  return &flow == &back_ && (flow.WantsInput() || flow.CanDrain());
}

void Passage::ShowToTap(Sender sender, std::string_view bytes) {
  if (!tap_.has_value()) return;
  const bool is_member = sender == Sender::kMember;
  const bool is_discarded = is_member && reset_at_ != kNever;
  const Tap::Verdict verdict = tap_->Read(sender, bytes, loop_->Now(), is_discarded);
  if (is_member && verdict.has_calls) reads_client_at_ = kNever;
  (is_member ? back_ : there_).PassUntil(verdict.passes_until);
  if (!verdict.sprung.has_value()) return;
  has_just_sprung_ = true;
  holds_request_ = verdict.sprung == Trap::Action::kHoldRequest;
  if (verdict.sprung == Trap::Action::kLoseAnswer) reset_at_ = loop_->Now();
}

std::string_view Passage::FilterRequests(std::string_view bytes) {
  ShowToTap(Sender::kClient, bytes);
  has_traffic_ = true;
  if (handshake_.has_value()) handshake_->OnClientBytes(bytes);
  if (impact_ != nullptr) AppendUnanswered(bytes, &requests_);
  return bytes;
}

std::string_view Passage::FilterAnswers(std::string_view bytes) {
  has_traffic_ = true;
  answered_at_ = loop_->Now();
  // A stream with a gap must never continue.
  if (reset_at_ != kNever) {
    RecordLostAnswer();
    return {};
  }
  if (!loses_answers_) return bytes;
  const size_t passed = handshake_.has_value() ? handshake_->OnMemberBytes(bytes) : 0;
  if (passed < bytes.size()) {
    reset_at_ = loop_->Now() + kResetAfterLoss;
    back_.EndWithReset();
    RecordLostAnswer();
  }
  return bytes.substr(0, passed);
}

void Passage::RecordLostAnswer() {
  if (impact_ == nullptr) return;
  impact_->lost_answers = true;
  AppendUnanswered(std::exchange(requests_, {}), &impact_->unanswered);
}

void Passage::OnFaultsChanged(const ProgramFaults& program, ProgramImpact* impact) {
  impact_ = program.loses_answers ? impact : nullptr;
  if (impact_ == nullptr) requests_.clear();
  there_.SetCut(program.cut);
  back_.SetCut(program.cut);
  cut_ = program.cut || links_.IsCut();
  loses_answers_ = program.loses_answers || links_.back->faults().loses_answers;
  if (!loses_answers_) {
    handshake_.reset();
    if (reset_at_ != kNever) reset_at_ = loop_->Now();
  } else if (!has_traffic_) {
    handshake_.emplace(protocol_);
  }
  if (links_.there->IsWhole()) there_.StopWaiting();
  if (links_.back->IsWhole()) back_.StopWaiting();
  there_.Deliver();
  back_.Deliver();
  Update();
}

void Passage::Update() {
  if (reads_client_at_ <= loop_->Now()) reads_client_at_ = kNever;
  dialling_.UpdateWatch();
  wanted_.UpdateWatch();
  // A cut connection is silent, so the reset waits for the heal.
  const Instant reset_at = cut_ ? kNever : reset_at_;
  const bool resets = reset_at <= loop_->Now();
  if (resets) ResetBothOnClose();
  const bool over =
      resets || (there_.over() && back_.over()) || there_.was_reset() || back_.was_reset();
  if (over && ended_ != nullptr) std::exchange(ended_, nullptr)();
  const Instant next =
      over ? kNever
           : std::min({there_.NextArrival(), back_.NextArrival(), reset_at, reads_client_at_});
  if (next == timer_at_) return;
  if (timer_ != 0) loop_->CancelTimer(std::exchange(timer_, 0));
  timer_at_ = next;
  if (next == kNever) return;
  timer_ = loop_->RunAt(next, [this] {
    timer_ = 0;
    timer_at_ = kNever;
    there_.Deliver();
    back_.Deliver();
    Update();
  });
}

}  // namespace conclave::links
