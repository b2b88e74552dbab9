// What a member may conclude from the status of the others.
import assert from "node:assert/strict";
import type { Cluster } from "../src/health";
import { problemOf } from "../src/health";

/** One character per member, the own member first: the leader that it reports, 0 for none, or - if it is unreachable. */
function clusterOf(leaders: string): Cluster {
  const members = [...leaders].map((leader, i) => ({
    member: { ID: String(i + 1), name: `m${i + 1}` },
    ...(leader === "-" ? {} : { status: { header: {}, ...(leader === "0" ? {} : { leader }) } }),
  }));
  return { own: members[0], members, leader: leaders[0]!, revision: 5, earlierRevision: 5 };
}

export function claimsOnlyWhatTheMemberKnows(): void {
  const titles = {
    "222": undefined,
    "22---": undefined,
    "11-": undefined,
    "1--": "m1 gets no answer from a quorum",
    "2-2": "m1 gets no answer from the leader",
    "0-2": "m1 has lost contact with the leader",
    "0--": "m1 cannot reach a quorum",
    "00---": "m1 cannot reach a quorum",
    "0-": "The cluster has lost its quorum",
    "00--": "The cluster has lost its quorum",
    "00-": "The cluster has no leader",
    "000": "The cluster has no leader",
  };
  for (const [leaders, title] of Object.entries(titles)) assert.equal(problemOf(clusterOf(leaders))?.title, title, leaders);
  assert.equal(problemOf({ ...clusterOf("222"), earlierRevision: 6 })?.title, "m1 is behind");
}
