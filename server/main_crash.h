// Reports a crash of the server. The handler runs on the thread that crashed. Only the main thread
// has a spare stack for it, so a stack overflow on another thread is not reported.
#pragma once

namespace conclave::server {

// Makes a fatal signal, such as SIGSEGV or SIGABRT, write its name and a stack trace to standard
// error and then to the log. The process still dies of the signal. Call it first in main.
void ReportCrashes(const char* program);

}  // namespace conclave::server
