// One znode with its data, Stat and ACL, and a page of its children.
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import type { Bytes } from "./bytes";
import { fromBase64, readKey, showKey, toBase64 } from "./bytes";
import { prefixRange, singleKey } from "./key_ranges";
import type { Permissions } from "./permissions";
import { usePermissions } from "./permissions";
import { goTo } from "./route";
import { Failure, Notice, TextField } from "./ui";
import { ValueView } from "./value_view";
import { showCount, showSize, showSpan } from "./words";
import { childPath, DATA_KEYS, showPermissions } from "./zookeeper_keys";
import { NodeLink, SessionLink, showHex, useCursor, useZnodes } from "./zookeeper_view";

const CHILDREN_PER_PAGE = 50;

/** The gateway leaves out fields that are zero. */
interface Stat {
  czxid?: string;
  mzxid?: string;
  pzxid?: string;
  ctime?: string;
  mtime?: string;
  version?: number;
  cversion?: number;
  aversion?: number;
  ephemeral_owner?: string;
  data_length?: number;
  num_children?: number;
  kind?: "EPHEMERAL" | "CONTAINER" | "TTL";
  ttl_ms?: string;
}

interface Znode {
  stat?: Stat;
  acl?: { permissions?: number; scheme?: string; id?: string }[];
  data?: string;
  is_data_null?: boolean;
  children?: { name: string; stat?: Stat }[];
  next?: string;
}

const mayList = (may: Permissions, path: Bytes): boolean => may.canRead(prefixRange(`zk${childPath(path, "")}`));
const mayOpen = (may: Permissions, path: Bytes): boolean => may.canRead(singleKey(`zk${path}`)) || mayList(may, path);
const withoutFinalSlash = (path: string): string => path.replace(/(?!^)\/$/, "");

function showKind({ kind, ttl_ms }: Stat): string {
  if (kind === "TTL") return `TTL of ${showSpan(Number(ttl_ms ?? 0))}`;
  return kind === undefined ? "Persistent" : { EPHEMERAL: "Ephemeral", CONTAINER: "Container" }[kind];
}

function showMoment(ms = "0"): string {
  const time = new Date(Number(ms));
  return ms === "0" || Number.isNaN(time.getTime()) ? ms : time.toLocaleString(undefined, { dateStyle: "medium", timeStyle: "medium" });
}

export function NodeView({ path }: { path: Bytes }): JSX.Element {
  const may = usePermissions();
  const [typed, setTyped] = useState(showKey(path));
  const open = (event: Event): void => {
    event.preventDefault();
    goTo("zookeeper", { path: withoutFinalSlash(typed) });
  };
  const parents = [...path.matchAll(/\/(?=.)/gs)].map((match) => path.slice(0, match.index) || "/");
  return (
    <>
      <form class="znode-path" onSubmit={open}>
        <TextField label="Path" value={typed} onInput={setTyped} mono />
        <button type="submit">Open</button>
      </form>
      {parents.length > 0 && (
        <p class="usage-parents">
          Up to: {parents.map((parent) => <NodeLink key={parent} path={parent} />)}
        </p>
      )}
      {mayOpen(may, path) || !path.startsWith("/") ? <ReadableNode path={path} /> : <ReadablePaths may={may} />}
    </>
  );
}

function ReadablePaths({ may }: { may: Permissions }): JSX.Element {
  const starts = may.readableIn(DATA_KEYS).map(({ from }) => withoutFinalSlash(from.slice("zk".length)));
  return (
    <Notice mood="info" title="Your roles do not allow you to read this node">
      {[...new Set(starts)].filter((path) => mayOpen(may, path)).map((path) => <NodeLink key={path} path={path} />)}
    </Notice>
  );
}

