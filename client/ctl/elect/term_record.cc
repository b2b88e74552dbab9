#include "client/ctl/elect/term_record.h"

#include <fcntl.h>
#include <unistd.h>

#include <utility>

namespace conclave::ctl {

TermRecord::TermRecord(const Client& client, core::LeaseRecord record)
    : failover_(*core::FastFailover::Of(client)),
      path_(record.path),
      reader_(open(path_.c_str(), O_RDONLY | O_CLOEXEC)) {
  failover_.Attach(std::move(record));
}

bool TermRecord::IsRemoved() const { return access(path_.c_str(), F_OK) != 0; }

const std::string& TermRecord::Offer() {
  offered_ = failover_.Detach(path_);
  core::ClearSlots(*offered_);
  state_ = State::kOffered;
  return path_;
}

void TermRecord::OnMapped() {
  if (state_ != State::kOffered) return;
  failover_.Attach(*std::exchange(offered_, std::nullopt));
  state_ = State::kMapped;
}

bool TermRecord::IsMappedElsewhere() {
  // The kernel counts all writers, so this process must close its own descriptor and mapping.
  if (state_ == State::kStandby || state_ == State::kMapped) failover_.Detach(path_);
  offered_.reset();
  state_ = State::kLeftToOthers;
  return core::HasWriter(reader_.get());
}

void TermRecord::Discard() const {
  if (state_ == State::kOffered || state_ == State::kLeftToOthers) unlink(path_.c_str());
}

}  // namespace conclave::ctl
