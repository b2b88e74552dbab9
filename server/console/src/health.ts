// Decides from the members' status whether the member that serves the page has current data. Pure functions.
import type { Member, MemberStatus } from "./messages";
import { plural, showId } from "./words";

export interface Cluster {
  /** The member that serves the page. */
  own: MemberStatus | undefined;
  members: MemberStatus[];
  /** The leader that the own member knows of, or "0". */
  leader: string;
  revision: number;
  /** The highest revision that any member reported a few seconds ago. A member below it is lagging. */
  earlierRevision: number;
}

/** A reason why the member's data may be out of date. */
export interface Problem {
  /**
   * "isolated": the member reaches no quorum, and cannot know whether the others have one.
   * "no-quorum": too few members are left for the others to have one.
   */
  kind: "isolated" | "no-quorum" | "election" | "no-leader-here" | "unconfirmed" | "lagging" | "corrupt";
  title: string;
  text: string;
}

export function nameOf(member: Member): string {
  return member.name || `${showId(member.ID)} (not started yet)`;
}

export function ownName(now: Cluster | null): string {
  return now?.own ? nameOf(now.own.member) : "This member";
}

export function isVoter(of: MemberStatus): boolean {
  return !of.member.isLearner;
}

/** Returns true if the member is reachable. A member of an earlier release answers that it does not know the call. */
export function isThere(of: MemberStatus): boolean {
  return of.status !== undefined || /no such call between members/.test(of.error ?? "");
}

export function quorumOf(voters: number): number {
  return Math.floor(voters / 2) + 1;
}

/** Returns null if the member follows a leader and has caught up with it. */
export function problemOf(now: Cluster): Problem | null {
  if (now.leader === "0") return problemWithoutLeader(now);
  const name = ownName(now);
  const voters = now.members.filter(isVoter);
  const leader = now.members.find((of) => of.member.ID === now.leader);
  if (now.own?.status?.errors?.some((error) => error.startsWith(`memberID:${now.own?.member.ID} alarm:CORRUPT`))) {
    return { kind: "corrupt", title: `${name} is quarantined`, text: "Its data differs from that of the other members." };
  }
  if (now.revision < now.earlierRevision) {
    return { kind: "lagging", title: `${name} is behind`, text: "Other members have newer data." };
  }
  if (leader === now.own && voters.filter(isThere).length < quorumOf(voters.length)) {
    return { kind: "unconfirmed", title: `${name} gets no answer from a quorum`, text: "It may no longer be the leader." };
  }
  if (leader !== undefined && !isThere(leader)) {
    const text = `The last leader that it knows of is ${nameOf(leader.member)}.`;
    return { kind: "unconfirmed", title: `${name} gets no answer from the leader`, text };
  }
  return null;
}

function problemWithoutLeader(now: Cluster): Problem {
  const name = ownName(now);
  const witness = now.members.find((of) => of.status?.leader !== undefined && of.status.leader !== now.own?.member.ID);
  if (witness !== undefined) {
    const id = witness.status?.leader;
    const leader = now.members.find((of) => of.member.ID === id);
    return {
      kind: "no-leader-here",
      title: `${name} has lost contact with the leader`,
      text: `${nameOf(witness.member)} reports that ${leader ? nameOf(leader.member) : showId(id)} is the leader, so other members may still work.`,
    };
  }
  const voters = now.members.filter(isVoter);
  const quorum = quorumOf(voters.length);
  const reached = voters.filter(isThere).length;
  // The voters that have not said that they lack a leader could have one, if there are enough of them.
  const isLeaderless = voters.length > 0 && voters.filter((of) => of.status === undefined).length < quorum;
  if (reached >= quorum) {
    return {
      kind: "election",
      title: isLeaderless ? "The cluster has no leader" : `${name} has no leader`,
      text: "A quorum is reachable. An election normally takes a few seconds.",
    };
  }
  const count = `${name} reaches ${reached} of ${plural(voters.length, "voting member")}, and a quorum is ${quorum}.`;
  if (isLeaderless) return { kind: "no-quorum", title: "The cluster has lost its quorum", text: `${count} All writes fail.` };
  return {
    kind: "isolated",
    title: `${name} cannot reach a quorum`,
    text: `${count} Either it is cut off and the others still work, or they are down and the cluster has lost its quorum.`,
  };
}

export function lacksQuorum(problem: Problem | null): boolean {
  return problem?.kind === "isolated" || problem?.kind === "no-quorum";
}
