// The optional instructions of an arm64 CPU, as the kernel reports them. The checksum code asks
// before it uses them. Any thread.
#pragma once

#if defined(__aarch64__)
#include <sys/auxv.h>

namespace conclave {

// Returns true if the CPU has the CRC instructions. They are optional in ARMv8.0, which is what
// distributions compile for.
inline bool HasArmCrcInstructions() { return (getauxval(AT_HWCAP) & HWCAP_CRC32) != 0; }

}  // namespace conclave
#endif
