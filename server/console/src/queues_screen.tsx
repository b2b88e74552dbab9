// Shows the holders and the waiting candidates of elections, locks and semaphores.
import type { JSX } from "preact";
import { useCallback, useRef, useState } from "preact/hooks";
import type { Bytes } from "./bytes";
import { showKey, toText } from "./bytes";
import { cluster } from "./cluster";
import { prefixRange } from "./key_ranges";
import type { Lease } from "./leases";
import { leaseToHex, readLease } from "./leases";
import { usePermissions } from "./permissions";
import type { Place, Queue } from "./queues";
import { findQueues, readName, readQueue } from "./queues";
import { linkTo } from "./route";
import { messageOf, pauseAfter, useScan } from "./scan";
import { ScanStatus, usePages } from "./scan_view";
import { hasTree } from "./settings";
import { usePolling, useStore } from "./store";
import { Failure, Notice, TextField, WithCommands } from "./ui";
import { plural, showCount, showSize, showSpan } from "./words";

const READ_EVERY_MS = 2_000;
const QUEUES_PER_PAGE = 20;
/** The TTL is read for this many holders of a queue. The others link to their lease. */
const TTLS_PER_QUEUE = 5;

/** Records when this page first saw each holder, because the store has revisions but no timestamps. */
class Sightings {
  private queues = new Map<Bytes, Map<string, { at: number; fromStart: boolean }>>();

  note(queues: Queue[]): void {
    const before = this.queues;
    this.queues = new Map();
    for (const { name, places } of queues) {
      const known = before.get(name);
      const first = { at: Date.now(), fromStart: known === undefined };
      this.queues.set(name, new Map(places.filter((place) => place.holds).map(({ token }) => [token, known?.get(token) ?? first])));
    }
  }

  show(queue: Queue, place: Place): string {
    const sight = this.queues.get(queue.name)?.get(place.token);
    if (sight === undefined) return "";
    if (sight.fromStart) return `since before ${new Date(sight.at).toLocaleTimeString()}`;
    return `for ${showSpan(Date.now() - sight.at)}`;
  }
}

/** Reads the queues repeatedly. `queues` is null until these names have been read. */
function useQueues(names: Bytes[], sightings: Sightings): { queues: Queue[] | null; error: string } {
  const may = usePermissions();
  const [known, setKnown] = useState(new Map<Bytes, Queue>());
  const [error, setError] = useState("");
  const read = async (signal: AbortSignal): Promise<void> => {
    const queues = await Promise.all(names.map((name) => readQueue(name, may)));
    if (signal.aborted) return;
    sightings.note(queues);
    setKnown(new Map(queues.map((queue) => [queue.name, queue])));
    setError("");
    await pauseAfter(queues.reduce((sum, queue) => sum + queue.length, 0));
  };
  usePolling((signal) => read(signal).catch((reason: unknown) => setError(messageOf(reason))), READ_EVERY_MS, [JSON.stringify(names), may]);
  const queues = names.flatMap((name) => known.get(name) ?? []).filter((queue) => queue.length > 0);
  return { queues: queues.length > 0 || names.every((name) => known.has(name)) ? queues : null, error };
}

export function QueuesScreen(): JSX.Element {
  const may = usePermissions();
  const [query, setQuery] = useState("");
  const sightings = useRef(new Sightings()).current;
  const scan = useScan(useCallback(() => findQueues(may), [may]));
  const typed = readName(query);
  const isReadable = (name: Bytes): boolean => may.canRead(prefixRange(`${name}/`));
  const matching = scan.found.filter((name) => name.includes(typed));
  const { shown, pager } = usePages(matching.filter(isReadable), QUEUES_PER_PAGE, query);
  // A complete name is read directly, so that it does not depend on the search.
  const direct = typed !== "" && !matching.includes(typed) && isReadable(typed) ? [typed] : [];
  const { queues: read, error } = useQueues([...direct, ...shown], sightings);
  const queues = read?.filter((queue) => shown.includes(queue.name) || queue.places.some((place) => place.lease !== ""));
  const unreadable = matching.filter((name) => !isReadable(name)).length;
  const isEmpty = scan.completeAsOf !== null && queues?.length === 0 && pager === null && unreadable === 0;
  return (
    <>
      <div class="bar">
        <h1>Elections and locks</h1>
        <TextField label="Name" value={query} onInput={setQuery} type="search" mono />
      </div>
      <Failure text={error || scan.error} />
      <ScanStatus scan={scan} />
      <BlockingKeys />
      {hasTree.value && (
        <p class="quiet">
          The locks and elections of ZooKeeper clients are ephemeral nodes of their <a href={linkTo("zookeeper", { view: "sessions" })}>sessions</a>.
        </p>
      )}
      {isEmpty && !error && !scan.error && (
        <Notice mood="info" title={query ? "No election or lock matches this name" : "No elections or locks found"}>
          <p>
            To elect a leader or take a lock, use <code>conclavectl elect run</code>, <code>etcdctl lock</code> or a client library.
          </p>
        </Notice>
      )}
      {unreadable > 0 && <Notice mood="info">Not shown: {plural(unreadable, "name")} whose keys you can read only in part.</Notice>}
      {pager}
      {queues?.map((queue) => (
        <QueueCard key={queue.name} queue={queue} sightings={sightings} />
      ))}
    </>
  );
}

