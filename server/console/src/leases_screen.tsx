// The list of leases with their TTLs and attached keys. Only the leases of the current page are read.
import type { JSX } from "preact";
import { useCallback, useState } from "preact/hooks";
import { call } from "./api";
import type { Bytes } from "./bytes";
import { showKey } from "./bytes";
import type { Lease } from "./leases";
import { findLeases, leaseFromHex, leaseToHex, readLease } from "./leases";
import { usePermissions } from "./permissions";
import { linkTo, route } from "./route";
import { messageOf, pauseAfter, useScan } from "./scan";
import { ScanStatus, usePages } from "./scan_view";
import { hasTree } from "./settings";
import { useAction, usePolling, useStore } from "./store";
import { DialogForm, Failure, Notice, TextField } from "./ui";
import { plural, showCount } from "./words";
import { ephemeralsOf, isTreeKey, sessionOfKey } from "./zookeeper_keys";
import { NodeLink, SessionLink } from "./zookeeper_view";

const READ_EVERY_MS = 2_000;
const LEASES_PER_PAGE = 25;
const KEYS_IN_ROW = 3;
const KEYS_PER_PAGE = 50;

export function LeasesScreen(): JSX.Element {
  const hex = useStore(route).params.get("id");
  return hex === null ? <LeaseList /> : <SingleLease key={hex} hex={hex} />;
}

function LeaseList(): JSX.Element {
  const may = usePermissions();
  const [query, setQuery] = useState("");
  const scan = useScan(useCallback(() => findLeases(may, query), [may, query]));
  const { shown, pager } = usePages(scan.found, LEASES_PER_PAGE, query);
  return (
    <>
      <div class="bar">
        <h1>Leases</h1>
        <TextField label="Lease ID or key prefix" value={query} onInput={setQuery} type="search" mono />
      </div>
      <Failure text={scan.error} />
      <ScanStatus scan={scan} keyScope=" with this prefix and all lease IDs" />
      {scan.completeAsOf !== null && scan.found.length === 0 && !scan.error && (
        <Notice mood="info" title={query ? "No lease matches this search" : "No leases found"} />
      )}
      {pager}
      {shown.length > 0 && <LeaseTable ids={shown.map((hex) => leaseFromHex(hex)!)} onRevoked={scan.restart} />}
    </>
  );
}

function SingleLease({ hex }: { hex: string }): JSX.Element {
  const id = leaseFromHex(hex);
  return (
    <>
      <div class="bar">
        <h1>Lease</h1>
        <a href={linkTo("leases")}>All leases</a>
      </div>
      {id === null ? <Failure text="A lease ID has 1 to 16 hexadecimal digits." /> : <LeaseTable ids={[id]} showsAllKeys />}
    </>
  );
}

function LeaseTable({ ids, showsAllKeys, onRevoked }: { ids: string[]; showsAllKeys?: boolean; onRevoked?: () => void }): JSX.Element {
  const [leases, setLeases] = useState(new Map<string, Lease>());
  const [error, setError] = useState("");
  const [revoking, setRevoking] = useState<Lease | null>(null);
  const read = async (signal: AbortSignal): Promise<void> => {
    const all = await Promise.all(ids.map((id) => readLease(id, true)));
    if (signal.aborted) return;
    setLeases(new Map(all.map((lease) => [lease.id, lease])));
    setError("");
    await pauseAfter(all.reduce((sum, lease) => sum + (lease.keys?.length ?? 0), 0));
  };
  usePolling((signal) => read(signal).catch((reason: unknown) => setError(messageOf(reason))), READ_EVERY_MS, [ids.join(), revoking]);
  return (
    <>
      <Failure text={error && `The leases below may be out of date. ${error}`} />
      <table class="cards leases">
        <thead>
          <tr>
            <th>Lease ID</th>
            <th>Granted TTL</th>
            <th>Remaining TTL</th>
            <th>Attached keys</th>
            <th>
              <span class="unseen">Actions</span>
            </th>
          </tr>
        </thead>
        <tbody>
          {ids.map((id) => (
            <tr key={id}>
              <th scope="row" class="mono">
                <a href={linkTo("leases", { id: leaseToHex(id) })}>{leaseToHex(id)}</a>
              </th>
              <LeaseCells lease={leases.get(id)} showsAllKeys={showsAllKeys ?? false} onRevoke={setRevoking} />
            </tr>
          ))}
        </tbody>
      </table>
      {revoking && <RevokeDialog lease={revoking} onRevoked={() => onRevoked?.()} onClose={() => setRevoking(null)} />}
    </>
  );
}

