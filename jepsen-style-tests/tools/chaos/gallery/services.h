// The C++ services of the gallery. Each contains one classic mistake, which `fixed` corrects.
// They run until they are killed. The scenario of the same name shows how to find the mistake.
#pragma once

#include <conclave/client.h>

#include <string>

namespace gallery {

struct Process {
  conclave::Client client;
  std::string name;    // of this copy, such as "worker-2"
  bool fixed = false;  // run the corrected twin
};

// Leads an election and writes progress. Mistake: the writes are not fenced.
void UnfencedWrite(const Process& process);
// Increments a shared counter. Mistake: the write does not compare.
void ReadModifyWrite(const Process& process);
// Registers in a service registry. Mistake: it does not register again after its lease expires.
void RegistersOnce(const Process& process);
// Moves money between two accounts. Mistake: the two writes are not one transaction.
void NoTransaction(const Process& process);

}  // namespace gallery
