// What people do about full disks: an operator who lifts the alarms, and the drills at the end of a
// run that prove the rules of etcd-v3-behaviour.md section 10.3 in a healthy cluster, and that its
// alarms end by themselves. Events of the world's scheduler; destroyed before the world.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "base/co.h"
#include "base/random.h"
#include "jepsen-style-tests/simulator/runner/nemesis.h"
#include "jepsen-style-tests/simulator/world/world.h"
#include "jepsen-style-tests/workload/history.h"
#include "jepsen-style-tests/workload/session.h"

namespace conclave::sim {

// Lifts every NOSPACE alarm that it hears of, again and again: a member that is down does not end
// its own. As long as a disk is full its member raises it anew.
class AlarmLifter {
 public:
  AlarmLifter(World* world, History* history, Random random);

 private:
  Co<void> Work();

  Session session_;
  Co<void> work_;
};

// One voter's disk fills up, and puts must continue. Then the others run short too: the alarm must
// reject puts, but no reads or deletes. When those others have space again, it must clear itself.
// Failures are reported to the world as "space: ...".
class SpaceDrill {
 public:
  SpaceDrill(World* world, Nemesis* nemesis, History* history, Random random);
  ~SpaceDrill();
  SpaceDrill(const SpaceDrill&) = delete;
  SpaceDrill& operator=(const SpaceDrill&) = delete;

  bool done() const { return work_.done(); }
  // What it waits for, in words.
  const std::string& stage() const { return stage_; }

 private:
  Co<void> Work();
  Co<void> WriteWithoutMinority();
  void SetFreeBytesOfOthers(uint64_t bytes);
  void GoToOther();
  Co<void> AwaitAlarm();
  Co<void> TryWithoutSpace();
  // Whether every running member but the one in trouble knows of an alarm.
  bool AlarmIsKnown() const;

  World* const world_;
  Nemesis* const nemesis_;
  Session session_;
  const size_t position_;  // whose disk fills up
  std::string stage_;
  bool failed_ = false;
  Co<void> work_;
};

// A client fills the store up to its quota: then puts are refused, and the store has not passed it.
// Once the keys are deleted and their revisions compacted puts succeed again, though nobody has
// lifted the alarm. What goes wrong is reported to the world as "space: ...".
class QuotaDrill {
 public:
  QuotaDrill(World* world, History* history, Random random);
  QuotaDrill(const QuotaDrill&) = delete;
  QuotaDrill& operator=(const QuotaDrill&) = delete;

  bool done() const { return work_.done(); }
  // What it waits for, in words.
  const std::string& stage() const { return stage_; }

 private:
  Co<void> Work();
  Co<void> Fill();
  Co<void> GiveBack();
  bool QuotaIsPassed() const;

  World* const world_;
  Session session_;
  const uint64_t quota_;
  std::string stage_;
  bool failed_ = false;
  Co<void> work_;
};

}  // namespace conclave::sim