/** Shows the findings of the member's check "elections", which also covers the queues on other pages. */
function BlockingKeys(): JSX.Element {
  const findings = useStore(cluster)?.diagnosis.checks.find((check) => check.name === "elections")?.findings ?? [];
  return (
    <>
      {findings.map((finding) => (
        <Notice key={finding.text} mood="warn" title={finding.text}>
          <p>
            <WithCommands text={finding.remedy} />
          </p>
        </Notice>
      ))}
    </>
  );
}

function QueueCard({ queue, sightings }: { queue: Queue; sightings: Sightings }): JSX.Element {
  const holders = queue.places.filter((place) => place.holds);
  const kind = queue.kind === "semaphore" ? `semaphore for ${plural(queue.capacity, "holder")}` : queue.kind;
  const unread = queue.length - holders.length - (queue.waiting ?? 0);
  return (
    <section class="card" aria-label={showKey(queue.name)}>
      <div class="bar">
        <h2 class="mono break">
          <a href={linkTo("keys", { prefix: `${showKey(queue.name)}/` })}>{showKey(queue.name)}</a>
        </h2>
        <span class="quiet">{queue.waiting === null ? kind : `${kind}, ${showCount(queue.waiting)} waiting`}</span>
      </div>
      {holders.some((place) => place.lease === "") && (
        <Notice mood="warn">An older key under this prefix is not a candidate. Candidates wait for it until it is deleted.</Notice>
      )}
      {queue.mayBeSemaphore && (
        <Notice mood="info">
          If this is a semaphore, it can have more holders. To tell, you need read permission on the prefix{" "}
          <code>{showKey(queue.name)}.semaphore.</code>
        </Notice>
      )}
      <table class="cards">
        <thead>
          <tr>
            <th>{queue.kind === "election or lock" ? "Leader or holder" : "Holder"}</th>
            <th>Held</th>
            <th>Fencing token</th>
            <th>Lease TTL</th>
          </tr>
        </thead>
        <tbody>
          {holders.map((place, i) => (
            <tr key={place.key}>
              <th scope="row">
                <Candidate queue={queue} place={place} />
              </th>
              <td data-label="Held">{sightings.show(queue, place)}</td>
              <td data-label="Fencing token">{place.token}</td>
              <td data-label="Lease TTL">{place.lease !== "" && i < TTLS_PER_QUEUE ? <LeaseTtl id={place.lease} /> : "–"}</td>
            </tr>
          ))}
        </tbody>
      </table>
      {unread > 0 && <p class="quiet">Not shown: {plural(unread, queue.waiting === null ? "more key" : "more holder")}.</p>}
      <Waiters queue={queue} />
    </section>
  );
}

function Waiters({ queue }: { queue: Queue }): JSX.Element | null {
  const shown = queue.places.filter((place) => !place.holds);
  if (!queue.waiting || shown.length === 0) return null;
  return (
    <details>
      <summary>{plural(queue.waiting, "candidate waits", "candidates wait")}, oldest first</summary>
      <ol>
        {shown.map((place) => (
          <li key={place.key}>
            <Candidate queue={queue} place={place} />
          </li>
        ))}
        {queue.waiting > shown.length && <li>and {showCount(queue.waiting - shown.length)} more</li>}
      </ol>
    </details>
  );
}

function showValue(value: Bytes): string {
  return value.length > 200 ? showSize(value.length) : (toText(value) ?? showKey(value));
}

function Candidate({ queue, place }: { queue: Queue; place: Place }): JSX.Element {
  const keyLink = linkTo("keys", { key: showKey(place.key) });
  if (place.lease === "") {
    return (
      <>
        <a class="mono break" href={keyLink}>
          {showKey(place.key)}
        </a>{" "}
        <span class="tag bad">not a candidate</span>
      </>
    );
  }
  const value = queue.kind === "semaphore" ? "" : showValue(place.value);
  return (
    <>
      {value && <span class="break">{value} </span>}
      <a class="quiet" href={linkTo("leases", { id: leaseToHex(place.lease) })}>
        lease <span class="mono">{leaseToHex(place.lease)}</span>
      </a>
    </>
  );
}

function LeaseTtl({ id }: { id: string }): JSX.Element {
  const [lease, setLease] = useState<Lease | null>(null);
  usePolling(async () => setLease(await readLease(id, false).catch(() => null)), READ_EVERY_MS, [id]);
  if (lease === null) return <>–</>;
  return <>{lease.remainingTtl < 0 ? "expired" : `${lease.remainingTtl} of ${lease.grantedTtl} s left`}</>;
}
