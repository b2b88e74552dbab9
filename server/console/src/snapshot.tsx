// Downloads a snapshot. The browser gets the file only after all of it has arrived.
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { resultOf, streamLines } from "./gateway_stream";
import type { Cluster } from "./members";
import { ownName } from "./members";
import { useAction } from "./store";
import { Dialog, DialogForm, Notice } from "./ui";
import { showSize } from "./words";

const BYTES_MAX = 1 << 30;
const DIGEST_BYTES = 32;
const SILENCE_MS = 60_000;
const KEEP_URL_MS = 60_000;
const INCOMPLETE = "The download was interrupted, and no file was saved. Try again.";

function decode(base64: string): Uint8Array<ArrayBuffer> {
  const text = atob(base64);
  const bytes = new Uint8Array(text.length);
  for (let i = 0; i < text.length; i++) bytes[i] = text.charCodeAt(i);
  return bytes;
}

/** Each message says how many bytes remain, and the checksum comes last. A proxy can end a broken stream as if it were complete. */
async function readSnapshot(signal: AbortSignal, onProgress: (received: number, size: number) => void): Promise<Blob> {
  const parts: Blob[] = [];
  let size: number | undefined;
  let received = 0;
  for await (const line of streamLines("maintenance/snapshot", [{}], signal)) {
    const message = resultOf<{ remaining_bytes?: string; blob?: string }>(line);
    const bytes = decode(message.blob ?? "");
    const remaining = Number(message.remaining_bytes ?? 0);
    parts.push(new Blob([bytes])); // the browser can keep blobs on disk
    if (received === size && bytes.length === DIGEST_BYTES) return new Blob(parts, { type: "application/octet-stream" });
    received += bytes.length;
    size ??= received + remaining;
    if (size > BYTES_MAX) {
      throw new Error(`The snapshot has ${showSize(size)}, and the console downloads at most ${showSize(BYTES_MAX)}. Use conclavectl snapshot save.`);
    }
    if (received + remaining !== size) break;
    onProgress(received, size);
  }
  throw new Error(INCOMPLETE);
}

function save(file: Blob, name: string): void {
  const link = Object.assign(document.createElement("a"), { href: URL.createObjectURL(file), download: name });
  link.click();
  window.setTimeout(() => URL.revokeObjectURL(link.href), KEEP_URL_MS);
}

export function DownloadSnapshot({ now, onClose }: { now: Cluster; onClose: () => void }): JSX.Element {
  const action = useAction();
  const [progress, setProgress] = useState("");
  const [saved, setSaved] = useState("");
  const [running, setRunning] = useState<AbortController | null>(null);
  useEffect(() => () => running?.abort(), [running]);
  const download = async (): Promise<void> => {
    const ending = new AbortController();
    setRunning(ending);
    let timer = window.setTimeout(() => ending.abort(), SILENCE_MS);
    try {
      const file = await readSnapshot(ending.signal, (received, size) => {
        window.clearTimeout(timer);
        timer = window.setTimeout(() => ending.abort(), SILENCE_MS);
        setProgress(`Received ${showSize(received)} of ${showSize(size)}.`);
      });
      const name = `conclave-${new Date().toISOString().replace(/[-:]|\.\d+/g, "")}.db`;
      save(file, name);
      setSaved(name);
    } catch (error) {
      throw error instanceof TypeError || error instanceof DOMException ? new Error(INCOMPLETE) : error;
    } finally {
      window.clearTimeout(timer);
      ending.abort();
      setProgress("");
    }
  };
  if (saved !== "") return <Received name={saved} onClose={onClose} />;
  return (
    <DialogForm title="Download a snapshot" submit="Download" action={action} onSubmit={download} onClose={onClose}>
      <p>A snapshot is a backup of all keys, leases, users and roles, in etcd's format. It contains password hashes, so store it safely.</p>
      {now.staleness && (
        <Notice mood="warn" title={now.staleness}>
          <p>The snapshot has the data of {ownName(now)}, which may lack recent writes.</p>
        </Notice>
      )}
      {progress && <p class="quiet">{progress}</p>}
    </DialogForm>
  );
}

function Received({ name, onClose }: { name: string; onClose: () => void }): JSX.Element {
  return (
    <Dialog title="The snapshot is complete" onClose={onClose}>
      <p>Your browser is saving the file. To verify its checksum, run:</p>
      <pre class="mono wrap">conclavectl snapshot status {name}</pre>
      <div class="buttons end">
        <button type="button" class="primary" onClick={onClose}>
          Done
        </button>
      </div>
    </Dialog>
  );
}
