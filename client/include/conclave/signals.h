// Turns SIGTERM and SIGINT into a stop token. The library handles no signal unless you call this.
//
//   absl::Status ended = election.Run(lead, conclave::StopOnSignals());
#pragma once

#include <stop_token>

#pragma GCC visibility push(default)
namespace conclave {

// Returns a token whose stop is requested at the first SIGTERM or SIGINT. The first call replaces
// the handlers of both signals, and starts a thread that runs the token's callbacks. All calls
// return the same token. Any thread may call it, also after other threads have started.
//
// A second SIGINT terminates the process, and so does either signal in a forked child. A signal
// that the process ignores stays ignored.
std::stop_token StopOnSignals();

}  // namespace conclave
#pragma GCC visibility pop
