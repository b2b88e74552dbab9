// What the console knows of the cluster, and what it advises.
import { call, Refused, signInWanted, user } from "./api";
import { adoptDrafts } from "./drafts";
import type { Cluster } from "./health";
import { isThere, lacksQuorum, nameOf, problemOf, quorumOf } from "./health";
import type { Member, MembersStatusResponse, MemberStatus, Status } from "./messages";
import { Store } from "./store";
import type { Mood } from "./ui";
import { compareNames, plural, showId, showSize } from "./words";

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
  let response: MembersStatusResponse;
  try {
    response = await call<MembersStatusResponse>("cluster/member/status", {}, signal);
  } catch (error) {
    if (error instanceof Refused) refusal.set(error.message);
    // This call needs no quorum, but a member rejects a caller only after the leader has confirmed that.
    if (error instanceof Refused && /timed out|has no leader/.test(error.message)) signInWanted.set(SIGN_IN_WITHOUT_QUORUM);
    throw error;
  }
  refusal.set("");
  signInWanted.set(""); // whoever may ask this has signed in, or need not
  if (isAnonymous) adoptDrafts();
  const members = response.members ?? [];
  members.sort((a, b) => compareNames(nameOf(a.member), nameOf(b.member)));
  const own = members.find((of) => of.member.ID === response.header.member_id);
  const revision = Number(response.header.revision ?? 0);
  cluster.set({ own, members, leader: own?.status?.leader ?? "0", revision, earlierRevision: noteRevisions(members, askedAt) });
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

export interface Advice {
  mood: Mood;
  title: string;
  text: string;
  /** An alarm that somebody can switch off once its cause is gone. */
  alarm?: { memberID: string; alarm: string };
}

const LAG_MAX = 10_000; // entries; beyond some thousands a member may need a snapshot

/** Returns the warnings about alarms, other members and the quota, the worst first. problemOf covers the own member. */
export function adviceOn(now: Cluster): Advice[] {
  const advice = adviceOnAlarms(now);
  // Without a quorum, a member cannot be replaced, and advice about single members would distract.
  for (const of of lacksQuorum(problemOf(now)) ? [] : now.members) {
    const name = nameOf(of.member);
    if (of.status === undefined && isThere(of)) {
      advice.push({ mood: "info", title: `${name} runs an earlier release`, text: "It cannot report its status to other members." });
    } else if (of.status === undefined) {
      const replace = now.leader === "0" ? "" : " If it is permanently lost, remove it and add a new member.";
      advice.push({
        mood: "warn",
        title: `${name} does not answer`,
        text: of.member.name
          ? `Check that its process is running and that this member can reach its peer URL.${replace}`
          : "It has been added but not started yet.",
      });
    } else if (of !== now.own && lagOf(of.status, now.members) > LAG_MAX) {
      advice.push({ mood: "warn", title: `${name} is behind`, text: "It is catching up, or its disk or network is too slow." });
    }
  }
  const used = quotaPart(now.own?.status);
  if (used > 0.8 && !advice.some((item) => item.alarm?.alarm === "NOSPACE")) {
    advice.push({
      mood: "warn",
      title: `The database uses ${Math.round(100 * used)} % of its quota`,
      text: "At 100 %, writes fail. Compact old revisions, delete keys, or raise --quota-backend-bytes.",
    });
  }
  const versions = new Set(now.members.flatMap((of) => of.status?.version ?? []));
  if (versions.size > 1) {
    advice.push({ mood: "info", title: "Members report different etcd API versions", text: [...versions].sort().join(", ") });
  }
  return advice;
}

function adviceOnAlarms(now: Cluster): Advice[] {
  const advice: Advice[] = [];
  for (const error of now.own?.status?.errors ?? []) {
    const match = /^memberID:(\d+) alarm:(\w+)/.exec(error);
    if (match === null) continue;
    const alarm = { memberID: match[1]!, alarm: match[2]! };
    const member = now.members.find((of) => of.member.ID === alarm.memberID);
    const name = member ? nameOf(member.member) : showId(alarm.memberID);
    if (alarm.alarm === "NOSPACE") {
      advice.push({
        mood: "bad",
        title: `${name} is out of space (NOSPACE alarm): writes fail`,
        text: "Compact old revisions, delete keys, free disk space, or raise --quota-backend-bytes. The alarm then clears automatically.",
        alarm,
      });
    } else {
      advice.push({
        mood: "bad",
        title: `The data of ${name} is corrupt (${alarm.alarm} alarm)`,
        text: "It copies the data from a healthy member automatically. If the alarm stays, replace the member.",
        alarm,
      });
    }
  }
  return advice;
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
