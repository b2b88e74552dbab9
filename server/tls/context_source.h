// The context for the next handshake: made anew when one of its files has another content, which is
// looked at for every handshake, so that certificates are renewed by replacing files. What cannot
// be used is logged, and the last good one stays. Used by one thread at a time.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "base/file_system.h"
#include "server/tls/context.h"
#include "server/tls/settings.h"

namespace conclave::server {

class TlsContextSource {
 public:
  // What is referred to must outlive it.
  TlsContextSource(const TlsSettings& settings, TlsEnd end, FileSystem& files,
                   std::function<void(std::string_view line)> log);

  // An error if there has never been a good one: one line that names the flag and the file.
  absl::StatusOr<std::shared_ptr<const TlsContext>> Current();
  // Returns why the last call of Current kept the previous context, or OK.
  const absl::Status& failure() const { return failure_; }

 private:
  absl::StatusOr<TlsFiles> ReadAll() const;
  absl::StatusOr<std::shared_ptr<const TlsContext>> Failed(const absl::Status& why);

  const TlsSettings& settings_;
  const TlsEnd end_;
  FileSystem& file_system_;
  std::function<void(std::string_view line)> log_;
  TlsFiles read_;  // what the latest attempt was made of
  absl::Status failure_ = absl::UnknownError("never read");
  std::shared_ptr<const TlsContext> good_;
};

}  // namespace conclave::server
