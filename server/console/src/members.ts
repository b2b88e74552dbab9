// The members of the cluster and their roles. Pure functions. The verdicts come from the member's diagnosis.
import type { Diagnosis, Member, MemberStatus } from "./messages";
import { showId } from "./words";

export interface Cluster {
  /** The member that serves the page. */
  own: MemberStatus | undefined;
  members: MemberStatus[];
  /** The leader that the own member knows of, or "0". */
  leader: string;
  revision: number;
  /** Why the own member's data may be out of date, or empty. */
  staleness: string;
  diagnosis: Diagnosis;
}

export function nameOf(member: Member): string {
  return member.name || `${showId(member.ID)} (not started yet)`;
}

export function ownName(now: Cluster | null): string {
  return now?.own ? nameOf(now.own.member) : "This member";
}

/** Returns true if the cluster was started with --join, and so admits and replaces its members itself. */
export function isManaged(now: Cluster): boolean {
  return now.diagnosis.roster?.size !== undefined;
}

/** Returns true if the member votes, or will as soon as it has caught up. */
export function isVoter(of: MemberStatus): boolean {
  return !of.member.isLearner;
}

export function isReplica(now: Cluster, of: MemberStatus): boolean {
  return now.diagnosis.roster?.replicas?.includes(of.member.ID) ?? false;
}

/** Returns true if the member is reachable. A member of an earlier release is, although it has no status. */
export function isThere(now: Cluster, of: MemberStatus): boolean {
  return !now.diagnosis.silent_members?.includes(of.member.ID);
}

export function quorumOf(voters: number): number {
  return Math.floor(voters / 2) + 1;
}
