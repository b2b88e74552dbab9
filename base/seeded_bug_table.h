// The table of all mutants (base/seeded_bug.h). A new mutant recompiles every source that includes
// it, so product code and shared test fixtures must not. Tests and simulation only.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/seeded_bug.h"

// One row for each mutant: its name, its number, the bug, and the check that should find it.
// Command lines use the numbers, so never reuse one.
// clang-format off
#define CONCLAVE_SEEDED_BUGS(BUG) \
  /* Elections. */ \
  BUG(kVoteBeforeSync, 1, "a vote leaves before it is on stable storage", "raft: left before durable") \
  BUG(kCampaignBeforeSync, 2, "a candidate asks for votes before its vote for itself is durable", "raft: left before durable") \
  BUG(kVoteWrittenApart, 3, "a new term is written first, the vote only with the next write", "raft: one vote per term") \
  BUG(kVoteClearedOnStepDown, 4, "whoever steps down forgets its vote though the term goes on", "raft: one vote per term") \
  BUG(kVoteForStaleLog, 5, "a vote goes to a candidate whose log is behind", "raft: leader completeness") \
  BUG(kNoPreVoteLease, 6, "members that hear a leader vote for whoever asks", "liveness: steady leader") \
  BUG(kNoCheckQuorum, 7, "a leader that hears from nobody goes on to lead", "liveness: progress of a healed core") \
  BUG(kTransferToLaggard, 8, "leadership is handed to a member before it holds the whole log", "raft: core") \
  /* Replication. */ \
  BUG(kOldTermCommitted, 9, "entries of earlier terms are committed by counting them", "raft: commit without quorum") \
  BUG(kMatchingSuffixTruncated, 10, "an old request truncates what a newer one has brought", "raft: leader completeness") \
  BUG(kConflictKept, 11, "an entry that conflicts with the leader's is kept", "raft: log matching") \
  BUG(kCommitNotClamped, 12, "the commit index runs past the last entry known to match", "raft: state machine safety") \
  BUG(kHeartbeatCommitNotClamped, 13, "a heartbeat commits what is not known to match", "raft: state machine safety") \
  BUG(kAckBeforeSync, 14, "entries are acknowledged before they are on stable storage", "raft: left before durable") \
  BUG(kAckedBeyondRequest, 15, "entries are acknowledged that the request did not vouch for", "raft: log matching") \
  BUG(kDurableKeptOnTruncation, 16, "the durable index stays when the entries under it go", "raft: core") \
  BUG(kDurableBehindRewrite, 17, "an older write makes entries durable that a later one replaces", "raft: core") \
  BUG(kLeaderCountsUnsynced, 18, "the leader counts itself before its own write is durable", "raft: commit without quorum") \
  BUG(kMatchOnSend, 19, "the leader takes what it has sent for what the peer holds", "raft: commit without quorum") \
  BUG(kLearnerCounted, 20, "learners count for commits and rounds", "raft: commit without quorum") \
  BUG(kLostAppendNotResent, 21, "a request that was lost is not sent again", "liveness: members converge") \
  BUG(kApplyBeforeDurable, 22, "entries are applied before they are durable here", "raft: core") \
  BUG(kCompactionTermLost, 23, "the term of the last forgotten entry is not kept", "liveness: members converge") \
  BUG(kProposalTakenInLaterTerm, 24, "a leader takes proposals passed on in an earlier term", "revision oracle: applied once") \
  /* Linearizable reads. */ \
  BUG(kReadWithoutRound, 25, "a leader answers reads without a quorum round", "linearizability") \
  BUG(kStaleEchoCounted, 26, "an answer to an earlier message counts for the round under way", "linearizability") \
  BUG(kReadJoinsRoundUnderWay, 27, "a read gets the index of a round that began before it", "linearizability") \
  BUG(kReadBeforeOwnTermCommit, 28, "a new leader reads before it has committed in its own term", "raft: core") \
  BUG(kLeaseReadUnbounded, 29, "a leader that heard a quorum lately by its own clock asks nobody", "linearizability") \
  BUG(kReadIdReused, 30, "read ids begin anew with every run of a member", "linearizability") \
  BUG(kReadBeforeApplied, 31, "a read is answered before its index is applied", "linearizability") \
  /* Disks. */ \
  BUG(kHardStateNotSynced, 32, "a hard state without entries does not wait for its sync", "raft: left before durable") \
  BUG(kAckedBySyncUnderWay, 33, "a write is called durable by the sync that was under way before it", "raft: left before durable") \
  BUG(kSegmentNameNotSynced, 34, "the directory is not synced after a segment gets its name", "durability") \
  BUG(kDamageTakenForTornTail, 35, "damage in the middle of the log is cut off like a torn tail", "durability") \
  BUG(kRecycledRecordsTaken, 36, "records of a recycled segment's earlier life count", "durability: the log opens and holds what was written") \
  BUG(kEngineNamesNotSynced, 37, "the engine's tables and manifests lose their names in a crash", "durability: the engine opens") \
  BUG(kLogReleasedBeforeFlush, 38, "the log is let go before the engine has flushed", "durability: the log covers what the engine lacks") \
  BUG(kAppliedIndexApart, 39, "the applied index is written a drain later than the data", "state hash") \
  /* Proposals and apply. */ \
  BUG(kProposalRetriedUnknown, 40, "a proposal whose outcome is unknown is made again", "revision oracle: applied once") \
  BUG(kRequestIdReused, 41, "request ids begin anew with every run of a member", "linearizability") \
  BUG(kLateRefusalTrusted, 42, "a refusal of an earlier attempt counts for the present one", "revision oracle: applied once") \
  BUG(kCompareAtPropose, 43, "compares are evaluated when proposed, not when applied", "linearizability") \
  BUG(kLocalTimeInApply, 44, "whether a lease exists depends on the member's own clock", "state hash") \
  BUG(kRevisionReused, 45, "a restarted member gives its last revision out again", "state hash") \
  BUG(kCompactionOneTooMany, 46, "compaction takes what the revision after the compacted one replaced", "revision oracle: reads of the past") \
  BUG(kDeleteAtCompactionDropped, 47, "compaction takes a delete of the compacted revision itself", "watch rules: complete") \
  /* Leases and locks. */ \
  BUG(kDeposedLeaderRevokes, 48, "a deposed leader goes on to revoke leases", "lease rules: no early expiry") \
  BUG(kLeaseClocksNotRestarted, 49, "a leader goes on with the lease clocks of its last term", "lease rules: no early expiry") \
  BUG(kExpiringLeaseRenewed, 50, "a lease is renewed while its revoke is on the way", "lease rules: no early expiry") \
  BUG(kKeepAliveWithoutRound, 51, "a leader renews leases without asking whether it still leads", "lease rules: no early expiry") \
  BUG(kRevokeMissesDrain, 52, "a revoke misses keys that were attached in the same drain", "state hash") \
  BUG(kLockNotRechecked, 53, "a lock's holder goes on without checking that its lease lives (a client's)", "lock rules: fencing") \
  /* Watches. */ \
  BUG(kEventDuplicatedOnSync, 54, "the events with which a watcher catches up come twice", "watch rules: unique") \
  BUG(kEventLostOnSync, 55, "a watcher one revision behind counts as synced", "watch rules: complete") \
  BUG(kProgressAheadOfEvents, 56, "progress is reported to a watcher that has not caught up", "watch rules: bookmarkable progress") \
  BUG(kFilterIgnoredOnCatchUp, 57, "filters do not hold while a watcher catches up", "watch rules: filters") \
  BUG(kPrevKvMissingOnCatchUp, 58, "events carry no previous record while a watcher catches up", "watch rules: prev_kv") \
  BUG(kCompactedWatcherSkips, 59, "a watcher overtaken by compaction goes on behind the gap", "watch rules: complete") \
  BUG(kRevisionCutOnCatchUp, 60, "a batch of catch-up ends in the middle of a revision", "watch rules: atomic per revision") \
  /* The log on disk. */ \
  BUG(kResetKeepsConflict, 61, "entries that an installed snapshot replaced stay in the log", "raft: durability") \
  BUG(kDroppedBeforeReset, 62, "the segments before a reset go before it is durable", "raft: durability") \
  BUG(kDamageTakenForComplete, 63, "a log whose entries were lost to damage is taken for all there was", "durability") \
  BUG(kHardStateBeforeDamage, 64, "term and vote are taken from before the damage", "durability") \
  BUG(kLossNotKept, 65, "that entries were lost is forgotten with the next restart", "durability") \
  BUG(kDamagedRecordsSkipped, 66, "the log goes on behind damaged records as if they had not been", "durability: refused to start") \
  /* Snapshots in the store. */ \
  BUG(kConfigurationNotKept, 67, "the store's position is written without its configuration", "raft: durability") \
  BUG(kAdoptSkipsEvents, 68, "watchers stay synced when a snapshot replaces the state", "watch rules: complete") \
  BUG(kAdoptKeepsLeases, 69, "the leases of before stay when a snapshot replaces the state", "raft: state machine safety") \
  BUG(kSnapshotSwapUnsynced, 70, "nothing is synced when a snapshot's engine becomes the live one", "raft: durability") \
  BUG(kRemovedIdForgotten, 71, "the id of a removed member can come back", "unit test: kvstore/testing/store_seeded_bugs_test.cc") \
  BUG(kSnapshotResumeSkipsRow, 72, "a snapshot that is gone on with lacks the row after the last one", "snapshots: damaged") \
  /* The membership service. */ \
  BUG(kMemberChangeJudgedEarly, 73, "a change of membership is judged before earlier ones are applied", "unit test: server/api/maintenance/membership_seeded_bugs_test.cc") \
  BUG(kMemberChangeAskedAgain, 74, "a change of membership whose outcome is unknown is asked for again", "membership: refused-addition") \
  BUG(kUnstartedVoterCounted, 75, "a voter that has never started counts for the quorum that is kept", "unit test: server/api/maintenance/membership_seeded_bugs_test.cc") \
  BUG(kWipedMemberRejoins, 76, "a member that lost its data comes back under its old id", "unit test: server/membership/startup/joining_seeded_bugs_test.cc") \
  /* Snapshots between members. */ \
  BUG(kSnapshotPositionLate, 77, "a snapshot is said to stand where its source is by now", "check: failed") \
  BUG(kSnapshotNotFlushed, 78, "a snapshot takes the place of the state before it is durable", "fatal: ended itself") \
  BUG(kSkippedProposalRetried, 79, "a proposal that a snapshot may have skipped is made again", "revision oracle: applied once") \
  BUG(kInstallNotMarked, 80, "a state does not say that it has just come as a snapshot", "raft: durability") \
  BUG(kSnapshotLogNotHeld, 81, "the log is let go that a fetched snapshot is to be gone on from", "snapshots: held log") \
  /* Disk trouble. */ \
  BUG(kHungDiskEndured, 83, "a member whose disk hangs goes on for ever", "restraint: fault ignored") \
  BUG(kFullDiskUntold, 84, "a majority of full disks raises no alarm", "space: no alarm") \
  BUG(kPutWithoutSpace, 85, "puts are taken while a member is out of space", "space: put taken") \
  BUG(kDeleteNeedsSpace, 86, "deletes are refused while a member is out of space", "space: delete refused") \
  /* Membership, snapshots, loss. */ \
  BUG(kSecondChangeEarly, 87, "a second change of membership begins before the first is committed", "raft: membership") \
  BUG(kChangeBeforeOwnTermCommit, 88, "a leader changes the membership before it has committed in its term", "raft: membership") \
  BUG(kManyVotersAtOnce, 89, "several voters come and go in one step", "raft: membership") \
  BUG(kJointLeftEarly, 90, "a joint configuration is left before it is committed", "raft: membership") \
  BUG(kMatchingLogDropped, 91, "a snapshot takes the place of a log that holds more", "raft: durability") \
  BUG(kLostEntriesForgotten, 92, "a member that lost entries votes as if it had never held them", "raft: leader completeness") \
  BUG(kDiskStallIgnored, 93, "a leader whose disk stalls goes on to lead", "restraint: fault ignored; liveness: a stalled leader leads on") \
  /* Machines. */ \
  BUG(kWipedMemberVotes, 94, "a machine that lost its disk goes on as if it had never said anything", "raft: one vote per term") \
  /* Leader priority. */ \
  BUG(kPriorityNotTold, 96, "a member does not tell its priority", "leadership: priority") \
  BUG(kPreferredLaggard, 97, "leadership goes to a preferred member that has not caught up", "unit test: raft/core/testing/classical_bugs_elections_test.cc") \
  /* Lease checkpoints. */ \
  BUG(kLeaseCheckpointKept, 98, "a renewal leaves the checkpoint of its lease for the next leader", "lease rules: no early expiry") \
  BUG(kLeaseCheckpointNotApplied, 99, "a new leader gives every lease its full TTL again", "lease rules: no late expiry") \
  BUG(kLeaseCheckpointInherited, 100, "a lease takes over the checkpoint of an earlier one of its id", "unit test: kvstore/testing/store_seeded_bugs_test.cc") \
  /* The quota. */ \
  BUG(kKeptBytesOnlyGrow, 101, "compaction does not bring down what counts for the quota", "space: never over") \
  BUG(kQuotaAlarmKept, 102, "an alarm for want of space stays on when there is room again", "space: never over") \
  BUG(kQuotaIgnored, 103, "a store goes on to grow beyond its quota", "space: quota passed") \
  /* Results of requests. */ \
  BUG(kResultNotConsulted, 104, "a request is carried out each time that it comes under its id", "exactly-once: applied-twice") \
  BUG(kResultsNotWritten, 105, "the results of requests are kept in memory alone", "raft: state machine safety") \
  BUG(kResultsNotInSnapshot, 106, "a snapshot leaves the results of requests out", "raft: state machine safety") \
  BUG(kResultsCountedFromStart, 107, "every run of a member counts the results from zero", "state-hashes: state-diverged") \
  BUG(kReusedIdAnswered, 108, "a request gets the answer of another one that had its id", "exactly-once: reused-id-answered") \
  /* Ranges in pieces. */ \
  BUG(kRangeStreamNotPinned, 109, "every chunk of a range stream is of the state at its own time", "unit test: server/api/kv/range_seeded_bugs_test.cc") \
  /* Diverged members. */ \
  BUG(kPutSpoiled, 110, "now and then a put is applied without its value where its client waits", "integrity: diverged") \
  BUG(kChainsNotCompared, 111, "the leader does not compare the states of the members", "integrity: not fenced") \
  BUG(kFencedServes, 112, "a member whose state is known to be wrong goes on to answer from it", "integrity: served") \
  BUG(kFencedCampaigns, 113, "a member whose state is known to be wrong asks for votes", "unit test: server/stages/testing/integrity_seeded_bugs_test.cc") \
  BUG(kChainForgotten, 114, "the sum over what was applied begins anew when a member starts", "integrity: diverged") \
  /* Records in memory. */ \
  BUG(kCacheMissesDelete, 116, "the record cache keeps what a delete removed", "raft: state machine safety; watch-rules: watch-wrong-event") \
  /* Lost states. */ \
  BUG(kLostStateServed, 117, "a member whose state is lost answers from what little it has", "unit test: server/stages/testing/integrity_seeded_bugs_test.cc") \
  BUG(kLostStateAppliedTo, 118, "a member whose state is lost applies to what little it has", "check: failed") \
  /* Flushes. */ \
  BUG(kHistoryFlushedLast, 119, "a flush makes the state durable before the history it belongs to", "state-hashes: state-diverged; watch-rules: watch-gap; watch-rules: watch-wrong-prev-kv") \
  BUG(kBufferedDeleteMerged, 120, "a delete and the put before it leave nothing of each other in memory", "integrity: diverged") \
  BUG(kFullBufferForgotten, 121, "a member whose write buffer was full applies nothing any more", "liveness: members converge") \
  /* Lookups that would wait. */ \
  BUG(kColdGetAnswered, 122, "a get of a key that is not in memory is answered as if it were absent", "bank: wrong-accounts; lock-rules: lock-two-holders; revision-oracle: wrong-count") \
  BUG(kColdPutApplied, 123, "a put takes a record that is not in memory for absent", "raft: state machine safety") \
  BUG(kColdReadForgotten, 124, "a member that has waited for the disk once applies nothing any more", "liveness: a healed core does not serve; lease-rules: lease-late-expiry") \
  BUG(kPassedOverEventsMissed, 125, "recent events have a gap where nobody was watching", "check: failed") \
  BUG(kSnapshotLogLetGoEarly, 126, "the log is let go once a member holds the state, though it is behind", "unit test: server/stages/testing/snapshot_seeded_bugs_test.cc") \
  BUG(kRefusedWindowReopened, 127, "a window is as wide as before once what ran ahead has been refused", "unit test: raft/core/testing/classical_bugs_replication_test.cc") \
  /* Calls on I/O lanes. */ \
  BUG(kRelayedEndUntold, 128, "a service is not told that a call of an I/O lane is over", "unit test: server/lanes/lanes_seeded_bugs_test.cc") \
  BUG(kRelayedRoomUntold, 129, "a service is not told that a client of an I/O lane has room again", "unit test: server/lanes/lanes_seeded_bugs_test.cc") \
  BUG(kHeldMessageOvertaken, 130, "what a client sends overtakes what was held while reading was paused", "unit test: server/lanes/lanes_seeded_bugs_test.cc") \
  /* Reads of the past. */ \
  BUG(kOwnPointerFollowed, 131, "a key deleted at the revision that is read is still there", "revision oracle: reads of the past") \
  /* Changes of a drain. */ \
  BUG(kChangeOutOfOrder, 132, "a range amid a drain misses what changed after the range before it", "revision oracle: counts; raft: state machine safety") \
  /* Long ranges on two lanes. */ \
  BUG(kFirstKeyReadTwice, 133, "a range has the key twice at which a second lane has begun to read", "unit test: server/api/kv/range_seeded_bugs_test.cc") \
  BUG(kPutOfOtherSizeNotTold, 134, "a range that is answered as it is read announces an old size", "unit test: kvstore/testing/store_seeded_bugs_test.cc") \
  /* What other members say. */ \
  BUG(kEarlierPreVoteCounted, 140, "what a pre-vote was granted counts for the next attempt as well", "unit test: raft/core/testing/classical_bugs_elections_test.cc") \
  BUG(kFaultOverlooked, 141, "a message that no sound member can have sent is taken for true", "check: failed") \
  BUG(kPayloadNotChecked, 142, "an entry that nobody can apply enters the log", "fatal: ended itself; raft: refused") \
  BUG(kChangeAnsweredEarly, 143, "a follower answers a change before its own member list has it", "unit test: server/api/maintenance/membership_seeded_bugs_test.cc") \
  /* When clients are served. */ \
  BUG(kServedBeforeCaughtUp, 144, "a member that joins answers before it has what was committed", "membership: served too early") \
  BUG(kLeaseOutlivesLeaders, 145, "each new leader gives a lease its full TTL, however often they change", "leases: outlives leaders") \
  /* Compaction of revisions. */ \
  BUG(kOvertakenRevisionSkipped, 146, "a compaction that overtakes another never removes the deletes that one had looked at last", "compaction: dead history") \
  /* Reads by comparison. */ \
  BUG(kComparesAnsweredLocally, 150, "a transaction of comparisons alone is answered from local state", "linearizability; revision oracle: stale reads") \
  /* Answers that have begun. */ \
  BUG(kBegunRangeNotKept, 151, "a range ends amid its message when its revision is compacted", "unit test: server/api/kv/range_seeded_bugs_test.cc") \
  /* What a failed sync leaves. */ \
  BUG(kReadBackTrusted, 152, "what a start reads at the end of the log counts as being on the disk", "durability") \
  /* The client. */ \
  BUG(kHorizonFromAnswer, 160, "a session's time counts from when an answer came, not from when it was asked for", "unit test: jepsen-style-tests/simulator/tests/recipes_seeded_bugs_test.cc") \
  BUG(kOwnKeyNotReadAgain, 161, "a candidate leads once the key before its own is gone, whatever became of its own", "lock-rules") \
  BUG(kSessionNotLookedAt, 162, "a candidate is told that it leads though its session may have ended", "unit test: jepsen-style-tests/simulator/tests/recipes_seeded_bugs_test.cc") \
  BUG(kDeadLeaderObserved, 163, "an observer goes on naming a leader whose key is gone", "unit test: jepsen-style-tests/simulator/tests/recipes_seeded_bugs_test.cc") \
  BUG(kReleaseNotRepeated, 164, "a release whose answer is lost is not sent again", "unit test: jepsen-style-tests/simulator/tests/recipes_seeded_bugs_test.cc") \
  BUG(kCampaignOutlivesSession, 166, "a candidate whose session has ended does not stand again", "unit test: jepsen-style-tests/simulator/tests/recipes_seeded_bugs_test.cc") \
  BUG(kSpaceNotWaitedFor, 167, "a candidate gives up if the store has no room for its key", "unit test: jepsen-style-tests/simulator/tests/recipes_seeded_bugs_test.cc") \
  /* Dynamic configuration. */ \
  BUG(kConfigReadInParts, 170, "a reader joins a document with the layers that it read before", "config-rules") \
  BUG(kConfigSchemaIgnored, 171, "a reader takes a document that breaks its schema", "config-rules") \
  BUG(kConfigPublishedBlindly, 172, "a publish does not see that somebody was faster", "config-rules") \
  BUG(kStagePlaceMoves, 173, "who takes part in a roll-out changes with each of its steps", "unit test: jepsen-style-tests/simulator/tests/config_seeded_bugs_test.cc") \
  BUG(kStageOutlivesItsBase, 174, "readers take a staged text though its document was changed by hand", "unit test: jepsen-style-tests/simulator/tests/config_seeded_bugs_test.cc") \
  BUG(kConductorForgets, 175, "a new conductor does not count what was reported before it was elected", "unit test: jepsen-style-tests/simulator/tests/config_seeded_bugs_test.cc") \
  BUG(kStageWithoutEvidence, 176, "a rollout advances although no instance has tried the change", "unit test: jepsen-style-tests/simulator/tests/config_seeded_bugs_test.cc") \
  BUG(kUnaffectedIsEvidence, 177, "an instance whose value does not change is evidence for a rollout", "unit test: jepsen-style-tests/simulator/tests/rollout_evidence_test.cc") \
  BUG(kStageWithoutLastCheck, 178, "a stage advances without a health check at its end", "unit test: jepsen-style-tests/simulator/tests/rollout_evidence_test.cc") \
  BUG(kStoppedRolloutUnguarded, 179, "failures do not abandon a rollout that has stopped for evidence", "unit test: jepsen-style-tests/simulator/tests/cluster_rollout_test.cc") \
  /* Users and permissions. */ \
  BUG(kJudgedOnArrivalOnly, 180, "a write is judged by the member that was asked, and not when applied", "permission-rules") \
  BUG(kOldRightsKept, 181, "what a user might do before its role was changed is what it may do", "permission-rules") \
  BUG(kPreviousNotJudged, 182, "who may write a key is told what it held, too", "permission-rules") \
  BUG(kSignInOutlivesPassword, 183, "who has signed in goes on after the password was changed", "permission-rules") \
  BUG(kSignInByOldPassword, 184, "a password that is changed while it is compared still gets a token", "permission-rules") \
  BUG(kLaggardsRefusalFinal, 185, "a member refuses by what it knows, however far it lags behind", "permission-rules") \
  /* Flow control. */ \
  BUG(kUncommittedDefers, 186, "a follower defers entries because of a backlog that is not committed", "liveness") \
  BUG(kRevokedLeaseRenewed, 187, "a leader renews a lease whose revoke is committed but not applied", "unit test: server/stages/testing/flow_control_test.cc") \
  /* Permissions of watches. */ \
  BUG(kWatchOutlivesPermission, 189, "a watch continues after its user has lost the permission", "permission-rules") \
  /* Snapshots for clients. */ \
  BUG(kSnapshotOfManyRevisions, 190, "every piece of a saved snapshot is of the state at its own time", "backup-rules: lost-record") \
  /* Who waits through a member. */ \
  BUG(kTurnBeforeOthersLeave, 195, "a lock is given before the key ahead of its own is gone", "lock-rules") \
  BUG(kPlaceOfLaterCallRemoved, 196, "a call that was given up removes the key of the one after it", "lock-rules") \
  /* Value files. */ \
  BUG(kValueFileNotSynced, 200, "tables point into a value file that is not durable", "fatal: ended itself") \
  BUG(kValueFileRemovedEarly, 201, "a value file is removed while the stored list still names it", "durability") \
  BUG(kLiveValueNotCopied, 202, "the collector drops a live value and leaves a dangling pointer", "fatal: ended itself") \
  /* Request ids of users. */ \
  BUG(kUsersShareRequestIds, 203, "a write is rejected because another user has used its request id", "exactly-once: other-users-id") \
  /* Forming, healing, replicas. */ \
  BUG(kSilenceCountsAsEmpty, 210, "a node that does not respond counts as one without data", "unit test: jepsen-style-tests/simulator/forming/forming_test.cc") \
  BUG(kMemberIdReused, 211, "a node that lost its disk rejoins under its old ID", "unit test: jepsen-style-tests/simulator/forming/forming_test.cc") \
  BUG(kUnformedClusterServes, 212, "a cluster serves clients before it has all its voters", "unit test: jepsen-style-tests/simulator/forming/forming_test.cc") \
  BUG(kRemovedWithoutSpare, 213, "an unreachable voter is removed although no spare is waiting", "unit test: jepsen-style-tests/simulator/forming/forming_test.cc") \
  BUG(kReplicaSkipsReadIndex, 214, "a replica serves a linearizable read without asking the leader", "linearizability") \
  BUG(kReplicaRaisesNoSpace, 215, "a replica with a full disk stops the writes of the whole cluster", "space: replica alarm") \
  BUG(kCopyActsAsMember, 216, "a copy of a member's data starts and is accepted at any address", "unit test: jepsen-style-tests/simulator/forming/identity_test.cc") \
  BUG(kDiallingClusterJoined, 217, "a node without data joins any cluster that dials it", "unit test: jepsen-style-tests/simulator/forming/identity_test.cc") \
  BUG(kRollbackForgotten, 218, "a member that has detected a rolled-back disk votes after a restart", "unit test: jepsen-style-tests/simulator/forming/identity_test.cc") \
  BUG(kReplicaJoinsEmptyCluster, 219, "a replica gives up its data for a cluster that was created empty", "unit test: jepsen-style-tests/simulator/forming/identity_test.cc") \
  /* ZooKeeper clients. */ \
  BUG(kFailedMultiKept, 220, "a failed multi keeps the changes of its first parts", "zookeeper: failed-write-applied") \
  BUG(kExpiryForgetsParents, 221, "the end of a session deletes its nodes like ordinary keys", "zookeeper: malformed-reply") \
  BUG(kOldConnectionWrites, 222, "a write of a connection takes effect after its session has moved", "zookeeper: late-write") \
  BUG(kReadOvertakesWrite, 223, "a read is served before an earlier write of its connection is applied", "zookeeper: reply-out-of-turn") \
  BUG(kUnknownWriteRepeated, 224, "a write whose outcome is unknown is proposed again", "zookeeper: failed-write-applied") \
  BUG(kReplyBeforeNotification, 225, "the reply to a write is sent before the notifications that precede it", "zookeeper: late-event") \
  BUG(kMissedEventNotSent, 226, "setWatches only sets a watch whose event the client has missed", "zookeeper: lost-event") \
  BUG(kConnectionOutlivesSnapshot, 227, "a connection stays open although a snapshot has skipped its events", "zookeeper: lost-event") \
  BUG(kReplyWithoutRenewal, 228, "a member answers a client whose session it cannot renew", "zookeeper: early-expiry") \
  BUG(kCloseAnsweredEarly, 229, "closeSession is answered while the session still has nodes", "zookeeper: survived-close") \
  /* Large commands. */ \
  BUG(kLargeDeleteKeepsCache, 230, "the record cache keeps the keys that a large command deleted", "integrity: diverged") \
  BUG(kLargeDeleteNotWatched, 231, "watchers miss the last key of a large command", "watch-rules: watch-gap") \
  BUG(kLargeRevokeKeepsLease, 232, "a lease with many keys survives its revoke in memory", "integrity: diverged") \
  /* Corrupt values. */ \
  BUG(kRepairNotVerified, 233, "a repair stores a peer's copy of a value without checking its hash", "scrub") \
  BUG(kScrubSkipsValues, 234, "the scrubber does not read the values in value files", "scrub") \
  BUG(kTimerLeaseRestarts, 235, "a timer lease has no more checkpoints than any other lease", "leases: timer restarted") \
  /* Rollouts on the leader. */ \
  BUG(kRolloutNotTakenOver, 236, "a new leader does not continue the rollouts that are under way", "config: config-stuck") \
  /* Late ZooKeeper notifications. */ \
  BUG(kLateFrameNotCovered, 237, "a late notification is sent before the session's lease covers it", "zookeeper: early-expiry") \
  BUG(kHungClientRenewed, 238, "notifications keep the session of a hung client alive", "zookeeper: late-expiry") \
  /* Reads without a round each. */ \
  BUG(kEchoConfirmsLaterRounds, 239, "the echo of one quorum round confirms the later ones too", "raft: read index") \
  BUG(kRequestConfirmsOtherReads, 240, "a follower's read request confirms the reads of other members", "raft: read index") \
  BUG(kLearnerRequestConfirms, 241, "a learner's read request counts as a voter's", "raft: read index") \
  BUG(kRequestConfirmsMinority, 242, "the leader and one follower confirm a read without being a majority", "raft: read index") \
  BUG(kRequestIgnoresOldVoters, 243, "a follower's read request is checked against the new voters only", "unit test: raft/core/testing/classical_bugs_reads_test.cc") \
  BUG(kRequestBeforeOwnTermCommit, 244, "a new leader answers a follower before it has committed in its term", "raft: read index") \
  /* The only key of a lease. */ \
  BUG(kLargeDeleteKeepsLeaseKey, 245, "a lease remembers a key that a large delete has removed", "check: failed") \
  /* Late read indexes. */ \
  BUG(kIndexServesLaterReads, 246, "a read index also serves reads that arrived after it was requested", "linearizability") \
  /* Deleted keys that return. */ \
  BUG(kReturnedKeyIgnored, 247, "the scrubber ignores a deleted key that has returned", "scrub") \
  /* Faults of a minority. */ \
  BUG(kMinorityRaisesNoSpace, 248, "one voter's full disk stops the writes of a healthy majority", "space: minority alarm") \
  /* Histories of a cluster. */ \
  BUG(kSuccessorIgnored, 249, "voters serve beside the cluster that has replaced theirs", "unit test: jepsen-style-tests/simulator/forming/recovery_test.cc") \
  BUG(kHistoriesNotCompared, 250, "a member follows another history that has its cluster ID", "unit test: jepsen-style-tests/simulator/forming/recovery_test.cc") \
  BUG(kOtherHistoryDeleted, 251, "a node deletes its kept copy of another history", "unit test: jepsen-style-tests/simulator/forming/recovery_test.cc") \
  BUG(kShortLogAccepted, 252, "a member votes although a peer has seen it with a longer log", "unit test: jepsen-style-tests/simulator/forming/recovery_test.cc") \
  /* The Raft library. */ \
  BUG(kTransferStopsSnapshots, 253, "a leader saves no snapshot while a follower fetches one", "unit test: jepsen-style-tests/simulator/library/simulate_test.cc") \
  BUG(kSupersededEntriesKept, 254, "entries stay in the apply queue after a snapshot has replaced them", "unit test: jepsen-style-tests/simulator/library/simulate_test.cc") \
  BUG(kCorruptSnapshotResent, 255, "a corrupt snapshot file is sent again instead of being replaced", "unit test: jepsen-style-tests/simulator/library/simulate_test.cc") \
  BUG(kVoterBeforeRestore, 256, "a new member becomes a voter while its Restore is only queued", "unit test: jepsen-style-tests/simulator/library/simulate_test.cc") \
  BUG(kFounderDoesNotListen, 257, "an empty founder serves before its cluster can dial it", "unit test: jepsen-style-tests/simulator/library/simulate_test.cc") \
  BUG(kEarlierDataIgnored, 258, "emptied founders keep serving after a peer reports their earlier data", "unit test: jepsen-style-tests/simulator/library/simulate_test.cc") \
  BUG(kAppliedIndexForgotten, 259, "a member that restarts alone shows only its last snapshot", "unit test: jepsen-style-tests/simulator/library/simulate_test.cc") \
  BUG(kConfigEventsInParts, 260, "a reader applies the events of a revision before all have arrived", "config-rules") \
  /* Repairs that do not end. */ \
  BUG(kReplacedStoreStaysCorrupt, 270, "a member takes each new store for corrupt, and replaces it again", "repetition") \
  BUG(kCorruptMemberKeepsPriority, 271, "leadership returns to a preferred member that must give it away", "unit test: jepsen-style-tests/simulator/runner/safeguards_test.cc") \
  BUG(kSenderKeysNotChecked, 272, "a leader does not look for the returned key that a peer has found", "unit test: jepsen-style-tests/simulator/runner/safeguards_test.cc") \
  BUG(kReplacementRepeatedAtOnce, 273, "a member keeps fetching a snapshot that has a returned key", "unit test: jepsen-style-tests/simulator/runner/safeguards_test.cc") \
  BUG(kKeyCheckHeldByCompaction, 274, "a slow compaction delays the check of the keys twentyfold", "unit test: jepsen-style-tests/simulator/runner/safeguards_test.cc") \
  /* Ranges of the latest revision. */ \
  BUG(kLatestRangeCompacted, 275, "a range without a revision fails as compacted", "unit test: server/api/kv/range_seeded_bugs_test.cc") \
  /* Safeguards in a healthy cluster. */ \
  BUG(kStallOfAllDisksDeposes, 280, "a leader whose disk stalls steps down although all disks stall", "restraint: election") \
  BUG(kStallOfAllDisksExits, 281, "a member whose disk hangs exits although all disks hang", "restraint: exit") \
  BUG(kTakeoverWithoutTrial, 282, "a follower replaces a leader whose links an import has filled", "restraint: election") \
  BUG(kLargeMessageIsSilence, 283, "a leader counts as silent while its large message arrives", "restraint: election") \
  BUG(kBadLinksEndured, 284, "a leader with lossy or narrow links stays", "restraint: fault ignored") \
  BUG(kEarlyCampaignDeposes, 285, "restarted followers elect a leader before their distant leader reconnects", "restraint: election") \
  BUG(kBusyLeaderReplaced, 286, "a leader hands over for late pings that its own load causes", "restraint: election") \
  BUG(kRehearsalReplaces, 287, "a restored copy stops its source wherever it was founded", "unit test: jepsen-style-tests/simulator/forming/leftovers_test.cc") \
  BUG(kLaterAddressCounts, 288, "a rehearsal stops a cluster that has since got a member at its address", "unit test: jepsen-style-tests/simulator/forming/leftovers_test.cc") \
  BUG(kJoinNotWatched, 289, "another cluster starts to serve at the address of a spare", "unit test: jepsen-style-tests/simulator/forming/leftovers_test.cc") \
  BUG(kClaimedAddressUsed, 290, "an old rehearsal starts to serve at an address of its source", "unit test: jepsen-style-tests/simulator/forming/leftovers_test.cc") \
  BUG(kContradictionIgnored, 291, "a rolled-back majority overwrites the intact member", "unit test: jepsen-style-tests/simulator/forming/leftovers_test.cc") \
  BUG(kEqualTermsTrusted, 292, "entries of a term that a rolled-back majority has used again count as equal", "unit test: jepsen-style-tests/simulator/forming/leftovers_test.cc") \
  BUG(kContradictedCopyDeleted, 293, "a removed member deletes entries that a rolled-back majority lacks", "unit test: jepsen-style-tests/simulator/forming/leftovers_test.cc") \
  /* Raising the revision. */ \
  BUG(kRaiseFallsShort, 294, "a raise ends one revision below the requested one", "raise-rules: raise-fell-short") \
  BUG(kOvertakenRaiseApplied, 295, "a raise is compared with the revision only on arrival", "raise-rules: wrong-raise") \
  /* Deployments during a rollout. */ \
  BUG(kStageSkipsCheckedInstances, 296, "a stage needs no instance that has a health check", "deployment-rules: check-skipped") \
  BUG(kDeploymentStrandsRollout, 297, "a stage gets no replacements after three exits", "deployment-rules: stranded") \
  BUG(kDeploymentIsCrashLoop, 298, "three exits are a crash loop, however long the processes have run", "deployment-rules: good-abandoned") \
  BUG(kUnrelatedExitsIgnored, 299, "three early exits are a crash loop, although instances without the version exit too", "deployment-rules: good-abandoned") \
  BUG(kOrderlyCrashLoopEndured, 300, "a crash loop does not abandon a rollout if its exits are in good order", "deployment-rules: loop-endured") \
  BUG(kReplacementsDepleteFleet, 301, "a stage replaces instances that exit with the version until one is left", "deployment-rules: spread") \
  BUG(kReplacementChosenByPlace, 302, "a stage replaces a restarted instance with one that has not had the version", "unit test: jepsen-style-tests/simulator/tests/rollout_deployment_test.cc") \
  BUG(kReplayedExitsAreEarly, 303, "a new controller takes the deployments before its start for a crash loop", "unit test: jepsen-style-tests/simulator/tests/rollout_deployment_test.cc") \
  BUG(kLastInstanceNotSpared, 304, "the last instance replaces one that has exited with the version", "deployment-rules: spread") \
  BUG(kOldestInstanceNeverTried, 305, "a stage only takes the newest instances, however soon they are recycled", "unit test: jepsen-style-tests/simulator/tests/rollout_deployment_test.cc") \
  BUG(kDeploymentsUseUpTheWait, 306, "a stage stops if deployments interrupt its bake twice", "unit test: jepsen-style-tests/simulator/tests/rollout_deployment_test.cc") \
  /* Terms, recoveries and failing saves in the Raft library. */ \
  BUG(kSubmitOutlivesTerm, 307, "a command of SubmitInTerm is retried in a later term", "unit test: jepsen-style-tests/simulator/library/simulate_test.cc") \
  BUG(kRecoveryReusesIndexes, 308, "a recovered cluster continues with the next index of its log", "unit test: jepsen-style-tests/simulator/library/simulate_test.cc") \
  BUG(kUnsavedLogGrows, 309, "a member whose saves fail accepts entries without a limit", "unit test: jepsen-style-tests/simulator/library/simulate_test.cc") \
  /* The index of keys, and loading an engine. */ \
  BUG(kUnindexedTableIsEmpty, 310, "a key counts as absent although a table of an earlier run is not indexed yet", "durability") \
  BUG(kLoadedTableNotSynced, 311, "a snapshot is installed although its tables are not durable", "durability")
