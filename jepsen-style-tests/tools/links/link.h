// One way between two ends of a cluster, from a member or the clients to a member or the clients:
// what is wrong with it at present, and when a piece of a connection arrives because of that. Tests
// only. A plain value of one lane.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "base/random.h"
#include "base/time.h"

namespace conclave::links {

struct LinkFaults {
  bool cut = false;
  Duration delay{0};
  uint64_t bytes_per_s = 0;  // 0: as many as the machine can
  uint64_t lost_permille = 0;
  bool loses_answers = false;  // only on a link from a member to the clients

  friend bool operator==(const LinkFaults&, const LinkFaults&) = default;
};

// The faults of one client program. The first three apply to its connections to all members.
struct ProgramFaults {
  bool cut = false;
  bool disconnected = false;
  bool loses_answers = false;
  bool partitioned = false;  // cut off from the programs that are not

  friend bool operator==(const ProgramFaults&, const ProgramFaults&) = default;
};

// What the faults of one client program have done to its connections.
struct ProgramImpact {
  static constexpr size_t kUnansweredBytesMax = 256 << 10;

  bool cut = false;           // a connection was silenced
  bool disconnected = false;  // a connection was reset
  bool lost_answers = false;  // bytes of a member were discarded
  bool partitioned = false;   // a connection with another program was silenced
  bool blackholed = false;    // a connection died silently
  std::string unanswered;     // the first bytes that it sent on connections that lost answers
};

class Link {
 public:
  const LinkFaults& faults() const { return faults_; }
  void SetFaults(const LinkFaults& faults);
  bool IsWhole() const { return faults_ == LinkFaults(); }

  // How much to read at once, and how much to hold for one connection: with a limited bandwidth a
  // fraction of a second's worth, so that what is sent later does not wait behind minutes of data.
  size_t PieceBytesMax() const;
  size_t BufferedBytesMax() const;

  // When the last byte of a piece arrives that is sent now. All connections share the bandwidth.
  Instant Arrival(Instant now, size_t bytes);
  // How much longer that takes if the piece gets lost: until TCP has sent it again, which may get
  // lost as well. Zero for a piece that does not.
  Duration DrawStall(Random* random) const;

 private:
  LinkFaults faults_;
  Instant busy_until_{};
};

// Both ways of a connection. They may be the same link only in tests.
struct LinkPair {
  Link* there = nullptr;  // from who dials
  Link* back = nullptr;
  bool IsCut() const { return there->faults().cut || back->faults().cut; }
};

}  // namespace conclave::links
