// The number and size of the keys by prefix, one level at a time. The member may read many keys for it, so the page does not poll.
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { call } from "./api";
import type { Bytes } from "./bytes";
import { fromBase64, readKey, showKey, toBase64 } from "./bytes";
import { prefixRange } from "./key_ranges";
import type { Permissions } from "./permissions";
import { usePermissions } from "./permissions";
import { goTo, linkTo, route } from "./route";
import { hasTree } from "./settings";
import { useJob, useStore } from "./store";
import { Failure, Notice, TextField } from "./ui";
import { plural, showCount, showSize } from "./words";
import { purposeOf } from "./zookeeper_keys";

const ENTRIES_MAX = 100;
const NEARLY_FULL_PERCENT = 80;

interface Totals {
  keys?: string;
  bytes?: string;
}

interface Entry extends Totals {
  name: string;
  is_key?: boolean;
  truncated?: boolean;
}

interface Quota extends Totals {
  name: string;
  is_zookeeper?: boolean;
  keys_limit?: string;
  bytes_limit?: string;
}

interface Usage extends Totals {
  header: { revision: string };
  entries?: Entry[];
  omitted?: string;
  quotas?: Quota[];
}

export function UsageScreen(): JSX.Element {
  const shown = useStore(route).params.get("prefix") ?? "";
  return <PrefixUsage key={shown} prefix={readKey(shown)} />;
}

function PrefixUsage({ prefix }: { prefix: Bytes }): JSX.Element {
  const may = usePermissions();
  const [typed, setTyped] = useState(showKey(prefix));
  const [usage, setUsage] = useState<Usage | null>(null);
  const job = useJob();
  const isReadable = may.canRead(prefixRange(prefix));
  const measure = (): void =>
    job.run(async (signal) => {
      setUsage(null);
      // Like the Keys screen, it shows this member's data, also without a quorum.
      const answer = await call<Usage>("kv/usage", { prefix: toBase64(prefix), limit: ENTRIES_MAX, serializable: true }, signal);
      if (!signal.aborted) setUsage(answer);
    });
  useEffect(() => (isReadable ? measure() : undefined), [isReadable]);
  const submit = (event: Event): void => {
    event.preventDefault();
    if (readKey(typed) !== prefix) goTo("usage", { prefix: typed });
    else if (isReadable) measure();
  };
  return (
    <>
      <div class="bar">
        <h1>Usage</h1>
        <form class="usage-form" onSubmit={submit}>
          <TextField label="Prefix" value={typed} onInput={setTyped} mono />
          <button type="submit">Measure</button>
        </form>
      </div>
      <Parents prefix={prefix} />
      {!isReadable && <ReadablePrefixes may={may} />}
      <Failure text={job.error} />
      {job.busy && <p class="quiet">Measuring…</p>}
      {isReadable && usage && <UsageTable usage={usage} />}
      {isReadable && usage?.quotas && <QuotaTable quotas={usage.quotas} />}
    </>
  );
}

function Parents({ prefix }: { prefix: Bytes }): JSX.Element | null {
  if (prefix === "") return null;
  const parents = [...prefix.slice(0, -1).matchAll(/[^/]\//g)].map((match) => prefix.slice(0, match.index + 2));
  return (
    <p class="usage-parents">
      Up to: <a href={linkTo("usage")}>All keys</a>
      {parents.map((parent) => (
        <a key={parent} class="mono break" href={linkTo("usage", { prefix: showKey(parent) })}>
          {showKey(parent)}
        </a>
      ))}
    </p>
  );
}

function ReadablePrefixes({ may }: { may: Permissions }): JSX.Element {
  const prefixes = may.readable.map((range) => range.from).filter((from) => may.canRead(prefixRange(from)));
  return (
    <Notice mood="info" title="You need read permission on all keys with the prefix">
      {prefixes.map((prefix) => (
        <a key={prefix} class="mono break" href={linkTo("usage", { prefix: showKey(prefix) })}>
          {showKey(prefix)}
        </a>
      ))}
    </Notice>
  );
}

function UsageTable({ usage }: { usage: Usage }): JSX.Element {
  const total = Number(usage.bytes ?? 0);
  const omitted = Number(usage.omitted ?? 0);
  return (
    <section>
      <p>
        <strong>
          {plural(Number(usage.keys ?? 0), "key")}, {showSize(total)}
        </strong>{" "}
        <span class="quiet">at revision {usage.header.revision}. Old revisions are not included, but count against the store's quota.</span>
      </p>
      {usage.entries && (
        <table class="cards usage">
          <thead>
            <tr>
              <th>Prefix or key</th>
              <th>Keys</th>
              <th>Size</th>
              <th>Share</th>
            </tr>
          </thead>
          <tbody>
            {usage.entries.map((entry, i) => (
              <UsageRow key={i} entry={entry} total={total} />
            ))}
          </tbody>
        </table>
      )}
      {omitted > 0 && <p class="quiet">Not shown: {plural(omitted, "smaller entry", "smaller entries")}.</p>}
    </section>
  );
}

function UsageRow({ entry, total }: { entry: Entry; total: number }): JSX.Element {
  const name = showKey(fromBase64(entry.name));
  const purpose = useStore(hasTree) && /^zk[^/]*\/?$/.test(name) ? purposeOf(name) : "";
  const percent = (100 * Number(entry.bytes)) / total;
  const link = entry.truncated ? linkTo("keys", { prefix: name }) : entry.is_key ? linkTo("keys", { key: name }) : linkTo("usage", { prefix: name });
  return (
    <tr>
      <th scope="row" class="mono break">
        <a href={link}>{entry.truncated ? `${name}…` : name}</a>
        {purpose && <small>{purpose}</small>}
      </th>
      <td data-label="Keys">{showCount(Number(entry.keys))}</td>
      <td data-label="Size">{showSize(Number(entry.bytes))}</td>
      <td data-label="Share">
        <span class="use">
          <span class="meter" aria-hidden="true">
            <span style={{ width: `${percent}%` }} />
          </span>
          {Math.round(percent)} %
        </span>
      </td>
    </tr>
  );
}

function QuotaTable({ quotas }: { quotas: Quota[] }): JSX.Element {
  return (
    <section>
      <h2>Quotas</h2>
      <table class="cards">
        <thead>
          <tr>
            <th>Prefix or path</th>
            <th>Keys</th>
            <th>Size</th>
          </tr>
        </thead>
        <tbody>
          {quotas.map((quota, i) => (
            <tr key={i}>
              <th scope="row" class="mono break">
                {quota.name}
                {quota.is_zookeeper && <small> (ZooKeeper)</small>}
              </th>
              <td data-label="Keys">
                <QuotaUse used={Number(quota.keys ?? 0)} limit={Number(quota.keys_limit ?? 0)} show={showCount} />
              </td>
              <td data-label="Size">
                <QuotaUse used={Number(quota.bytes ?? 0)} limit={Number(quota.bytes_limit ?? 0)} show={showSize} />
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  );
}

// A limit of 0 stands for none.
function QuotaUse({ used, limit, show }: { used: number; limit: number; show: (amount: number) => string }): JSX.Element {
  if (limit === 0) return <span>{show(used)}</span>;
  const percent = Math.floor((100 * used) / limit);
  const warning = percent >= 100 ? "bad" : "warn";
  return (
    <span class="use">
      <span class="meter" aria-hidden="true">
        <span class={percent >= NEARLY_FULL_PERCENT ? warning : ""} style={{ width: `${Math.min(percent, 100)}%` }} />
      </span>
      {show(used)} of {show(limit)} ({percent} %)
    </span>
  );
}
