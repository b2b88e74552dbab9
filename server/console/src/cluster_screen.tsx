// How the cluster is, live.
import type { JSX } from "preact";
import { useRef, useState } from "preact/hooks";
import { call, memberUrl, silentSince } from "./api";
import { OtherConsoles } from "./banners";
import { cluster, consoleOf, lagOf, meaningOf, quotaPart, refreshCluster, refusal, showUse } from "./cluster";
import type { Cluster } from "./members";
import { isManaged, isReplica, isThere, isVoter, nameOf, ownName } from "./members";
import { AddMember, HowToJoin, MoveLeader, PromoteMember, RemoveMember } from "./member_dialogs";
import type { CatchUpProgress, Finding, Health, MemberStatus, WaitingNode } from "./messages";
import type { Reading } from "./metrics";
import { quantileOf, rateOf, readMetrics } from "./metrics";
import { usePermissions } from "./permissions";
import { hasTree, version } from "./settings";
import { DownloadSnapshot } from "./snapshot";
import { useAction, usePolling, useStore } from "./store";
import type { Mood } from "./ui";
import { Failure, Meter, Notice, Sign, WithCommands } from "./ui";
import { plural, showCount, showId, showRate, showSeconds, showSize, showSpan } from "./words";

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
  const unreachable = voters.filter((of) => !isThere(now, of)).length;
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
          {isManaged(now) && ` The target size is ${now.diagnosis.roster?.size}.`}
        </p>
      </section>
      {!isOutdated && <WaitingNodes nodes={now.diagnosis.roster?.waiting ?? []} />}
      {!isOutdated && <Live name={ownName(now)} />}
      {change?.kind === "snapshot" && <DownloadSnapshot now={now} onClose={close} />}
      {change?.kind === "add" && (isManaged(now) ? <HowToJoin onClose={close} /> : <AddMember now={now} onClose={close} />)}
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

/** From worst to best. */
const VERDICTS: Record<Health, { mood: Mood; title: string }> = {
  UNAVAILABLE: { mood: "bad", title: "The cluster is unavailable" },
  DEGRADED: { mood: "warn", title: "The cluster is degraded" },
  HEALTHY: { mood: "good", title: "The cluster is healthy" },
};

function Headline({ now }: { now: Cluster }): JSX.Element {
  const { health, checks } = now.diagnosis;
  const release = useStore(version);
  const leader = now.members.find((of) => of.member.ID === now.leader);
  const rankOf = (finding: Finding): number => Object.keys(VERDICTS).indexOf(finding.health);
  const findings = checks.flatMap((check) => check.findings ?? []).sort((a, b) => rankOf(a) - rankOf(b));
  const isEmergency = health === "UNAVAILABLE";
  return (
    <section class={isEmergency ? "headline emergency" : "headline"} role={isEmergency ? "alert" : undefined}>
      <h1>
        <Sign mood={now.staleness ? "bad" : VERDICTS[health].mood} />
        {now.staleness || VERDICTS[health].title}
      </h1>
      {now.staleness && (
        <p>
          <strong>This console may show stale data.</strong> <OtherConsoles now={now} />
        </p>
      )}
      <p>
        {leader && `${nameOf(leader.member)} is the leader. `}
        {ownName(now)} is at revision {showCount(now.revision)}
        {release && ` and runs Conclave ${release}`}.
      </p>
      {findings.map((finding) => (
        <FindingNotice key={`${finding.text} ${finding.alarm?.memberID}`} finding={finding} />
      ))}
    </section>
  );
}

