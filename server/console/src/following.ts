// Keeps what was read of some keys as it is in the store.
import { useEffect, useState } from "preact/hooks";
import { silentSince } from "./api";
import type { Bytes } from "./bytes";
import { prefixEnd } from "./bytes";
import { useStore } from "./store";
import { watch } from "./watching";

const READ_AGAIN_MS = 200;
const RETRY_MS = 1_000;

/** A key, or all that begin with a prefix. */
export interface Place {
  key: Bytes;
  isPrefix?: boolean;
}

/** Reads now and after each change of the places, and says why that is not possible. Starts anew when `inputs` change. */
export function useFollowing<T>(read: () => Promise<T>, places: Place[], inputs: readonly unknown[]): [T | null, string] {
  const [found, setFound] = useState<T | null>(null);
  const [error, setError] = useState("");
  const [begun, setBegun] = useState(1);
  const isSilent = useStore(silentSince) !== 0;
  useEffect(() => {
    if (isSilent) return undefined;
    let timer = 0;
    let beginning = 0;
    let isOver = false;
    let isReading = false;
    const readSoon = (pause = READ_AGAIN_MS): void => {
      timer ||= window.setTimeout(() => {
        timer = 0;
        if (isReading) readSoon();
        else void round();
      }, pause);
    };
    const round = async (): Promise<void> => {
      isReading = true;
      try {
        const now = await read();
        if (isOver) return;
        setFound(now);
        setError("");
      } catch (reason) {
        if (isOver) return;
        setError(reason instanceof Error ? reason.message : String(reason));
        readSoon(RETRY_MS); // a member that has just started serves nobody yet
      } finally {
        isReading = false;
      }
    };
    void round();
    const ends = places.map(({ key, isPrefix }) =>
      watch({
        key,
        rangeEnd: isPrefix ? prefixEnd(key) : "",
        from: 0,
        onBegin: () => readSoon(0), // something may have changed before
        onEvents: () => readSoon(),
        onGap: () => readSoon(),
        // Whoever was refused may be permitted to read later; until then the reading says why.
        onEnd: () => {
          beginning ||= window.setTimeout(() => setBegun(begun + 1), RETRY_MS);
        },
      }),
    );
    return () => {
      isOver = true;
      window.clearTimeout(timer);
      window.clearTimeout(beginning);
      for (const end of ends) end();
    };
  }, [isSilent, begun, ...inputs]);
  return [found, error];
}
