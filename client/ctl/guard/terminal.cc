#include "client/ctl/guard/terminal.h"

#include <fcntl.h>
#include <termios.h>
#include <unistd.h>

#include <csignal>

namespace conclave::ctl {

Terminal::Terminal() : fd_(open("/dev/tty", O_RDWR | O_NOCTTY | O_CLOEXEC)) {}

bool Terminal::InForeground(pid_t group) const { return exists() && tcgetpgrp(fd_.get()) == group; }

void Terminal::PutInForeground(pid_t group) const {
  if (!exists()) return;
  // Whoever does this in the background is stopped by SIGTTOU, unless it blocks the signal.
  sigset_t blocked;
  sigset_t before;
  sigemptyset(&blocked);
  sigaddset(&blocked, SIGTTOU);
  pthread_sigmask(SIG_BLOCK, &blocked, &before);
  tcsetpgrp(fd_.get(), group);
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
}

}  // namespace conclave::ctl