function FindingNotice({ finding }: { finding: Finding }): JSX.Element {
  const action = useAction();
  const may = usePermissions();
  const disarm = async (): Promise<void> => {
    await call("maintenance/alarm", { action: "DEACTIVATE", ...finding.alarm });
    await refreshCluster();
  };
  return (
    <Notice mood={finding.severity === "CRITICAL" ? "bad" : "warn"} title={finding.text}>
      <p>
        <WithCommands text={finding.remedy} />
      </p>
      {finding.alarm && may.canAdminister && (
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
  if (isReplica(now, of)) return "Replica";
  return isVoter(of) ? "Follower" : "Learner";
}

function MemberRow(props: { now: Cluster; of: MemberStatus; onChange: ((change: Change) => void) | null }): JSX.Element {
  const { now, of, onChange } = props;
  const { member, status } = of;
  const isOwn = of === now.own;
  const address = consoleOf(member);
  const lag = status ? lagOf(status, now.members) : 0;
  const catchUp = now.diagnosis.catch_ups?.find((each) => each.member === member.ID);
  // Only the leader can hand over, so that is done where it serves the page.
  const mayLead = now.own?.member.ID === now.leader && !isOwn && isVoter(of) && isThere(now, of);
  return (
    <tr>
      <th scope="row">
        {isOwn || !address ? nameOf(member) : <a href={address}>{nameOf(member)}</a>}
        {isOwn && <small> this member</small>}
        <small class="mono id">{showId(member.ID)}</small>
      </th>
      <td data-label="Role">
        {isThere(now, of) ? <span class={`tag ${roleOf(now, of).toLowerCase()}`}>{roleOf(now, of)}</span> : <span class="tag bad">Unreachable</span>}
        {!isThere(now, of) && isReplica(now, of) && <small> replica</small>}
      </td>
      <td data-label="Addresses">
        <div>
          <Addresses label="client" urls={member.clientURLs} />
          <Addresses label="peer" urls={member.peerURLs} />
        </div>
      </td>
      <td data-label="Raft index">
        {status ? showCount(Number(status.raftIndex ?? 0)) : "–"}
        {catchUp ? <CatchUp name={nameOf(member)} progress={catchUp} /> : lag >= 100 && <small> {showCount(lag)} behind</small>}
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
          {!isVoter(of) && !isReplica(now, of) && <button type="button" onClick={() => onChange({ kind: "promote", of })}>Promote</button>}
          {mayLead && <button type="button" onClick={() => onChange({ kind: "lead", of })}>Make leader</button>}
          <button type="button" aria-label={`Remove ${nameOf(member)}`} onClick={() => onChange({ kind: "remove", of })}>
            Remove
          </button>
        </td>
      )}
    </tr>
  );
}

function CatchUp({ name, progress }: { name: string; progress: CatchUpProgress }): JSX.Element {
  const { total, percent = 0, seconds_left: left } = progress;
  if (!total) return <small> needs a snapshot</small>;
  return (
    <div>
      <Meter label={`Progress of ${name}`} part={percent / 100} mood="good" />
      <br />
      <small>
        {percent}%{left && `, ${showSpan(1000 * Number(left))} left`}
      </small>
    </div>
  );
}

function WaitingNodes({ nodes }: { nodes: WaitingNode[] }): JSX.Element | null {
  if (nodes.length === 0) return null;
  return (
    <section>
      <h2>Spares and waiting nodes</h2>
      <table class="cards">
        <thead>
          <tr>
            <th>Name</th>
            <th>State</th>
            <th>Addresses</th>
            <th>Reason</th>
          </tr>
        </thead>
        <tbody>
          {nodes.map((node) => (
            <tr key={`${node.name} ${node.peer_urls}`}>
              <th scope="row">{node.name}</th>
              <td data-label="State">
                {node.blocked ? <span class="tag bad">Blocked</span> : <span class="tag">{node.spare ? "Spare" : "Waiting"}</span>}
              </td>
              <td data-label="Addresses">
                <Addresses label="peer" urls={node.peer_urls} />
              </td>
              <td data-label="Reason">
                <span>
                  <WithCommands text={node.reason ?? ""} />
                </span>
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </section>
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
  const zooKeeper = series((a, b) => rateOf("zooKeeperWrites", a, b) + rateOf("zooKeeperOthers", a, b));
  // A write of a znode changes several keys, and etcd's metrics do not count ZooKeeper's reads.
  const showsTree = useStore(hasTree);
  const latest = (list: (number | null)[], show: (value: number) => string): string => {
    const value = list.findLast((item) => item !== null);
    return value == null ? "–" : show(value);
  };
  return (
    <section>
      <h2>Metrics of {name}</h2>
      {hasFailed && <p class="quiet">The page cannot read /metrics.</p>}
      <div class="tiles">
        <Tile label={showsTree ? "Key writes per second" : "Writes per second"} value={latest(writes, showRate)} series={writes} />
        <Tile label={showsTree ? "etcd reads per second" : "Reads per second"} value={latest(reads, showRate)} series={reads} />
        {showsTree && <Tile label="ZooKeeper requests/s" value={latest(zooKeeper, showRate)} series={zooKeeper} />}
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
