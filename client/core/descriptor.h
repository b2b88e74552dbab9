// Owns a file descriptor, and closes it on destruction. A negative number stands for no descriptor.
// One thread at a time.
#pragma once

#include <unistd.h>

#include <string_view>
#include <utility>

namespace conclave {

class Descriptor {
 public:
  explicit Descriptor(int fd = -1) : fd_(fd) {}
  Descriptor(Descriptor&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
  Descriptor& operator=(Descriptor&& other) noexcept {
    std::swap(fd_, other.fd_);
    return *this;
  }
  ~Descriptor() {
    if (ok()) close(fd_);
  }

  int get() const { return fd_; }
  bool ok() const { return fd_ >= 0; }

  // Writes `bytes` at the start of the file. Returns false and sets errno on failure.
  bool Write(std::string_view bytes) const {
    for (std::size_t done = 0; done < bytes.size();) {
      const ssize_t size =
          pwrite(fd_, bytes.data() + done, bytes.size() - done, static_cast<off_t>(done));
      if (size < 0) return false;
      done += static_cast<std::size_t>(size);
    }
    return true;
  }

 private:
  int fd_;
};

}  // namespace conclave
