// What libFuzzer calls:
//
//   conclave-fuzz TARGET CORPUS [libFuzzer's options]
//
// searches on from the inputs in the folder CORPUS, to which the target's seeds are added first,
// and keeps there what reaches new code. `conclave-fuzz TARGET FILE` runs one input again.
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string>

#include "base/check.h"
#include "jepsen-style-tests/fuzz/target.h"

namespace {

// Processes that libFuzzer starts by itself (-fork, -merge) get the name here, not as an argument.
constexpr const char* kTargetVariable = "CONCLAVE_FUZZ_TARGET";

const conclave::fuzz::Target* target = nullptr;

const conclave::fuzz::Target* Find(const std::string& name) {
  for (const conclave::fuzz::Target& each : conclave::fuzz::Targets()) {
    if (each.name == name) return &each;
  }
  return nullptr;
}

[[noreturn]] void EndWithUsage() {
  std::fprintf(stderr, "usage: conclave-fuzz TARGET CORPUS|FILE [libFuzzer's options]\ntargets:");
  for (const conclave::fuzz::Target& each : conclave::fuzz::Targets()) {
    std::fprintf(stderr, " %s", each.name.c_str());
  }
  std::fprintf(stderr, "\n");
  std::exit(2);
}

void WriteSeeds(const std::filesystem::path& corpus) {
  int number = 0;
  for (const std::string& seed : target->seeds()) {
    std::ofstream(corpus / ("seed-" + std::to_string(number++)), std::ios::binary) << seed;
  }
}

}  // namespace

extern "C" int LLVMFuzzerInitialize(int* argc, char*** argv) {
  // Fatal exits without a signal, and libFuzzer would not save the input.
  conclave::SetCrashHook([](std::string_view) { std::abort(); });
  if (const char* name = std::getenv(kTargetVariable)) {
    target = Find(name);
    return 0;
  }
  if (*argc >= 3) target = Find((*argv)[1]);
  if (target == nullptr) EndWithUsage();
  setenv(kTargetVariable, (*argv)[1], 1);
  // libFuzzer gets the program's name and what follows the target's.
  (*argv)[1] = (*argv)[0];
  ++*argv;
  --*argc;
  const std::filesystem::path corpus = (*argv)[1];
  if (std::filesystem::is_directory(corpus)) WriteSeeds(corpus);
  return 0;
}

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* bytes, size_t size) {
  target->run({reinterpret_cast<const char*>(bytes), size});
  return 0;
}
