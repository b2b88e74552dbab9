// The parts that the views of znodes and sessions share, and that other screens use to link to them.
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { call, Refused } from "./api";
import type { Bytes } from "./bytes";
import { showKey } from "./bytes";
import { usePermissions } from "./permissions";
import { linkTo } from "./route";
import { messageOf, pauseAfter } from "./scan";
import { usePolling } from "./store";
import { Notice } from "./ui";
import { pathOfKey, sessionOfKey } from "./zookeeper_keys";

const READ_EVERY_MS = 2_000;
const NOT_FOUND = 5;
/** Reading this much of a node's data costs about as much as reading one key. */
const BYTES_PER_KEY = 200;

/** Returns a zxid or a session ID as ZooKeeper's tools print it. */
export const showHex = (decimal = "0"): string => `0x${BigInt.asUintN(64, BigInt(decimal)).toString(16)}`;

export function NodeLink({ path, text = path }: { path: Bytes; text?: Bytes }): JSX.Element {
  return (
    <a class="mono break" href={linkTo("zookeeper", { path: showKey(path) })}>
      {showKey(text)}
    </a>
  );
}

export function SessionLink({ id }: { id: string }): JSX.Element {
  return (
    <a class="mono" href={linkTo("zookeeper", { session: showHex(id) })}>
      {showHex(id)}
    </a>
  );
}

/** Explains a key of the tree on the Keys screen. */
export function TreeKeyNotice({ name }: { name: Bytes }): JSX.Element {
  const path = pathOfKey(name);
  const session = sessionOfKey(name);
  return (
    <Notice mood="info">
      <p>
        {name.startsWith("zk/") ? "This key holds the data" : "This key is an internal record"} of the{" "}
        {path !== null && <>znode <NodeLink path={path} /></>}
        {session !== null && <>ZooKeeper session <SessionLink id={`0x${session}`} /></>}
        {path === null && session === null && "ZooKeeper tree"}. Only ZooKeeper clients can change it.
      </p>
    </Notice>
  );
}

/** Repeats a call of conclavepb.Znodes. `answer` is undefined until this request has one, and null if the node does not exist. */
export function useZnodes<R extends object>(method: string, request: object): { answer: R | null | undefined; error: string } {
  const may = usePermissions();
  const asked = JSON.stringify([method, request]);
  const [state, setState] = useState<{ asked: string; answer: R | null | undefined; error: string }>({ asked, answer: undefined, error: "" });
  const read = async (signal: AbortSignal): Promise<void> => {
    try {
      const answer = await call<R & { data?: string }>(`zookeeper/${method}`, request, signal);
      if (!signal.aborted) setState({ asked, answer, error: "" });
      await pauseAfter((answer.data?.length ?? 0) / BYTES_PER_KEY);
    } catch (error) {
      const isMissing = error instanceof Refused && error.code === NOT_FOUND;
      if (!signal.aborted) setState({ asked, answer: isMissing ? null : undefined, error: isMissing ? "" : messageOf(error) });
    }
  };
  usePolling(read, READ_EVERY_MS, [asked, may]);
  return state.asked === asked ? state : { answer: undefined, error: "" };
}

/** Pages through a list of which each page names the start of the next. A new `first` returns to the first page. */
export function useCursor(first: string): { start: string; pager: (next: string | undefined) => JSX.Element | null } {
  const [chosen, setChosen] = useState([first]);
  const starts = chosen[0] === first ? chosen : [first];
  const pager = (next: string | undefined): JSX.Element | null =>
    next === undefined && starts.length === 1 ? null : (
      <div class="bar" role="group" aria-label="Pages">
        <span>Page {starts.length}</span>
        <div class="buttons">
          <button type="button" disabled={starts.length === 1} onClick={() => setChosen([first])}>First</button>
          <button type="button" disabled={starts.length === 1} onClick={() => setChosen(starts.slice(0, -1))}>Previous</button>
          <button type="button" disabled={next === undefined} onClick={() => setChosen([...starts, next!])}>Next</button>
        </div>
      </div>
    );
  return { start: starts.at(-1)!, pager };
}
