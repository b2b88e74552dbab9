// What the console knows of the cluster: its member's latest diagnosis.
import { call, OTHER_RELEASE, Refused, signInWanted, user } from "./api";
import { adoptDrafts } from "./drafts";
import type { Cluster } from "./members";
import { nameOf, quorumOf } from "./members";
import type { Diagnosis, Member, MemberStatus, Status } from "./messages";
import { hasTree } from "./settings";
import { Store } from "./store";
import { compareNames, plural, showSize } from "./words";

/** A member counts as lagging if it lacks a revision that another member had this long ago. */
const LAG_MS = 1_500;
const SIGN_IN_WITHOUT_QUORUM = "This member cannot reach a quorum. Sign in to see its status and the steps to recover.";

/** null until the member has answered for the first time. */
export const cluster = new Store<Cluster | null>(null);
/** Why the member has refused to tell. */
export const refusal = new Store("");

/** The highest revision in each recent response. The first is the newest one that is at least LAG_MS old. */
const newest = [{ at: -Infinity, revision: 0 }];

function noteRevisions(members: MemberStatus[], askedAt: number): number {
  newest.push({ at: performance.now(), revision: Math.max(0, ...members.map((of) => Number(of.status?.header.revision ?? 0))) });
  while (newest[1] !== undefined && newest[1].at <= askedAt - LAG_MS) newest.shift();
  return newest[0]!.revision;
}

export async function refreshCluster(signal?: AbortSignal): Promise<void> {
  const askedAt = performance.now();
  const isAnonymous = user.value === null;
  let response: Diagnosis;
  try {
    response = await call<Diagnosis>("cluster/diagnosis", {}, signal);
    if (!response.health) throw new Refused(OTHER_RELEASE, 12);
  } catch (error) {
    if (error instanceof Refused) refusal.set(error.message);
    // This call needs no quorum, but a member rejects a caller only after the leader has confirmed that.
    if (error instanceof Refused && /timed out|has no leader/.test(error.message)) signInWanted.set(SIGN_IN_WITHOUT_QUORUM);
    throw error;
  }
  refusal.set("");
  hasTree.set(response.has_tree ?? false);
  signInWanted.set(""); // whoever may ask this has signed in, or need not
  if (isAnonymous) adoptDrafts();
  const members = response.members ?? [];
  members.sort((a, b) => compareNames(nameOf(a.member), nameOf(b.member)));
  const own = members.find((of) => of.member.ID === response.header.member_id);
  const revision = Number(response.header.revision ?? 0);
  // A single diagnosis cannot show this, because members always differ by a few revisions.
  const isBehind = revision < noteRevisions(members, askedAt);
  const staleness = response.staleness ?? (isBehind ? `${response.member} is behind` : "");
  cluster.set({ own, members, leader: own?.status?.leader ?? "0", revision, staleness, diagnosis: response });
}

/** The address of the member's own console; nothing if it has none that a browser could open. */
export function consoleOf(member: Member): string | undefined {
  const url = member.clientURLs?.find((text) => /^https?:\/\//.test(text));
  return url && URL.canParse(url) ? new URL("/console/", url).href : undefined;
}

/** Log entries that the cluster has agreed on and this member has not applied. */
export function lagOf(status: Status, all: MemberStatus[]): number {
  const newest = Math.max(...all.map((of) => Number(of.status?.raftIndex ?? 0)));
  return Math.max(0, newest - Number(status.raftAppliedIndex ?? 0));
}

/** 0 without a quota. */
export function quotaPart(status: Status | undefined): number {
  const quota = Number(status?.dbSizeQuota ?? 0);
  return quota > 0 ? Number(status?.dbSizeInUse ?? 0) / quota : 0;
}

export function showUse(status: Status): string {
  const quota = Number(status.dbSizeQuota ?? 0);
  const size = showSize(Number(status.dbSizeInUse ?? 0));
  return quota > 0 ? `${size} of ${showSize(quota)}` : size;
}

/** What a number of voters means, for those who are about to change it. */
export function meaningOf(voters: number): string {
  const spare = voters - quorumOf(voters);
  return `The quorum is ${quorumOf(voters)} of ${plural(voters, "voting member")}, so the cluster tolerates ${spare === 0 ? "no failure" : plural(spare, "failure")}.`;
}
