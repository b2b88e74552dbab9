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

void AppendUnanswered(std::string_view bytes, std::string* to) {
  to->append(bytes.substr(0, ProgramImpact::kUnansweredBytesMax - to->size()));
}

}  // namespace

void ResetOnClose(int socket) {
  const linger at_once{.l_onoff = 1, .l_linger = 0};
  ::setsockopt(socket, SOL_SOCKET, SO_LINGER, &at_once, sizeof(at_once));
}

Passage::End::End(Passage* passage, ScopedFd fd, Flow* from, Flow* to)
    : passage_(passage), fd_(std::move(fd)), from_(from), to_(to) {
  const int on = 1;
  ::setsockopt(fd_.get(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
}

Passage::End::~End() {
  if (readable_ || writable_) passage_->loop_->Unwatch(fd_.get());
}

void Passage::End::UpdateWatch() {
  const bool readable = from_->WantsInput();
  const bool writable = to_->WantsOutput();
  if (readable == readable_ && writable == writable_) return;
  server::EventLoop* const loop = passage_->loop_;
  if (!readable && !writable) {
    loop->Unwatch(fd_.get());
  } else if (!readable_ && !writable_) {
    loop->Watch(fd_.get(), readable, writable, this);
  } else {
    loop->ChangeWatch(fd_.get(), readable, writable);
  }
  readable_ = readable;
  writable_ = writable;
}

void Passage::End::OnReady(server::IoEvents events) {
  // A failure is found by whichever call is wanted anyway.
  if (writable_ && (events.writable || events.failed)) to_->Deliver();
  if (readable_ && (events.readable || events.failed)) from_->Read();
  passage_->Update();
}

Passage::Passage(server::EventLoop* loop, ScopedFd dialling, ScopedFd wanted, LinkPair links,
                 Protocol protocol, Random* random, absl::AnyInvocable<void()> ended)
    : loop_(loop),
      links_(links),
      protocol_(protocol),
      ended_(std::move(ended)),
      there_(loop, dialling.get(), wanted.get(), links.there, random,
             [this](std::string_view bytes) { return FilterRequests(bytes); }),
      back_(loop, wanted.get(), dialling.get(), links.back, random,
            [this](std::string_view bytes) { return FilterAnswers(bytes); }),
      dialling_(this, std::move(dialling), &there_, &back_),
      wanted_(this, std::move(wanted), &back_, &there_) {
  Update();
}

Passage::~Passage() {
  if (timer_ != 0) loop_->CancelTimer(timer_);
  if (there_.was_reset()) ResetOnClose(wanted_.fd());
  if (back_.was_reset()) ResetOnClose(dialling_.fd());
}

void Passage::ResetBothOnClose() {
  ResetOnClose(dialling_.fd());
  ResetOnClose(wanted_.fd());
}

std::string_view Passage::FilterRequests(std::string_view bytes) {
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
      over ? kNever : std::min({there_.NextArrival(), back_.NextArrival(), reset_at});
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
