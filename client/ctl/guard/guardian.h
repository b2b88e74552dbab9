// The process between the tool and the command of `elect run` and `lock run`. It has one thread and
// no network, so it acts in time when the tool is killed, stopped or out of memory. It leads the
// command's process group, adopts orphans, and terminates every descendant before the lease can
// expire:
//
//   a third of the TTL left, or the tool gone     SIGTERM
//   a stop request                                SIGTERM
//   half a second left                            SIGKILL (link.h has the margins of short TTLs)
//
// After the command has exited, the remaining processes get some time to finish before they are
// terminated. Daemons (processes in another session) keep running if the command exited by itself,
// unless it is a service (ProcessRules).
#pragma once

namespace conclave::ctl {

// Runs the guardian process: `conclavectl guard DESCRIPTOR COMMAND [ARGUMENT ...]`. `arguments`
// starts at the descriptor of the link and ends with a null pointer. Returns the exit status.
int RunGuardian(char* const* arguments);

}  // namespace conclave::ctl
