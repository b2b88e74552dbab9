#include "base/seeded_bug.h"

#include <algorithm>
#include <array>
#include <string>

namespace conclave {
namespace {

using enum SeededBug;

struct Story {
  SeededBug bug = kNone;
  std::string_view description;
  std::string_view checker;
};

constexpr Story kStories[] = {
    // ---- Elections. ----
    {kVoteBeforeSync, "a vote leaves before it is on stable storage", "raft: left before durable"},
    {kCampaignBeforeSync, "a candidate asks for votes before its vote for itself is durable",
     "raft: left before durable"},
    {kVoteWrittenApart, "a new term is written first, the vote only with the next write",
     "raft: one vote per term"},
    {kVoteClearedOnStepDown, "whoever steps down forgets its vote though the term goes on",
     "raft: one vote per term"},
    {kVoteForStaleLog, "a vote goes to a candidate whose log is behind",
     "raft: leader completeness"},
    {kNoPreVoteLease, "members that hear a leader vote for whoever asks",
     "liveness: steady leader"},
    {kNoCheckQuorum, "a leader that hears from nobody goes on to lead",
     "liveness: progress of a healed core"},
    {kTransferToLaggard, "leadership is handed to a member before it holds the whole log",
     "raft: core"},
    // ---- Replication. ----
    {kOldTermCommitted, "entries of earlier terms are committed by counting them",
     "raft: commit without quorum"},
    {kMatchingSuffixTruncated, "an old request truncates what a newer one has brought",
     "raft: leader completeness"},
    {kConflictKept, "an entry that conflicts with the leader's is kept", "raft: log matching"},
    {kCommitNotClamped, "the commit index runs past the last entry known to match",
     "raft: state machine safety"},
    {kHeartbeatCommitNotClamped, "a heartbeat commits what is not known to match",
     "raft: state machine safety"},
    {kAckBeforeSync, "entries are acknowledged before they are on stable storage",
     "raft: left before durable"},
    {kAckedBeyondRequest, "entries are acknowledged that the request did not vouch for",
     "raft: log matching"},
    {kDurableKeptOnTruncation, "the durable index stays when the entries under it go",
     "raft: core"},
    {kDurableBehindRewrite, "an older write makes entries durable that a later one replaces",
     "raft: core"},
    {kLeaderCountsUnsynced, "the leader counts itself before its own write is durable",
     "raft: commit without quorum"},
    {kMatchOnSend, "the leader takes what it has sent for what the peer holds",
     "raft: commit without quorum"},
    {kLearnerCounted, "learners count for commits and rounds", "raft: commit without quorum"},
    {kLostAppendNotResent, "a request that was lost is not sent again",
     "liveness: members converge"},
    {kApplyBeforeDurable, "entries are applied before they are durable here", "raft: core"},
    {kCompactionTermLost, "the term of the last forgotten entry is not kept",
     "liveness: members converge"},
    {kProposalTakenInLaterTerm, "a leader takes proposals passed on in an earlier term",
     "revision oracle: applied once"},
    // ---- Linearizable reads. ----
    {kReadWithoutRound, "a leader answers reads without a quorum round", "linearizability"},
    {kStaleEchoCounted, "an answer to an earlier message counts for the round under way",
     "linearizability"},
    {kReadJoinsRoundUnderWay, "a read gets the index of a round that began before it",
     "linearizability"},
    {kReadBeforeOwnTermCommit, "a new leader reads before it has committed in its own term",
     "raft: core"},
    {kLeaseReadUnbounded, "a leader that heard a quorum lately by its own clock asks nobody",
     "linearizability"},
    {kReadIdReused, "read ids begin anew with every run of a member", "linearizability"},
    {kReadBeforeApplied, "a read is answered before its index is applied", "linearizability"},
    // ---- Disks. ----
    {kHardStateNotSynced, "a hard state without entries does not wait for its sync",
     "raft: left before durable"},
    {kAckedBySyncUnderWay, "a write is called durable by the sync that was under way before it",
     "raft: left before durable"},
    {kSegmentNameNotSynced, "the directory is not synced after a segment gets its name",
     "durability"},
    {kDamageTakenForTornTail, "damage in the middle of the log is cut off like a torn tail",
     "durability"},
    {kRecycledRecordsTaken, "records of a recycled segment's earlier life count",
     "durability: the log opens and holds what was written"},
    {kEngineNamesNotSynced, "the engine's tables and manifests lose their names in a crash",
     "durability: the engine opens"},
    {kLogReleasedBeforeFlush, "the log is let go before the engine has flushed",
     "durability: the log covers what the engine lacks"},
    {kAppliedIndexApart, "the applied index is written a drain later than the data", "state hash"},
    // ---- Proposals and apply. ----
    {kProposalRetriedUnknown, "a proposal whose outcome is unknown is made again",
     "revision oracle: applied once"},
    {kRequestIdReused, "request ids begin anew with every run of a member", "linearizability"},
    {kLateRefusalTrusted, "a refusal of an earlier attempt counts for the present one",
     "revision oracle: applied once"},
    {kCompareAtPropose, "compares are evaluated when proposed, not when applied",
     "linearizability"},
    {kLocalTimeInApply, "whether a lease exists depends on the member's own clock", "state hash"},
    {kRevisionReused, "a restarted member gives its last revision out again", "state hash"},
    {kCompactionOneTooMany, "compaction takes what the revision after the compacted one replaced",
     "revision oracle: reads of the past"},
    {kDeleteAtCompactionDropped, "compaction takes a delete of the compacted revision itself",
     "watch rules: complete"},
    // ---- Leases and locks. ----
    {kDeposedLeaderRevokes, "a deposed leader goes on to revoke leases",
     "lease rules: no early expiry"},
    {kLeaseClocksNotRestarted, "a leader goes on with the lease clocks of its last term",
     "lease rules: no early expiry"},
    {kExpiringLeaseRenewed, "a lease is renewed while its revoke is on the way",
     "lease rules: no early expiry"},
    {kKeepAliveWithoutRound, "a leader renews leases without asking whether it still leads",
     "lease rules: no early expiry"},
    {kRevokeMissesDrain, "a revoke misses keys that were attached in the same drain", "state hash"},
    {kLockNotRechecked,
     "a lock's holder goes on without checking that its lease lives (a client's)",
     "lock rules: fencing"},
    // ---- Watches. ----
    {kEventDuplicatedOnSync, "the events with which a watcher catches up come twice",
     "watch rules: unique"},
    {kEventLostOnSync, "a watcher one revision behind counts as synced", "watch rules: complete"},
    {kProgressAheadOfEvents, "progress is reported to a watcher that has not caught up",
     "watch rules: bookmarkable progress"},
    {kFilterIgnoredOnCatchUp, "filters do not hold while a watcher catches up",
     "watch rules: filters"},
    {kPrevKvMissingOnCatchUp, "events carry no previous record while a watcher catches up",
     "watch rules: prev_kv"},
    {kCompactedWatcherSkips, "a watcher overtaken by compaction goes on behind the gap",
     "watch rules: complete"},
    {kRevisionCutOnCatchUp, "a batch of catch-up ends in the middle of a revision",
     "watch rules: atomic per revision"},
    // ---- The log on disk. ----
    {kResetKeepsConflict, "entries that an installed snapshot replaced stay in the log",
     "raft: durability"},
    {kDroppedBeforeReset, "the segments before a reset go before it is durable",
     "raft: durability"},
    {kDamageTakenForComplete, "a log whose entries were lost to damage is taken for all there was",
     "durability"},
    {kHardStateBeforeDamage, "term and vote are taken from before the damage", "durability"},
    {kLossNotKept, "that entries were lost is forgotten with the next restart", "durability"},
    {kDamagedRecordsSkipped, "the log goes on behind damaged records as if they had not been",
     "durability: refused to start"},
    // ---- Snapshots in the store. ----
    {kConfigurationNotKept, "the store's position is written without its configuration",
     "raft: durability"},
    {kAdoptSkipsEvents, "watchers stay synced when a snapshot replaces the state",
     "watch rules: complete"},
    {kAdoptKeepsLeases, "the leases of before stay when a snapshot replaces the state",
     "raft: state machine safety"},
    {kSnapshotSwapUnsynced, "nothing is synced when a snapshot's engine becomes the live one",
     "raft: durability"},
    {kRemovedIdForgotten, "the id of a removed member can come back",
     "unit test: kvstore/store_seeded_bugs_test.cc"},
    {kSnapshotResumeSkipsRow, "a snapshot that is gone on with lacks the row after the last one",
     "snapshots: damaged"},
    // ---- The membership service. ----
    {kMemberChangeJudgedEarly, "a change of membership is judged before earlier ones are applied",
     "unit test: server/api/maintenance/membership_seeded_bugs_test.cc"},
    {kMemberChangeAskedAgain, "a change of membership whose outcome is unknown is asked for again",
     "membership: refused-addition"},
    {kUnstartedVoterCounted, "a voter that has never started counts for the quorum that is kept",
     "unit test: server/api/maintenance/membership_seeded_bugs_test.cc"},
    {kWipedMemberRejoins, "a member that lost its data comes back under its old id",
     "unit test: server/membership/startup/joining_seeded_bugs_test.cc"},
    // ---- Snapshots between members. ----
    {kSnapshotPositionLate, "a snapshot is said to stand where its source is by now",
     "check: failed"},
    {kSnapshotNotFlushed, "a snapshot takes the place of the state before it is durable",
     "fatal: ended itself"},
    {kSkippedProposalRetried, "a proposal that a snapshot may have skipped is made again",
     "revision oracle: applied once"},
    {kInstallNotMarked, "a state does not say that it has just come as a snapshot",
     "raft: durability"},
    {kSnapshotLogNotHeld, "the log is let go that a fetched snapshot is to be gone on from",
     "snapshots: held log"},
    // ---- Disk trouble. ----
    {kHungDiskEndured, "a member whose disk hangs goes on for ever", "disk: a hung disk endured"},
    {kFullDiskUntold, "a majority of full disks raises no alarm", "space: no alarm"},
    {kPutWithoutSpace, "puts are taken while a member is out of space", "space: put taken"},
    {kDeleteNeedsSpace, "deletes are refused while a member is out of space",
     "space: delete refused"},
    // ---- Membership, snapshots, loss. ----
    {kSecondChangeEarly, "a second change of membership begins before the first is committed",
     "raft: membership"},
    {kChangeBeforeOwnTermCommit,
     "a leader changes the membership before it has committed in its term", "raft: membership"},
    {kManyVotersAtOnce, "several voters come and go in one step", "raft: membership"},
    {kJointLeftEarly, "a joint configuration is left before it is committed", "raft: membership"},
    {kMatchingLogDropped, "a snapshot takes the place of a log that holds more",
     "raft: durability"},
    {kLostEntriesForgotten, "a member that lost entries votes as if it had never held them",
     "raft: leader completeness"},
    {kDiskStallIgnored, "a leader whose disk stalls goes on to lead",
     "liveness: a stalled leader leads on"},
    // ---- Machines. ----
    {kWipedMemberVotes, "a machine that lost its disk goes on as if it had never said anything",
     "raft: one vote per term"},
    // ---- Leader priority. ----
    {kPriorityNotTold, "a member does not tell its priority", "leadership: priority"},
    {kPreferredLaggard, "leadership goes to a preferred member that has not caught up",
     "unit test: raft/core/classical_bugs_elections_test.cc"},
    // ---- Lease checkpoints. ----
    {kLeaseCheckpointKept, "a renewal leaves the checkpoint of its lease for the next leader",
     "lease rules: no early expiry"},
    {kLeaseCheckpointNotApplied, "a new leader gives every lease its full TTL again",
     "lease rules: no late expiry"},
    {kLeaseCheckpointInherited, "a lease takes over the checkpoint of an earlier one of its id",
     "unit test: kvstore/store_seeded_bugs_test.cc"},
    // ---- The quota. ----
    {kKeptBytesOnlyGrow, "compaction does not bring down what counts for the quota",
     "space: never over"},
    {kQuotaAlarmKept, "an alarm for want of space stays on when there is room again",
     "space: never over"},
    {kQuotaIgnored, "a store goes on to grow beyond its quota", "space: quota passed"},
    // ---- Results of requests. ----
    {kResultNotConsulted, "a request is carried out each time that it comes under its id",
     "exactly-once: applied-twice"},
    {kResultsNotWritten, "the results of requests are kept in memory alone",
     "raft: state machine safety"},
    {kResultsNotInSnapshot, "a snapshot leaves the results of requests out",
     "raft: state machine safety"},
    {kResultsCountedFromStart, "every run of a member counts the results from zero",
     "state-hashes: state-diverged"},
    {kReusedIdAnswered, "a request gets the answer of another one that had its id",
     "exactly-once: reused-id-answered"},
    // ---- Ranges in pieces. ----
    {kRangeStreamNotPinned, "every chunk of a range stream is of the state at its own time",
     "unit test: server/api/kv/range_seeded_bugs_test.cc"},
    // ---- Diverged members. ----
    {kPutSpoiled, "now and then a put is applied without its value where its client waits",
     "integrity: diverged"},
    {kChainsNotCompared, "the leader does not compare the states of the members",
     "integrity: not fenced"},
    {kFencedServes, "a member whose state is known to be wrong goes on to answer from it",
     "integrity: served"},
    {kFencedCampaigns, "a member whose state is known to be wrong asks for votes",
     "unit test: server/stages/integrity_seeded_bugs_test.cc"},
    {kChainForgotten, "the sum over what was applied begins anew when a member starts",
     "integrity: diverged"},
    // ---- Records in memory. ----
    {kCacheMissesDelete, "the record cache keeps what a delete removed",
     "raft: state machine safety; watch-rules: watch-wrong-event"},
    // ---- Lost states. ----
    {kLostStateServed, "a member whose state is lost answers from what little it has",
     "unit test: server/stages/integrity_seeded_bugs_test.cc"},
    {kLostStateAppliedTo, "a member whose state is lost applies to what little it has",
     "check: failed"},
    // ---- Flushes. ----
    {kHistoryFlushedLast, "a flush makes the state durable before the history it belongs to",
     "state-hashes: state-diverged; watch-rules: watch-gap; watch-rules: watch-wrong-prev-kv"},
    {kBufferedDeleteMerged, "a delete and the put before it leave nothing of each other in memory",
     "integrity: diverged"},
    {kFullBufferForgotten, "a member whose write buffer was full applies nothing any more",
     "liveness: members converge"},
    // ---- Lookups that would wait. ----
    {kColdGetAnswered, "a get of a key that is not in memory is answered as if it were absent",
     "bank: wrong-accounts; lock-rules: lock-two-holders; revision-oracle: wrong-count"},
    {kColdPutApplied, "a put takes a record that is not in memory for absent",
     "raft: state machine safety"},
    {kColdReadForgotten, "a member that has waited for the disk once applies nothing any more",
     "liveness: a healed core does not serve; lease-rules: lease-late-expiry"},
    {kPassedOverEventsMissed, "recent events have a gap where nobody was watching",
     "check: failed"},
    {kSnapshotLogLetGoEarly, "the log is let go once a member holds the state, though it is behind",
     "unit test: server/stages/snapshot_seeded_bugs_test.cc"},
    {kRefusedWindowReopened, "a window is as wide as before once what ran ahead has been refused",
     "unit test: raft/core/classical_bugs_replication_test.cc"},
    // ---- Calls on I/O lanes. ----
    {kRelayedEndUntold, "a service is not told that a call of an I/O lane is over",
     "unit test: server/lanes/lanes_seeded_bugs_test.cc"},
    {kRelayedRoomUntold, "a service is not told that a client of an I/O lane has room again",
     "unit test: server/lanes/lanes_seeded_bugs_test.cc"},
    {kHeldMessageOvertaken, "what a client sends overtakes what was held while reading was paused",
     "unit test: server/lanes/lanes_seeded_bugs_test.cc"},
    // ---- Reads of the past. ----
    {kOwnPointerFollowed, "a key deleted at the revision that is read is still there",
     "revision oracle: reads of the past"},
    // ---- Changes of a drain. ----
    {kChangeOutOfOrder, "a range amid a drain misses what changed after the range before it",
     "revision oracle: counts; raft: state machine safety"},
    // ---- Long ranges on two lanes. ----
    {kFirstKeyReadTwice, "a range has the key twice at which a second lane has begun to read",
     "unit test: server/api/kv/range_seeded_bugs_test.cc"},
    {kPutOfOtherSizeNotTold, "a range that is answered as it is read announces an old size",
     "unit test: kvstore/store_seeded_bugs_test.cc"},
    // ---- What other members say. ----
    {kEarlierPreVoteCounted, "what a pre-vote was granted counts for the next attempt as well",
     "unit test: raft/core/classical_bugs_elections_test.cc"},
    {kFaultOverlooked, "a message that no sound member can have sent is taken for true",
     "check: failed"},
    {kPayloadNotChecked, "an entry that nobody can apply enters the log",
     "fatal: ended itself; raft: refused"},
    {kChangeAnsweredEarly, "a follower answers a change before its own member list has it",
     "unit test: server/api/maintenance/membership_seeded_bugs_test.cc"},
    // ---- When clients are served. ----
    {kServedBeforeCaughtUp, "a member that joins answers before it has what was committed",
     "membership: served too early"},
    {kLeaseOutlivesLeaders, "each new leader gives a lease its full TTL, however often they change",
     "leases: outlives leaders"},
    // ---- Compaction of revisions. ----
    {kOvertakenRevisionSkipped,
     "a compaction that overtakes another never removes the deletes that one had looked at last",
     "compaction: dead history"},
    // ---- Reads by comparison. ----
    {kComparesAnsweredLocally, "a transaction of comparisons alone is answered from local state",
     "linearizability; revision oracle: stale reads"},
    // ---- Answers that have begun. ----
    {kBegunRangeNotKept, "a range ends amid its message when its revision is compacted",
     "unit test: server/api/kv/range_seeded_bugs_test.cc"},
    // ---- What a failed sync leaves. ----
    {kReadBackTrusted, "what a start reads at the end of the log counts as being on the disk",
     "durability"},
    // ---- The client's elections and locks. ----
    {kHorizonFromAnswer,
     "a session's time counts from when an answer came, not from when it was asked for",
     "unit test: jepsen-style-tests/simulator/tests/recipes_seeded_bugs_test.cc"},
    {kOwnKeyNotReadAgain,
     "a candidate leads once the key before its own is gone, whatever became of its own",
     "lock-rules"},
    {kSessionNotLookedAt, "a candidate is told that it leads though its session may have ended",
     "unit test: jepsen-style-tests/simulator/tests/recipes_seeded_bugs_test.cc"},
    {kDeadLeaderObserved, "an observer goes on naming a leader whose key is gone",
     "unit test: jepsen-style-tests/simulator/tests/recipes_seeded_bugs_test.cc"},
    {kReleaseNotRepeated, "a release whose answer is lost is not sent again",
     "unit test: jepsen-style-tests/simulator/tests/recipes_seeded_bugs_test.cc"},
    {kCampaignOutlivesSession, "a candidate whose session has ended does not stand again",
     "unit test: jepsen-style-tests/simulator/tests/recipes_seeded_bugs_test.cc"},
    {kSpaceNotWaitedFor, "a candidate gives up if the store has no room for its key",
     "unit test: jepsen-style-tests/simulator/tests/recipes_seeded_bugs_test.cc"},
    // ---- Dynamic configuration. ----
    {kConfigReadInParts, "a reader joins a document with the layers that it read before",
     "config-rules"},
    {kConfigSchemaIgnored, "a reader takes a document that breaks its schema", "config-rules"},
    {kConfigPublishedBlindly, "a publish does not see that somebody was faster", "config-rules"},
    {kStagePlaceMoves, "who takes part in a roll-out changes with each of its steps",
     "unit test: jepsen-style-tests/simulator/tests/config_seeded_bugs_test.cc"},
    {kStageOutlivesItsBase, "readers take a staged text though its document was changed by hand",
     "unit test: jepsen-style-tests/simulator/tests/config_seeded_bugs_test.cc"},
    {kConductorForgets, "a new conductor does not count what was reported before it was elected",
     "unit test: jepsen-style-tests/simulator/tests/config_seeded_bugs_test.cc"},
    {kStageWithoutEvidence, "a rollout advances although no instance has tried the change",
     "unit test: jepsen-style-tests/simulator/tests/config_seeded_bugs_test.cc"},
    {kUnaffectedIsEvidence, "an instance whose value does not change is evidence for a rollout",
     "unit test: jepsen-style-tests/simulator/tests/rollout_evidence_test.cc"},
    {kStageWithoutLastCheck, "a stage advances without a health check at its end",
     "unit test: jepsen-style-tests/simulator/tests/rollout_evidence_test.cc"},
    {kStoppedRolloutUnguarded, "failures do not abandon a rollout that has stopped for evidence",
     "unit test: jepsen-style-tests/simulator/tests/cluster_rollout_test.cc"},
    // ---- Users and permissions. ----
    {kJudgedOnArrivalOnly, "a write is judged by the member that was asked, and not when applied",
     "permission-rules"},
    {kOldRightsKept, "what a user might do before its role was changed is what it may do",
     "permission-rules"},
    {kPreviousNotJudged, "who may write a key is told what it held, too", "permission-rules"},
    {kSignInOutlivesPassword, "who has signed in goes on after the password was changed",
     "permission-rules"},
    {kSignInByOldPassword, "a password that is changed while it is compared still gets a token",
     "permission-rules"},
    {kLaggardsRefusalFinal, "a member refuses by what it knows, however far it lags behind",
     "permission-rules"},
    // ---- Flow control. ----
    {kUncommittedDefers, "a follower defers entries because of a backlog that is not committed",
     "liveness"},
    {kRevokedLeaseRenewed, "a leader renews a lease whose revoke is committed but not applied",
     "unit test: server/stages/flow_control_test.cc"},
    // ---- Permissions of watches. ----
    {kWatchOutlivesPermission, "a watch continues after its user has lost the permission",
     "permission-rules"},
    // ---- Snapshots for clients. ----
    {kSnapshotOfManyRevisions, "every piece of a saved snapshot is of the state at its own time",
     "backup-rules: lost-record"},
    // ---- Who waits through a member. ----
    {kTurnBeforeOthersLeave, "a lock is given before the key ahead of its own is gone",
     "lock-rules"},
    {kPlaceOfLaterCallRemoved, "a call that was given up removes the key of the one after it",
     "lock-rules"},
    // ---- Value files. ----
    {kValueFileNotSynced, "tables point into a value file that is not durable",
     "fatal: ended itself"},
    {kValueFileRemovedEarly, "a value file is removed while the stored list still names it",
     "durability"},
    {kLiveValueNotCopied, "the collector drops a live value and leaves a dangling pointer",
     "fatal: ended itself"},
    // ---- Request ids of users. ----
    {kUsersShareRequestIds, "a write is rejected because another user has used its request id",
     "exactly-once: other-users-id"},
    // ---- Forming, healing, replicas. ----
    {kSilenceCountsAsEmpty, "a node that does not respond counts as one without data",
     "unit test: jepsen-style-tests/simulator/forming/forming_test.cc"},
    {kMemberIdReused, "a node that lost its disk rejoins under its old ID",
     "unit test: jepsen-style-tests/simulator/forming/forming_test.cc"},
    {kUnformedClusterServes, "a cluster serves clients before it has all its voters",
     "unit test: jepsen-style-tests/simulator/forming/forming_test.cc"},
    {kRemovedWithoutSpare, "an unreachable voter is removed although no spare is waiting",
     "unit test: jepsen-style-tests/simulator/forming/forming_test.cc"},
    {kReplicaSkipsReadIndex, "a replica serves a linearizable read without asking the leader",
     "linearizability"},
    {kReplicaRaisesNoSpace, "a replica with a full disk stops the writes of the whole cluster",
     "space: replica alarm"},
    {kCopyActsAsMember, "a copy of a member's data starts and is accepted at any address",
     "unit test: jepsen-style-tests/simulator/forming/identity_test.cc"},
    {kDiallingClusterJoined, "a node without data joins any cluster that dials it",
     "unit test: jepsen-style-tests/simulator/forming/identity_test.cc"},
    {kRollbackForgotten, "a member that has detected a rolled-back disk votes after a restart",
     "unit test: jepsen-style-tests/simulator/forming/identity_test.cc"},
    {kReplicaJoinsEmptyCluster, "a replica gives up its data for a cluster that was created empty",
     "unit test: jepsen-style-tests/simulator/forming/identity_test.cc"},
    {kFailedMultiKept, "a failed multi keeps the changes of its first parts",
     "zookeeper: failed-write-applied"},
    {kExpiryForgetsParents, "the end of a session deletes its nodes like ordinary keys",
     "zookeeper: malformed-reply"},
    {kOldConnectionWrites, "a write of a connection takes effect after its session has moved",
     "zookeeper: late-write"},
    {kReadOvertakesWrite, "a read is served before an earlier write of its connection is applied",
     "zookeeper: reply-out-of-turn"},
    {kUnknownWriteRepeated, "a write whose outcome is unknown is proposed again",
     "zookeeper: failed-write-applied"},
    {kReplyBeforeNotification,
     "the reply to a write is sent before the notifications that precede it",
     "zookeeper: late-event"},
    {kMissedEventNotSent, "setWatches only sets a watch whose event the client has missed",
     "zookeeper: lost-event"},
    {kConnectionOutlivesSnapshot,
     "a connection stays open although a snapshot has skipped its events", "zookeeper: lost-event"},
    {kReplyWithoutRenewal, "a member answers a client whose session it cannot renew",
     "zookeeper: early-expiry"},
    {kCloseAnsweredEarly, "closeSession is answered while the session still has nodes",
     "zookeeper: survived-close"},
    {kLargeDeleteKeepsCache, "the record cache keeps the keys that a large command deleted",
     "integrity: diverged"},
    {kLargeDeleteNotWatched, "watchers miss the last key of a large command",
     "watch-rules: watch-gap"},
    {kLargeRevokeKeepsLease, "a lease with many keys survives its revoke in memory",
     "integrity: diverged"},
    {kRepairNotVerified, "a repair stores a peer's copy of a value without checking its hash",
     "scrub"},
    {kScrubSkipsValues, "the scrubber does not read the values in value files", "scrub"},
    {kTimerLeaseRestarts, "a timer lease has no more checkpoints than any other lease",
     "leases: timer restarted"},
    {kRolloutNotTakenOver, "a new leader does not continue the rollouts that are under way",
     "config: config-stuck"},
    {kLateFrameNotCovered, "a late notification is sent before the session's lease covers it",
     "zookeeper: early-expiry"},
    {kHungClientRenewed, "notifications keep the session of a hung client alive",
     "zookeeper: late-expiry"},
    {kEchoConfirmsLaterRounds, "the echo of one quorum round confirms the later ones too",
     "raft: read index"},
    {kRequestConfirmsOtherReads, "a follower's read request confirms the reads of other members",
     "raft: read index"},
    {kLearnerRequestConfirms, "a learner's read request counts as a voter's", "raft: read index"},
    {kRequestConfirmsMinority,
     "the leader and one follower confirm a read without being a majority", "raft: read index"},
    {kRequestIgnoresOldVoters, "a follower's read request is checked against the new voters only",
     "unit test: raft/core/classical_bugs_reads_test.cc"},
    {kRequestBeforeOwnTermCommit,
     "a new leader answers a follower before it has committed in its term", "raft: read index"},
    {kLargeDeleteKeepsLeaseKey, "a lease remembers a key that a large delete has removed",
     "check: failed"},
    {kIndexServesLaterReads, "a read index also serves reads that arrived after it was requested",
     "linearizability"},
    {kReturnedKeyIgnored, "the scrubber ignores a deleted key that has returned", "scrub"},
    {kMinorityRaisesNoSpace, "one voter's full disk stops the writes of a healthy majority",
     "space: minority alarm"},
    {kSuccessorIgnored, "voters serve beside the cluster that has replaced theirs",
     "unit test: jepsen-style-tests/simulator/forming/recovery_test.cc"},
    {kHistoriesNotCompared, "a member follows another history that has its cluster ID",
     "unit test: jepsen-style-tests/simulator/forming/recovery_test.cc"},
    {kOtherHistoryDeleted, "a node deletes its kept copy of another history",
     "unit test: jepsen-style-tests/simulator/forming/recovery_test.cc"},
    {kShortLogAccepted, "a member votes although a peer has seen it with a longer log",
     "unit test: jepsen-style-tests/simulator/forming/recovery_test.cc"},
    {kTransferStopsSnapshots, "a leader saves no snapshot while a follower fetches one",
     "unit test: jepsen-style-tests/simulator/library/simulate_test.cc"},
    {kSupersededEntriesKept, "entries stay in the apply queue after a snapshot has replaced them",
     "unit test: jepsen-style-tests/simulator/library/simulate_test.cc"},
    {kCorruptSnapshotResent, "a corrupt snapshot file is sent again instead of being replaced",
     "unit test: jepsen-style-tests/simulator/library/simulate_test.cc"},
    {kVoterBeforeRestore, "a new member becomes a voter while its Restore is only queued",
     "unit test: jepsen-style-tests/simulator/library/simulate_test.cc"},
    {kFounderDoesNotListen, "an empty founder serves before its cluster can dial it",
     "unit test: jepsen-style-tests/simulator/library/simulate_test.cc"},
    {kEarlierDataIgnored, "emptied founders keep serving after a peer reports their earlier data",
     "unit test: jepsen-style-tests/simulator/library/simulate_test.cc"},
    {kAppliedIndexForgotten, "a member that restarts alone shows only its last snapshot",
     "unit test: jepsen-style-tests/simulator/library/simulate_test.cc"},
    {kConfigEventsInParts, "a reader applies the events of a revision before all have arrived",
     "config-rules"},
};

#define CONCLAVE_NAME(name, number) std::string_view(#name),
constexpr std::string_view kEnumerators[] = {CONCLAVE_SEEDED_BUGS(CONCLAVE_NAME)};
#undef CONCLAVE_NAME
#define CONCLAVE_BUG(name, number) name,
constexpr SeededBug kBugs[] = {CONCLAVE_SEEDED_BUGS(CONCLAVE_BUG)};
#undef CONCLAVE_BUG

constexpr size_t kBugCount = std::size(kBugs);
static_assert(std::equal(std::begin(kStories), std::end(kStories), std::begin(kBugs),
                         std::end(kBugs),
                         [](const Story& story, SeededBug bug) { return story.bug == bug; }),
              "one story for each bug, in the order of the list");

// "kVoteBeforeSync" is vote-before-sync.
std::string KebabCase(std::string_view enumerator) {
  std::string name;
  for (const char c : enumerator.substr(1)) {
    const bool capital = c >= 'A' && c <= 'Z';
    if (capital && !name.empty()) name += '-';
    name += capital ? static_cast<char>(c - 'A' + 'a') : c;
  }
  return name;
}

}  // namespace

std::span<const SeededBugEntry> SeededBugs() {
  static const auto names = [] {
    std::array<std::string, kBugCount> all;
    std::transform(std::begin(kEnumerators), std::end(kEnumerators), all.begin(), KebabCase);
    return all;
  }();
  static const auto entries = [] {
    std::array<SeededBugEntry, kBugCount> all;
    for (size_t i = 0; i < kBugCount; ++i) {
      all[i] = {kStories[i].bug, names[i], kStories[i].description, kStories[i].checker};
    }
    return all;
  }();
  return entries;
}

std::optional<SeededBug> FindSeededBug(std::string_view name_or_number) {
  for (const SeededBugEntry& entry : SeededBugs()) {
    const bool named = name_or_number == entry.name;
    if (named || name_or_number == std::to_string(static_cast<int>(entry.bug))) return entry.bug;
  }
  return std::nullopt;
}

}  // namespace conclave
