// A file descriptor with one owner, closed when the owner goes. Sockets and epoll handles travel
// through base/net as these. A plain value, any lane.
#pragma once

#include <cstdint>
#include <string_view>
#include <utility>

namespace conclave {

class ScopedFd {
 public:
  ScopedFd() = default;
  explicit ScopedFd(int fd) : fd_(fd) {}
  ScopedFd(ScopedFd&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
  ScopedFd& operator=(ScopedFd&& other) noexcept {
    if (this != &other) Reset(std::exchange(other.fd_, -1));
    return *this;
  }
  ~ScopedFd() { Reset(); }

  // -1 if there is none.
  int get() const { return fd_; }
  bool valid() const { return fd_ >= 0; }

  // Closes what is held and holds `fd` instead.
  void Reset(int fd = -1);

  // Writes all of `bytes` at `offset`. Returns false and sets errno on failure.
  bool WriteAt(uint64_t offset, std::string_view bytes) const;

 private:
  int fd_ = -1;
};

}  // namespace conclave
