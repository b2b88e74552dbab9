// Values that several parts of the page show, and hooks for what comes with time.
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";

export class Store<T> {
  private readonly listeners = new Set<() => void>();

  constructor(private current: T) {}

  get value(): T {
    return this.current;
  }

  set(value: T): void {
    if (Object.is(value, this.current)) return;
    this.current = value;
    for (const listener of [...this.listeners]) listener();
  }

  subscribe(listener: () => void): () => void {
    this.listeners.add(listener);
    return () => this.listeners.delete(listener);
  }
}

export function useStore<T>(store: Store<T>): T {
  const [, render] = useState({});
  const shown = store.value;
  // Subscribes before the first paint, so that the first input of an editor is not overwritten.
  useLayoutEffect(() => {
    if (store.value !== shown) render({}); // it has changed before this is told of changes
    return store.subscribe(() => render({}));
  }, [store]);
  return shown;
}

/** True while somebody can see the page; nothing is asked for otherwise. */
export const pageSeen = new Store(!document.hidden);
document.addEventListener("visibilitychange", () => pageSeen.set(!document.hidden));

/** Calls `ask` now, and again `pause` ms after each answer. Restarts when `inputs` change. */
export function usePolling(ask: (signal: AbortSignal) => Promise<void>, pause: number, inputs: readonly unknown[]): void {
  const latest = useRef(ask);
  latest.current = ask;
  const seen = useStore(pageSeen);
  useEffect(() => {
    if (!seen) return undefined;
    const ended = new AbortController();
    let timer = 0;
    const round = async (): Promise<void> => {
      // Whoever asks shows what went wrong; the next round may do better.
      await latest.current(ended.signal).catch(() => undefined);
      if (!ended.signal.aborted) timer = window.setTimeout(() => void round(), pause);
    };
    void round();
    return () => {
      ended.abort();
      window.clearTimeout(timer);
    };
  }, [seen, pause, ...inputs]);
}

export interface Answer<T> {
  /** The latest one, which may be for earlier inputs. null before the first, and after an error. */
  answer: T | null;
  error: string;
  /** False while the answer for the current inputs is missing. */
  isCurrent: boolean;
}

/** Calls `ask` whenever `inputs` change, and ignores the answers of earlier calls. */
export function useAnswer<T>(ask: (signal: AbortSignal) => Promise<T>, inputs: readonly unknown[]): Answer<T> {
  const [found, setFound] = useState<{ answer: T | null; error: string; inputs: readonly unknown[] | null }>({ answer: null, error: "", inputs: null });
  useEffect(() => {
    const ended = new AbortController();
    const finish = (answer: T | null, error: string): void => {
      if (!ended.signal.aborted) setFound({ answer, error, inputs });
    };
    ask(ended.signal).then(
      (answer) => finish(answer, ""),
      (reason: unknown) => finish(null, reason instanceof Error ? reason.message : String(reason)),
    );
    return () => ended.abort();
  }, inputs);
  return { answer: found.answer, error: found.error, isCurrent: found.inputs?.every((input, i) => Object.is(input, inputs[i])) ?? false };
}

/** One thing that the user has asked for: whether it is under way, and why it failed. */
export interface Action {
  busy: boolean;
  error: string;
  run: (work: () => Promise<void>) => void;
  clear: () => void;
}

export function useAction(): Action {
  const [busy, setBusy] = useState(false);
  const [error, setError] = useState("");
  return {
    busy,
    error,
    clear: () => setError(""),
    run: (work) => {
      setBusy(true);
      setError("");
      work()
        .catch((reason: unknown) => setError(reason instanceof Error ? reason.message : String(reason)))
        .finally(() => setBusy(false));
    },
  };
}

/** Long work that the user can stop. It also stops when it is started again, and when its component is removed. */
export interface Job {
  busy: boolean;
  /** True once the latest run has finished, failed or been stopped. */
  hasEnded: boolean;
  error: string;
  run: (work: (signal: AbortSignal) => Promise<void>) => void;
  stop: () => void;
}

export function useJob(): Job {
  const [state, setState] = useState({ busy: false, hasEnded: false, error: "" });
  const running = useRef<AbortController | null>(null);
  useEffect(() => () => running.current?.abort(), []);
  const end = (error: string): void => setState({ busy: false, hasEnded: true, error });
  return {
    ...state,
    run: (work) => {
      running.current?.abort();
      running.current = new AbortController();
      const { signal } = running.current;
      setState({ busy: true, hasEnded: false, error: "" });
      work(signal).then(
        () => signal.aborted || end(""),
        (reason: unknown) => signal.aborted || end(reason instanceof Error ? reason.message : String(reason)),
      );
    },
    stop: () => {
      running.current?.abort();
      end("");
    },
  };
}
