// ZooKeeper's sessions with their ephemeral nodes, a page at a time.
import type { JSX } from "preact";
import { fromBase64 } from "./bytes";
import { ALL_KEYS } from "./key_ranges";
import { leaseFromHex, leaseToHex } from "./leases";
import { usePermissions } from "./permissions";
import { linkTo } from "./route";
import { Failure, Notice } from "./ui";
import { plural, showCount } from "./words";
import { NodeLink, SessionLink, showHex, useCursor, useZnodes } from "./zookeeper_view";

const SESSIONS_PER_PAGE = 25;
const EPHEMERALS_PER_PAGE = 50;

interface Session {
  id: string;
  timeout_ms?: number;
  has_ended?: boolean;
  ephemerals?: string[];
  next_path?: string;
}

interface Sessions {
  sessions?: Session[];
  next_id?: string;
  count?: string;
}

const showTimeout = ({ has_ended, timeout_ms = 0 }: Session): string =>
  has_ended ? "Ended. Its nodes are being deleted" : `${showCount(timeout_ms)} ms`;

export function SessionList(): JSX.Element {
  const { start, pager } = useCursor("0");
  const { answer, error } = useZnodes<Sessions>("sessions", { from_id: start, limit: SESSIONS_PER_PAGE });
  if (error) return <Failure text={error} />;
  if (!answer) return <p class="quiet">Loading…</p>;
  return (
    <>
      <p>
        <strong>{plural(Number(answer.count ?? 0), "session")}</strong>{" "}
        <span class="quiet">in the cluster. The four-letter command <code>cons</code> shows the addresses of a member's clients.</span>
      </p>
      {pager(answer.next_id)}
      {answer.sessions && (
        <table class="cards leases">
          <thead>
            <tr>
              <th>Session ID</th>
              <th>Timeout</th>
              <th>Ephemeral nodes</th>
            </tr>
          </thead>
          <tbody>
            {answer.sessions.map((session) => (
              <tr key={session.id}>
                <th scope="row">
                  <SessionLink id={session.id} />
                </th>
                <td data-label="Timeout">{showTimeout(session)}</td>
                <td data-label="Ephemeral nodes">
                  <Ephemerals session={session} more={session.next_path !== undefined} />
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
    </>
  );
}

export function SingleSession({ hex }: { hex: string }): JSX.Element {
  const id = leaseFromHex(hex.replace(/^0x/i, ""));
  return id === null || id === "0" ? <Failure text="A session ID has 1 to 16 hexadecimal digits, and is not 0." /> : <SessionCard id={id} />;
}

function SessionCard({ id }: { id: string }): JSX.Element {
  const { start, pager } = useCursor("");
  const { answer, error } = useZnodes<Sessions>("sessions", { id, from_path: start, limit: EPHEMERALS_PER_PAGE });
  const mayOpenLease = usePermissions().canRead(ALL_KEYS);
  if (error) return <Failure text={error} />;
  if (!answer) return <p class="quiet">Loading…</p>;
  const session = answer.sessions?.[0];
  if (session === undefined) return <Notice mood="info" title={`The session ${showHex(id)} has ended, or never existed`} />;
  return (
    <section class="card" aria-label="Session">
      <h2>
        Session <span class="mono">{showHex(id)}</span>
      </h2>
      <p>
        Timeout: {showTimeout(session)}. {mayOpenLease && <a href={linkTo("leases", { id: leaseToHex(id) })}>Open its lease</a>}
      </p>
      <h3>Ephemeral nodes</h3>
      {pager(session.next_path)}
      <Ephemerals session={session} more={false} />
    </section>
  );
}

function Ephemerals({ session, more }: { session: Session; more: boolean }): JSX.Element {
  return (
    <ul class="attached-keys">
      {!session.ephemerals && !more && <li class="quiet">None</li>}
      {session.ephemerals?.map((path) => (
        <li key={path}>
          <NodeLink path={fromBase64(path)} />
        </li>
      ))}
      {more && <li class="quiet">and more</li>}
    </ul>
  );
}