// clang-format on

namespace conclave {

enum class SeededBug : uint32_t {
  kNone = 0,
#define CONCLAVE_ENUMERATOR(name, number, description, checker) name = internal::HashBugName(#name),
  CONCLAVE_SEEDED_BUGS(CONCLAVE_ENUMERATOR)
#undef CONCLAVE_ENUMERATOR
};

struct SeededBugEntry {
  SeededBug bug = SeededBug::kNone;
  int number = 0;
  std::string name;              // the enumerator in kebab case: "vote-before-sync"
  std::string_view description;  // the bug, in one line
  std::string_view checker;      // the check that should find it
};

namespace internal {

struct SeededBugRow {
  SeededBug bug;
  int number;
  const char* enumerator;
  const char* description;
  const char* checker;
};

inline constexpr SeededBugRow kSeededBugRows[] = {
#define CONCLAVE_ROW(name, number, description, checker) \
  {SeededBug::name, number, #name, description, checker},
    CONCLAVE_SEEDED_BUGS(CONCLAVE_ROW)
#undef CONCLAVE_ROW
};

// Returns "vote-before-sync" for "kVoteBeforeSync".
inline std::string KebabCase(std::string_view enumerator) {
  std::string name;
  for (const char c : enumerator.substr(1)) {
    const bool capital = c >= 'A' && c <= 'Z';
    if (capital && !name.empty()) name += '-';
    name += capital ? static_cast<char>(c - 'A' + 'a') : c;
  }
  return name;
}

}  // namespace internal

// Returns all mutants, ordered by number.
inline std::span<const SeededBugEntry> SeededBugs() {
  static const std::vector<SeededBugEntry> entries = [] {
    std::vector<SeededBugEntry> all;
    for (const internal::SeededBugRow& row : internal::kSeededBugRows) {
      all.push_back(
          {row.bug, row.number, internal::KebabCase(row.enumerator), row.description, row.checker});
    }
    return all;
  }();
  return entries;
}

// Returns the mutant with this name or decimal number, or nothing if the table lacks it.
inline std::optional<SeededBug> FindSeededBug(std::string_view name_or_number) {
  for (const SeededBugEntry& entry : SeededBugs()) {
    const bool named = name_or_number == entry.name;
    if (named || name_or_number == std::to_string(entry.number)) return entry.bug;
  }
  return std::nullopt;
}

}  // namespace conclave
