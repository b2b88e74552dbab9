// How the cluster is, live.
import type { JSX } from "preact";
import { useRef, useState } from "preact/hooks";
import { call, memberUrl, silentSince } from "./api";
import { OtherConsoles } from "./banners";
import type { Advice } from "./cluster";
import { adviceOn, cluster, consoleOf, lagOf, meaningOf, quotaPart, refreshCluster, refusal, showUse } from "./cluster";
import type { Cluster, Problem } from "./health";
import { isThere, isVoter, lacksQuorum, nameOf, ownName, problemOf } from "./health";
import { AddMember, MoveLeader, PromoteMember, RemoveMember } from "./member_dialogs";
import type { MemberStatus } from "./messages";
import type { Reading } from "./metrics";
import { quantileOf, rateOf, readMetrics } from "./metrics";
import { usePermissions } from "./permissions";
import { version } from "./settings";
import { DownloadSnapshot } from "./snapshot";
import { useAction, usePolling, useStore } from "./store";
import { Failure, Meter, Notice, Sign } from "./ui";
import { plural, showCount, showId, showRate, showSeconds, showSize } from "./words";

const READ_EVERY_MS = 2_000;
const READINGS_MAX = 61;

type Change = { kind: "add" | "snapshot" } | { kind: "remove" | "promote" | "lead"; of: MemberStatus };

export function ClusterScreen(): JSX.Element {
  const now = useStore(cluster);
  const [change, setChange] = useState<Change | null>(null);
  const why = useStore(refusal);
  const isOutdated = useStore(silentSince) !== 0 || why !== "";
  const may = usePermissions();
  if (now === null) return why ? <Failure text={why} /> : <p class="quiet">Loading…</p>;
  const close = (): void => {
    setChange(null);
    void refreshCluster().catch(() => undefined);
  };
  const voters = now.members.filter(isVoter);
  const unreachable = voters.filter((of) => !isThere(of)).length;
  // Membership changes need a leader.
  const mayChange = may.canAdminister && now.leader !== "0" && !isOutdated;
  return (
    <>
      {isOutdated ? <UnknownStatus /> : <Headline now={now} />}
      <section>
        <div class="bar">
          <h2>{isOutdated ? "Members, as last reported" : "Members"}</h2>
          <div class="buttons">
            {may.isRoot && !isOutdated && <button type="button" onClick={() => setChange({ kind: "snapshot" })}>Download a snapshot</button>}
            {mayChange && <button type="button" onClick={() => setChange({ kind: "add" })}>Add a member</button>}
          </div>
        </div>
        <MemberTable now={now} onChange={mayChange ? setChange : null} />
        <p class="quiet">
          {meaningOf(voters.length)} {unreachable > 0 && `${unreachable} ${unreachable === 1 ? "is" : "are"} unreachable now.`}
        </p>
      </section>
      {!isOutdated && <Live name={ownName(now)} />}
      {change?.kind === "snapshot" && <DownloadSnapshot now={now} onClose={close} />}
      {change?.kind === "add" && <AddMember now={now} onClose={close} />}
      {change?.kind === "remove" && <RemoveMember now={now} of={change.of} onClose={close} />}
      {change?.kind === "promote" && <PromoteMember now={now} of={change.of} onClose={close} />}
      {change?.kind === "lead" && <MoveLeader of={change.of} onClose={close} />}
    </>
  );
}

function UnknownStatus(): JSX.Element {
  return (
    <section class="headline">
      <h1>
        <Sign mood="warn" />
        The cluster's status is unknown
      </h1>
    </section>
  );
}

function Headline({ now }: { now: Cluster }): JSX.Element {
  const problem = problemOf(now);
  const advice = adviceOn(now);
  const release = useStore(version);
  const leader = now.members.find((of) => of.member.ID === now.leader);
  const isHealthy = problem === null && advice.every((item) => item.mood === "info");
  const isBad = problem !== null || advice.some((item) => item.mood === "bad");
  const isEmergency = lacksQuorum(problem);
  return (
    <section class={isEmergency ? "headline emergency" : "headline"} role={isEmergency ? "alert" : undefined}>
      <h1>
        <Sign mood={isHealthy ? "good" : isBad ? "bad" : "warn"} />
        {problem?.title ?? (isHealthy ? "The cluster is healthy" : "The cluster needs attention")}
      </h1>
      {problem && <Remedy now={now} problem={problem} />}
      <p>
        {leader && `${nameOf(leader.member)} is the leader. `}
        {ownName(now)} is at revision {showCount(now.revision)}
        {release && ` and runs Conclave ${release}`}.
      </p>
      {advice.map((item) => (
        <AdviceNotice key={item.title} advice={item} />
      ))}
    </section>
  );
}

