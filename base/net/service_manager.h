// What systemd is told of a service of Type=notify (sd_notify(3)): that the member serves clients,
// that it stops, and with WatchdogSec= that its hot thread still turns. Made by main; on the loop's
// lane. Without a service manager it does nothing.
#pragma once

#include <cstdio>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "base/executor.h"
#include "base/posix_scoped_fd.h"
#include "base/time.h"

namespace conclave::server {

// Returns true if systemd has connected `stream` to the journal. Any thread.
bool IsJournalStream(std::FILE* stream);

class ServiceManager {
 public:
  // Reads NOTIFY_SOCKET, WATCHDOG_USEC and WATCHDOG_PID of the environment. `lane` must outlive it;
  // `log` gets a line if systemd cannot be told.
  using LogLine = std::function<void(std::string_view line)>;
  ServiceManager(const std::map<std::string, std::string>& environment, Executor* lane,
                 LogLine log);
  ~ServiceManager();
  ServiceManager(const ServiceManager&) = delete;
  ServiceManager& operator=(const ServiceManager&) = delete;

  // A member that fetches all there is may take longer than TimeoutStartSec=. Until Ready, the time
  // is extended for as long as `at_work` says that it gets on.
  // With `ready_without_quorum`, a member that has nothing left to do but to wait for the others
  // reports READY=1 after ten seconds, so that machines can be started one after another.
  void Starting(std::function<bool()> at_work, bool ready_without_quorum = false);
  // READY=1, and from now on the watchdog's messages. They come from a timer of the lane: if that
  // hangs they end, and systemd ends the process.
  void Ready();
  // STOPPING=1.
  void Stopping();

 private:
  void ExtendStart();
  void Watch();
  // What must arrive is sent again until it has.
  void Send(const std::string& message, bool must_arrive);
  void Retry();
  bool TrySend(const std::string& message);

  Executor* const lane_;
  const LogLine log_;
  std::string address_;  // a sockaddr_un; empty: nobody is to be told
  ScopedFd socket_;
  Duration watch_interval_{};  // 0: no watchdog
  std::function<bool()> at_work_;
  bool ready_without_quorum_ = false;
  bool reported_waiting_ = false;
  std::string unsent_;
  TimerId start_timer_ = 0;
  TimerId watch_timer_ = 0;
  TimerId retry_timer_ = 0;
};

}  // namespace conclave::server
