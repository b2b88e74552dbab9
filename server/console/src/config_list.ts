// Lists the configurations that the user may read.
import { fromBase64, toBytes, toText } from "./bytes";
import { canListConfigs, canReadConfig, canReadInstances } from "./config_access";
import type { List, Row } from "./config_api";
import { readConfiguration, readHistory, readList, readReaders } from "./config_api";
import { countFailing } from "./config_instances";
import { prefixRange } from "./key_ranges";
import { scanKeys } from "./key_scan";
import type { Permissions } from "./permissions";

const ROWS_MAX = 50;
const KEYS_MAX = 10_000;

async function readRow(may: Permissions, name: string): Promise<Row> {
  const { version, revision, format, stage, latest } = await readConfiguration(name);
  const [entry = null] = version === 0 ? [] : latest?.number === version ? [latest] : await readHistory(name, version + 1, 1, true);
  const readers = canReadInstances(may, name) ? await readReaders(name) : null;
  const failing = readers ? countFailing(readers) : 0;
  return { name, version, revision, format, stage, entry, instances: readers?.instances.length ?? null, failing, more_instances: readers?.more ?? false };
}

/** Returns the first configurations with the prefix. They are read one by one if the user may not read the whole prefix. */
export async function readPermittedList(may: Permissions, prefix: string, signal: AbortSignal): Promise<List> {
  if (canListConfigs(may, prefix)) return readList(prefix);
  const rows: Row[] = [];
  let keys = 0;
  for await (const page of scanKeys(may.readableIn(prefixRange(toBytes(`config/${prefix}`))), { signal, keysOnly: true })) {
    for (const kv of page) {
      if (++keys > KEYS_MAX) return { rows, more: true };
      const name = toText(fromBase64(kv.key))?.slice("config/".length);
      if (!name || name.includes("@") || !canReadConfig(may, name)) continue;
      if (rows.length === ROWS_MAX) return { rows, more: true };
      signal.throwIfAborted();
      rows.push(await readRow(may, name));
    }
  }
  return { rows, more: false };
}