function Remedy({ now, problem }: { now: Cluster; problem: Problem }): JSX.Element {
  const name = ownName(now);
  if (!lacksQuorum(problem)) {
    return (
      <Notice mood="bad">
        <p>{problem.text} This console may show stale data.</p>
        <p>
          If this lasts, check the log of {name}, its disk, and the network between the members. <OtherConsoles now={now} />
        </p>
      </Notice>
    );
  }
  const missing = now.members.filter((of) => isVoter(of) && !isThere(of)).map((of) => nameOf(of.member)).join(", ");
  return (
    <>
      <p>
        <strong>{name} rejects writes, and its data may be stale.</strong> {problem.text}
      </p>
      <ol>
        <li>
          <strong>Check the unreachable members: {missing}.</strong> If they are running, repair the network between the peer URLs.
          {problem.kind === "isolated" && " If they have a leader, send your clients to them until then."} <OtherConsoles now={now} />
        </li>
        <li>
          <strong>If they are down, start them with their existing data directories.</strong> The cluster then recovers without losing data.
          Removing or adding members does not help, because that needs a quorum.
        </li>
        <li>
          <strong>Only if they are permanently lost,</strong> download a snapshot. Then restart the surviving member that has the highest raft
          index once with <code>--force-new-cluster</code>, or restore a backup. Recent writes can be lost. Never start the other members on
          their old data afterwards, because they could form a second cluster.
        </li>
      </ol>
    </>
  );
}

function AdviceNotice({ advice }: { advice: Advice }): JSX.Element {
  const action = useAction();
  const may = usePermissions();
  const disarm = async (): Promise<void> => {
    await call("maintenance/alarm", { action: "DEACTIVATE", ...advice.alarm });
    await refreshCluster();
  };
  return (
    <Notice mood={advice.mood} title={advice.title}>
      <p>{advice.text}</p>
      {advice.alarm && may.canAdminister && (
        <button type="button" disabled={action.busy} onClick={() => action.run(disarm)}>
          Disarm the alarm
        </button>
      )}
      <Failure text={action.error} />
    </Notice>
  );
}

/** `onChange` is null if the members cannot be changed. */
function MemberTable({ now, onChange }: { now: Cluster; onChange: ((change: Change) => void) | null }): JSX.Element {
  return (
    <table class="cards members">
      <thead>
        <tr>
          <th>Name</th>
          <th>Role</th>
          <th>Addresses</th>
          <th>Raft index</th>
          <th>DB size</th>
          <th>etcd API</th>
          {onChange && (
            <th>
              <span class="unseen">Changes</span>
            </th>
          )}
        </tr>
      </thead>
      <tbody>
        {now.members.map((of) => (
          <MemberRow key={of.member.ID} now={now} of={of} onChange={onChange} />
        ))}
      </tbody>
    </table>
  );
}

function roleOf(now: Cluster, of: MemberStatus): string {
  if (of.member.ID === now.leader || of.status?.leader === of.member.ID) return "Leader";
  return isVoter(of) ? "Follower" : "Learner";
}

function MemberRow(props: { now: Cluster; of: MemberStatus; onChange: ((change: Change) => void) | null }): JSX.Element {
  const { now, of, onChange } = props;
  const { member, status } = of;
  const isOwn = of === now.own;
  const address = consoleOf(member);
  const lag = status ? lagOf(status, now.members) : 0;
  // Only the leader can hand over, so that is done where it serves the page.
  const mayLead = now.own?.member.ID === now.leader && !isOwn && isVoter(of) && isThere(of);
  return (
    <tr>
      <th scope="row">
        {isOwn || !address ? nameOf(member) : <a href={address}>{nameOf(member)}</a>}
        {isOwn && <small> this member</small>}
        <small class="mono id">{showId(member.ID)}</small>
      </th>
      <td data-label="Role">
        {isThere(of) ? <span class={`tag ${roleOf(now, of).toLowerCase()}`}>{roleOf(now, of)}</span> : <span class="tag bad">Unreachable</span>}
      </td>
      <td data-label="Addresses">
        <div>
          <Addresses label="client" urls={member.clientURLs} />
          <Addresses label="peer" urls={member.peerURLs} />
        </div>
      </td>
      <td data-label="Raft index">
        {status ? showCount(Number(status.raftIndex ?? 0)) : "–"}
        {lag >= 100 && <small> {showCount(lag)} behind</small>}
      </td>
      <td data-label="DB size">
        {status ? (
          <span class="use">
            <Meter label={`Quota used by ${nameOf(member)}`} part={quotaPart(status)} /> {showUse(status)}
          </span>
        ) : (
          "–"
        )}
      </td>
      <td data-label="etcd API">{status?.version ?? "–"}</td>
      {onChange && (
        <td class="buttons end">
          {!isVoter(of) && <button type="button" onClick={() => onChange({ kind: "promote", of })}>Promote</button>}
          {mayLead && <button type="button" onClick={() => onChange({ kind: "lead", of })}>Make leader</button>}
          <button type="button" aria-label={`Remove ${nameOf(member)}`} onClick={() => onChange({ kind: "remove", of })}>
            Remove
          </button>
        </td>
      )}
    </tr>
  );
}

