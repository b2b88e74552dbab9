// The lines of the election and configuration protocols (docs/internals/line-protocols.md) on the
// standard input and output. Only Flush blocks, so a service that does not read cannot delay a
// deadline. One thread at a time.
#pragma once

#include <poll.h>

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/ctl/options.h"

namespace conclave::ctl {

// Leaves the session of the parent process, and closes the descriptors that it has passed on.
void DetachFromService();
// Throws Failure if the tool would prompt for a password, which would read the protocol's lines.
void RequirePassword(const GlobalOptions& options);

class LineChannel {
 public:
  static constexpr std::size_t kLineMax = 8 << 20;

  // Return the events after which Receive and Transmit may be called. Input pauses while the
  // service does not read the responses.
  pollfd InputEvent() const;
  pollfd OutputEvent() const;

  // Reads once, and returns the lines that are complete. A line that is too long is returned at
  // once with more than kLineMax bytes, and its rest is skipped.
  std::vector<std::string> Receive();
  // Writes a part of the queued output.
  void Transmit();
  // Queues a line, and encodes its fields.
  void Send(const std::vector<std::string>& fields);
  // Writes all queued output. Gives up if the service reads nothing for a second.
  void Flush();

  // Returns true after the end of the input or a failed write.
  bool closed() const { return input_closed_ || output_closed_; }
  bool has_output() const { return !output_.empty(); }

 private:
  std::string line_;
  bool skipping_ = false;
  std::string output_;
  std::size_t written_ = 0;
  bool input_closed_ = false;
  bool output_closed_ = false;
};

// Returns the decoded fields of a line, or nothing if it has a malformed escape.
std::optional<std::vector<std::string>> DecodeLine(std::string_view line);

}  // namespace conclave::ctl
