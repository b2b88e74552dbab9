#include "client/ctl/elect/line_channel.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <climits>
#include <csignal>
#include <utility>

#include "client/ctl/failure.h"

namespace conclave::ctl {

void DetachFromService() {
  // The service's listening sockets and file locks must end with the service.
  closefrom(STDERR_FILENO + 1);
  setsid();
  std::signal(SIGPIPE, SIG_IGN);
}

void RequirePassword(const GlobalOptions& options) {
  if (!options.user.empty() && options.user.find(':') == std::string::npos &&
      options.password.empty() && options.password_command.empty() && options.token.empty()) {
    throw Failure(kBadArguments, "the user has no password; set ETCDCTL_PASSWORD");
  }
}

pollfd LineChannel::InputEvent() const {
  return {input_closed_ || output_.size() > 2 * kLineMax ? -1 : STDIN_FILENO, POLLIN, 0};
}

pollfd LineChannel::OutputEvent() const { return {has_output() ? STDOUT_FILENO : -1, POLLOUT, 0}; }

std::vector<std::string> LineChannel::Receive() {
  std::array<char, 65536> buffer{};
  const ssize_t size = read(STDIN_FILENO, buffer.data(), buffer.size());
  if (size <= 0) {
    input_closed_ = size == 0 || (errno != EINTR && errno != EAGAIN);
    return {};
  }
  std::vector<std::string> lines;
  for (std::string_view rest(buffer.data(), static_cast<std::size_t>(size));;) {
    const std::size_t end = rest.find('\n');
    if (!skipping_) line_ += rest.substr(0, end);
    if (line_.size() > kLineMax) {
      lines.push_back(std::exchange(line_, {}));
      skipping_ = true;
    }
    if (end == std::string_view::npos) return lines;
    if (line_.ends_with('\r')) line_.pop_back();
    if (!std::exchange(skipping_, false)) lines.push_back(std::exchange(line_, {}));
    rest.remove_prefix(end + 1);
  }
}

void LineChannel::Transmit() {
  // A writable pipe takes this much without blocking.
  const std::size_t part = std::min<std::size_t>(output_.size() - written_, PIPE_BUF);
  const ssize_t size = write(STDOUT_FILENO, output_.data() + written_, part);
  if (size >= 0) written_ += static_cast<std::size_t>(size);
  output_closed_ = size < 0 && errno != EINTR && errno != EAGAIN;
  if (written_ < output_.size() && !output_closed_) return;
  output_.clear();
  written_ = 0;
}

void LineChannel::Send(const std::vector<std::string>& fields) {
  if (output_closed_) return;
  constexpr std::string_view kDigits = "0123456789ABCDEF";
  for (const std::string& field : fields) {
    for (const char character : field) {
      const auto byte = static_cast<unsigned char>(character);
      if (byte > ' ' && byte <= '~' && byte != '%') {
        output_ += character;
      } else {
        output_ += {'%', kDigits[byte / 16], kDigits[byte % 16]};
      }
    }
    output_ += &field == &fields.back() ? '\n' : ' ';
  }
}

void LineChannel::Flush() {
  for (pollfd event = OutputEvent(); has_output() && poll(&event, 1, 1000) > 0;) Transmit();
}

std::optional<std::vector<std::string>> DecodeLine(std::string_view line) {
  // No message has this many, and a line of spaces must not cost a string for each byte.
  constexpr std::size_t kFieldsMax = 8;
  std::vector<std::string> fields(1);
  for (std::size_t i = 0; i < line.size() && fields.size() < kFieldsMax; ++i) {
    if (line[i] == ' ') {
      fields.emplace_back();
    } else if (line[i] != '%') {
      fields.back() += line[i];
    } else {
      if (line.size() - i < 3) return std::nullopt;
      unsigned char byte = 0;
      const char* const digits = line.data() + i + 1;
      if (std::from_chars(digits, digits + 2, byte, 16).ptr != digits + 2) return std::nullopt;
      fields.back() += static_cast<char>(byte);
      i += 2;
    }
  }
  return fields;
}

}  // namespace conclave::ctl