function LeaseCells(props: { lease: Lease | undefined; showsAllKeys: boolean; onRevoke: (lease: Lease) => void }): JSX.Element {
  const { lease } = props;
  const may = usePermissions();
  if (lease === undefined || lease.remainingTtl < 0) {
    return (
      <td colSpan={4} class="quiet">
        {lease ? "This lease has expired, was revoked, or never existed." : "Loading…"}
      </td>
    );
  }
  const canRevoke = lease.keys !== null && may.canRevoke(lease.keys);
  return (
    <>
      <td data-label="Granted TTL">{showCount(lease.grantedTtl)} s</td>
      <td data-label="Remaining TTL">{showCount(lease.remainingTtl)} s</td>
      <td data-label="Attached keys">
        {lease.keys === null && <span class="quiet">Includes keys that you cannot read</span>}
        {lease.keys && isSession(lease.keys) && <SessionNodes id={lease.id} keys={lease.keys} limit={KEYS_IN_ROW} />}
        {lease.keys && !isSession(lease.keys) && (props.showsAllKeys ? <PagedKeys keys={lease.keys} /> : <KeyList keys={lease.keys} limit={KEYS_IN_ROW} />)}
      </td>
      <td class="buttons">
        {canRevoke && (
          <button type="button" aria-label={`Revoke lease ${leaseToHex(lease.id)}`} onClick={() => props.onRevoke(lease)}>
            Revoke…
          </button>
        )}
      </td>
    </>
  );
}

const isSession = (keys: Bytes[]): boolean => hasTree.value && keys.some((key) => sessionOfKey(key) !== null);

/** Shows the keys of a ZooKeeper session as its ephemeral nodes, followed by any keys that etcd clients have attached. */
function SessionNodes({ id, keys, limit }: { id: string; keys: Bytes[]; limit: number }): JSX.Element {
  const paths = ephemeralsOf(keys);
  const others = keys.filter((key) => !isTreeKey(key));
  return (
    <div>
      ZooKeeper session <SessionLink id={id} /> with {plural(paths.length, "ephemeral node")}
      <ul class="attached-keys">
        {paths.slice(0, limit).map((path) => (
          <li key={path}>
            <NodeLink path={path} />
          </li>
        ))}
        {paths.length > limit && <li class="quiet">and {showCount(paths.length - limit)} more</li>}
      </ul>
      {others.length > 0 && <KeyList keys={others} limit={limit} />}
    </div>
  );
}

function KeyList({ keys, limit }: { keys: Bytes[]; limit: number }): JSX.Element {
  return (
    <ul class="attached-keys">
      {keys.length === 0 && <li class="quiet">None</li>}
      {keys.slice(0, limit).map((key) => (
        <li key={key} class="mono break">
          <a href={linkTo("keys", { key: showKey(key) })}>{showKey(key)}</a>
        </li>
      ))}
      {keys.length > limit && <li class="quiet">and {showCount(keys.length - limit)} more</li>}
    </ul>
  );
}

function PagedKeys({ keys }: { keys: Bytes[] }): JSX.Element {
  const { shown, pager } = usePages(keys, KEYS_PER_PAGE, "");
  return (
    <section>
      {pager}
      <KeyList keys={shown} limit={KEYS_PER_PAGE} />
    </section>
  );
}

function effectOfRevoking(keys: Bytes[]): string {
  if (isSession(keys)) return "This ends a ZooKeeper session, and deletes its ephemeral nodes.";
  return keys.length === 0 ? "No keys are attached to this lease." : `This deletes ${plural(keys.length, "attached key")}.`;
}

function RevokeDialog({ lease, onRevoked, onClose }: { lease: Lease; onRevoked: () => void; onClose: () => void }): JSX.Element {
  const action = useAction();
  const [keys, setKeys] = useState(lease.keys ?? []);
  const revoke = async (): Promise<void> => {
    const now = (await readLease(lease.id, true)).keys ?? [];
    const confirmed = new Set(keys);
    if (now.some((key) => !confirmed.has(key))) {
      setKeys(now);
      throw new Error("More keys have been attached to this lease. Check the list and confirm again.");
    }
    await call("lease/revoke", { ID: lease.id });
    onRevoked();
    onClose();
  };
  return (
    <DialogForm title={`Revoke lease ${leaseToHex(lease.id)}?`} submit="Revoke lease" danger action={action} onSubmit={revoke} onClose={onClose}>
      <p>
        {effectOfRevoking(keys)} The client that uses the lease loses its session, including its locks and leaderships.
      </p>
      {isSession(keys) ? <SessionNodes id={lease.id} keys={keys} limit={10} /> : keys.length > 0 && <KeyList keys={keys} limit={10} />}
    </DialogForm>
  );
}