function ReadableNode({ path }: { path: Bytes }): JSX.Element {
  const may = usePermissions();
  const [from, setFrom] = useState("");
  const { start, pager } = useCursor(toBase64(readKey(from)));
  const { answer, error } = useZnodes<Znode>("node", { path: toBase64(path), from: start, limit: CHILDREN_PER_PAGE });
  // The node stays on the screen while another page of its children is read.
  const [last, setLast] = useState(answer);
  if (answer !== undefined && answer !== last) setLast(answer);
  if (error) return <Failure text={error} />;
  const node = answer === undefined ? last : answer;
  if (node === undefined) return <p class="quiet">Loading…</p>;
  if (node === null) return <Notice mood="info" title="This node does not exist" />;
  const count = node.stat && (node.stat.num_children ?? 0);
  return (
    <div class="znode">
      <section class="card" aria-label="Children">
        <div class="bar">
          <h2>Children{count ? ` (${showCount(count)})` : ""}</h2>
          {(from !== "" || start !== "" || node.next) && <TextField label="Names from" value={from} onInput={setFrom} type="search" mono />}
        </div>
        {pager(answer?.next)}
        {node.children && <Children parent={path} entries={node.children} />}
        {!node.children && <p class="quiet">{count === 0 || mayList(may, path) ? "None" : "Your roles do not allow you to list them."}</p>}
      </section>
      {node.stat ? <Details node={node} stat={node.stat} /> : <Notice mood="info">Your roles allow you to read only the nodes below this one.</Notice>}
    </div>
  );
}

function Children({ parent, entries }: { parent: Bytes; entries: NonNullable<Znode["children"]> }): JSX.Element {
  return (
    <table class="cards">
      <thead>
        <tr>
          <th>Name</th>
          <th>Type</th>
          <th>Children</th>
          <th>Data</th>
        </tr>
      </thead>
      <tbody>
        {entries.map(({ name, stat = {} }) => (
          <tr key={name}>
            <th scope="row">
              <NodeLink path={childPath(parent, fromBase64(name))} text={fromBase64(name)} />
            </th>
            <td data-label="Type">
              {showKind(stat)} {stat.ephemeral_owner && <SessionLink id={stat.ephemeral_owner} />}
            </td>
            <td data-label="Children">{showCount(stat.num_children ?? 0)}</td>
            <td data-label="Data">{showSize(stat.data_length ?? 0)}</td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}

function Details({ node, stat }: { node: Znode; stat: Stat }): JSX.Element {
  // The names and their order are those of zkCli.sh.
  const fields: [string, JSX.Element | string | number][] = [
    ["cZxid", showHex(stat.czxid)],
    ["ctime", showMoment(stat.ctime)],
    ["mZxid", showHex(stat.mzxid)],
    ["mtime", showMoment(stat.mtime)],
    ["pZxid", showHex(stat.pzxid)],
    ["cversion", stat.cversion ?? 0],
    ["dataVersion", stat.version ?? 0],
    ["aclVersion", stat.aversion ?? 0],
    ["ephemeralOwner", stat.ephemeral_owner ? <SessionLink key="owner" id={stat.ephemeral_owner} /> : "0x0"],
    ["dataLength", stat.data_length ?? 0],
    ["numChildren", stat.num_children ?? 0],
  ];
  return (
    <div class="znode-details">
      <section class="card" aria-label="Data">
        <h2>Data</h2>
        {node.is_data_null ? <p class="quiet">The data is null.</p> : <ValueView value={fromBase64(node.data)} />}
      </section>
      <section class="card" aria-label="Stat">
        <h2>
          Stat <span class="tag">{showKind(stat)}</span>
        </h2>
        <dl class="facts">
          {fields.map(([name, value]) => (
            <div key={name}>
              <dt>{name}</dt>
              <dd>{value}</dd>
            </div>
          ))}
        </dl>
      </section>
      <section class="card" aria-label="ACL">
        <h2>ACL</h2>
        <ul class="attached-keys">
          {node.acl?.map(({ scheme, id, permissions = 0 }, i) => (
            <li key={i}>
              <span class="mono break">{showKey(`${fromBase64(scheme)}:${fromBase64(id)}`)}</span> <span class="quiet">{showPermissions(permissions)}</span>
            </li>
          ))}
        </ul>
        {node.acl?.some(({ scheme }) => fromBase64(scheme) === "digest") && <small>Password hashes are replaced by x.</small>}
      </section>
    </div>
  );
}
