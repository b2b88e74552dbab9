#include "base/crc32c.h"

#include <array>
#include <cstddef>
#include <cstring>

#if defined(__x86_64__)
#include <nmmintrin.h>
#elif defined(__aarch64__)
#include <arm_acle.h>

#include "base/posix_cpu.h"
#endif

namespace conclave {
namespace {

constexpr uint32_t kReversedPolynomial = 0x82f63b78;

using Tables = std::array<std::array<uint32_t, 256>, 8>;

// tables[k][b] is the sum's change by byte b followed by k zero bytes: eight look-ups take eight
// bytes at once.
constexpr Tables MakeTables() {
  Tables tables{};
  for (uint32_t byte = 0; byte < 256; ++byte) {
    uint32_t crc = byte;
    for (int bit = 0; bit < 8; ++bit) crc = (crc >> 1) ^ ((crc & 1) != 0 ? kReversedPolynomial : 0);
    tables[0][byte] = crc;
  }
  for (size_t k = 1; k < tables.size(); ++k) {
    for (size_t byte = 0; byte < 256; ++byte) {
      const uint32_t shorter = tables[k - 1][byte];
      tables[k][byte] = (shorter >> 8) ^ tables[0][shorter & 0xff];
    }
  }
  return tables;
}

constexpr Tables kTables = MakeTables();

uint64_t Load64(const char* at) {
  uint64_t word;
  std::memcpy(&word, at, sizeof(word));
  return word;
}

#if defined(__x86_64__)
#define CRC32C_TARGET __attribute__((target("sse4.2")))
CRC32C_TARGET uint64_t AddWord(uint64_t sum, uint64_t word) { return _mm_crc32_u64(sum, word); }
CRC32C_TARGET uint32_t AddByte(uint32_t sum, uint8_t byte) { return _mm_crc32_u8(sum, byte); }

bool HasInstruction() {
  static const bool has = __builtin_cpu_supports("sse4.2") != 0;
  return has;
}
#elif defined(__aarch64__)
#if defined(__clang__)
#define CRC32C_TARGET __attribute__((target("crc")))
#else
#define CRC32C_TARGET __attribute__((target("+crc")))
#endif
CRC32C_TARGET uint64_t AddWord(uint64_t sum, uint64_t word) {
  return __crc32cd(static_cast<uint32_t>(sum), word);
}
CRC32C_TARGET uint32_t AddByte(uint32_t sum, uint8_t byte) { return __crc32cb(sum, byte); }

bool HasInstruction() {
  static const bool has = HasArmCrcInstructions();
  return has;
}
#endif

#if defined(CRC32C_TARGET)
// The instruction takes three cycles, and the next one may begin after one: so three stretches are
// summed at a time. A sum is linear: that of two stretches in a row is the first one's, moved past
// as many zero bytes as the second has, with the second one's added.
constexpr size_t kStretchBytes = 256;

using ByteTables = std::array<std::array<uint32_t, 256>, 4>;

// tables[k][b] is where byte k of a sum, if it is b, ends up past a stretch of zero bytes.
constexpr ByteTables MakeStretchTables() {
  ByteTables tables{};
  for (size_t k = 0; k < tables.size(); ++k) {
    for (uint32_t bit = 1; bit < 256; bit <<= 1) {
      uint32_t moved = bit << (8 * k);
      for (size_t i = 0; i < kStretchBytes; ++i) {
        moved = (moved >> 8) ^ kTables[0][moved & 0xff];
      }
      // All bytes whose highest bit this is: those below it are there.
      for (uint32_t below = 0; below < bit; ++below) {
        tables[k][bit | below] = moved ^ tables[k][below];
      }
    }
  }
  return tables;
}

constexpr ByteTables kStretchTables = MakeStretchTables();

uint32_t PastStretch(uint64_t sum) {
  uint32_t moved = 0;
  for (size_t k = 0; k < kStretchTables.size(); ++k) {
    moved ^= kStretchTables[k][sum >> (8 * k) & 0xff];
  }
  return moved;
}

CRC32C_TARGET uint32_t ExtendByInstruction(uint32_t crc, std::string_view bytes) {
  const char* at = bytes.data();
  const char* const end = at + bytes.size();
  uint64_t sum = ~crc;
  for (; end - at >= static_cast<ptrdiff_t>(3 * kStretchBytes); at += 3 * kStretchBytes) {
    uint64_t second = 0;
    uint64_t third = 0;
    for (const char* in_first = at; in_first != at + kStretchBytes; in_first += 8) {
      sum = AddWord(sum, Load64(in_first));
      second = AddWord(second, Load64(in_first + kStretchBytes));
      third = AddWord(third, Load64(in_first + 2 * kStretchBytes));
    }
    sum = PastStretch(PastStretch(sum) ^ second) ^ third;
  }
  for (; end - at >= 8; at += 8) sum = AddWord(sum, Load64(at));
  uint32_t low = static_cast<uint32_t>(sum);
  for (; at != end; ++at) low = AddByte(low, static_cast<uint8_t>(*at));
  return ~low;
}
#else
uint32_t ExtendByInstruction(uint32_t crc, std::string_view bytes) {
  return ExtendCrc32cPortable(crc, bytes);
}

constexpr bool HasInstruction() { return false; }
#endif

}  // namespace

uint32_t ExtendCrc32c(uint32_t crc, std::string_view bytes) {
  return HasInstruction() ? ExtendByInstruction(crc, bytes) : ExtendCrc32cPortable(crc, bytes);
}

uint32_t ExtendCrc32cPortable(uint32_t crc, std::string_view bytes) {
  const char* at = bytes.data();
  const char* const end = at + bytes.size();
  uint32_t sum = ~crc;
  for (; end - at >= 8; at += 8) {
    const uint64_t word = Load64(at) ^ sum;
    sum = 0;
    for (int k = 0; k < 8; ++k) sum ^= kTables[7 - k][(word >> (8 * k)) & 0xff];
  }
  for (; at != end; ++at) sum = (sum >> 8) ^ kTables[0][(sum ^ static_cast<uint8_t>(*at)) & 0xff];
  return ~sum;
}

}  // namespace conclave