function Addresses({ label, urls = [] }: { label: string; urls: string[] | undefined }): JSX.Element {
  return (
    <>
      {urls.map((url) => (
        <div key={url} class="address">
          <small>{label}</small> <span class="mono">{url}</span>
        </div>
      ))}
    </>
  );
}

/** Rates and latencies of the member that serves the page. */
function Live({ name }: { name: string }): JSX.Element {
  const readings = useRef<Reading[]>([]);
  const [, render] = useState({});
  const [hasFailed, setHasFailed] = useState(false);
  usePolling(
    async (signal) => {
      const reading = await readMetrics(memberUrl("metrics"), signal).catch(() => null);
      if (signal.aborted) return;
      const last = readings.current[readings.current.length - 1];
      // A restarted member counts from 0 again.
      const earlier = reading !== null && last !== undefined && reading.values.cpu >= last.values.cpu ? readings.current : [];
      readings.current = reading === null ? [] : [...earlier, reading].slice(-READINGS_MAX);
      setHasFailed(reading === null);
      render({});
    },
    READ_EVERY_MS,
    [],
  );
  const all = readings.current;
  const last = all[all.length - 1];
  const before = all[all.length - 2];
  const series = (value: (before: Reading, after: Reading) => number | null): (number | null)[] =>
    all.slice(1).map((reading, i) => value(all[i]!, reading));
  const syncs = series((a, b) => quantileOf(0.99, a.syncs, b.syncs));
  const trips = series((a, b) => quantileOf(0.5, a.trips, b.trips));
  const writes = series((a, b) => rateOf("puts", a, b) + rateOf("deletes", a, b));
  const reads = series((a, b) => rateOf("reads", a, b));
  const events = series((a, b) => rateOf("events", a, b));
  const latest = (list: (number | null)[], show: (value: number) => string): string => {
    const value = list.findLast((item) => item !== null);
    return value == null ? "–" : show(value);
  };
  return (
    <section>
      <h2>Metrics of {name}</h2>
      {hasFailed && <p class="quiet">The page cannot read /metrics.</p>}
      <div class="tiles">
        <Tile label="Writes per second" value={latest(writes, showRate)} series={writes} />
        <Tile label="Reads per second" value={latest(reads, showRate)} series={reads} />
        <Tile label="Watch events per second" value={latest(events, showRate)} series={events} />
        <Tile label="WAL fsync, p99" value={latest(syncs, showSeconds)} series={syncs} />
        <Tile label="Peer round trip, p50" value={latest(trips, showSeconds)} series={trips} />
      </div>
      {last && (
        <p class="quiet">
          {plural(last.values.keys, "key")}, {plural(last.values.leases, "lease")}, {plural(last.values.watchers, "watcher")}.{" "}
          {showSize(last.values.memory)} of memory
          {before && `, ${Math.round(100 * rateOf("cpu", before, last))} % of a core`}.
        </p>
      )}
    </section>
  );
}

function Tile({ label, value, series }: { label: string; value: string; series: (number | null)[] }): JSX.Element {
  const most = Math.max(...series.map((item) => item ?? 0), 1e-9);
  const step = 120 / (READINGS_MAX - 2);
  const from = READINGS_MAX - 1 - series.length;
  const points = series.map((item, i) => `${((from + i) * step).toFixed(1)},${(29 - (27 * (item ?? 0)) / most).toFixed(1)}`);
  return (
    <div class="tile">
      <span>{label}</span>
      <strong>{value}</strong>
      <svg viewBox="0 0 120 30" preserveAspectRatio="none" aria-hidden="true">
        {points.length > 1 && <polyline points={points.join(" ")} />}
      </svg>
    </div>
  );
}
