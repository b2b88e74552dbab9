// The member's own /metrics, and what two readings of it tell: how much a second, and how long things take.
const NAMES = {
  puts: "etcd_mvcc_put_total",
  deletes: "etcd_mvcc_delete_total",
  reads: "etcd_mvcc_range_total",
  events: "etcd_debugging_mvcc_events_total",
  watchers: "etcd_debugging_mvcc_watcher_total",
  keys: "etcd_debugging_mvcc_keys_total",
  leases: "conclave_leases",
  zooKeeperWrites: 'conclave_zookeeper_requests_total{kind="write"}',
  zooKeeperOthers: 'conclave_zookeeper_requests_total{kind="other"}',
  memory: "process_resident_memory_bytes",
  cpu: "process_cpu_seconds_total",
} as const;
const SYNCS = "etcd_disk_wal_fsync_duration_seconds";
const TRIPS = "etcd_network_peer_round_trip_time_seconds";

/** Of a histogram: how many took at most so many seconds. */
type Buckets = Map<number, number>;

export interface Reading {
  at: number;
  values: Record<keyof typeof NAMES, number>;
  syncs: Buckets;
  trips: Buckets;
}

export async function readMetrics(url: string, signal: AbortSignal): Promise<Reading> {
  const response = await fetch(url, { signal });
  if (!response.ok) throw new Error(`HTTP status ${response.status}`);
  return parseMetrics(await response.text(), performance.now());
}

export function parseMetrics(text: string, at: number): Reading {
  const find = (name: string): number => {
    const begin = text.startsWith(`${name} `) ? 0 : text.indexOf(`\n${name} `) + 1;
    return begin === 0 && !text.startsWith(name) ? 0 : parseFloat(text.slice(begin + name.length, begin + name.length + 32));
  };
  const values = Object.fromEntries(Object.entries(NAMES).map(([key, name]) => [key, find(name)])) as Reading["values"];
  return { at, values, syncs: bucketsOf(text, SYNCS), trips: bucketsOf(text, TRIPS) };
}

function bucketsOf(text: string, name: string): Buckets {
  const buckets: Buckets = new Map();
  for (const match of text.matchAll(new RegExp(`^${name}_bucket\\{.*?le="([^"]+)"\\} (\\S+)$`, "gm"))) {
    const bound = match[1] === "+Inf" ? Infinity : Number(match[1]);
    buckets.set(bound, (buckets.get(bound) ?? 0) + Number(match[2]));
  }
  return buckets;
}

export function rateOf(key: keyof typeof NAMES, before: Reading, after: Reading): number {
  const seconds = (after.at - before.at) / 1000;
  return seconds > 0 ? Math.max(0, (after.values[key] - before.values[key]) / seconds) : 0;
}

/** Seconds that this part of all that happened between two readings took at most; null if nothing happened. */
export function quantileOf(part: number, before: Buckets, after: Buckets): number | null {
  const bounds = [...after.keys()].sort((a, b) => a - b);
  const counts = bounds.map((bound) => (after.get(bound) ?? 0) - (before.get(bound) ?? 0));
  const total = counts[counts.length - 1] ?? 0;
  if (total <= 0) return null;
  const wanted = part * total;
  const i = counts.findIndex((count) => count >= wanted);
  const low = i > 0 ? bounds[i - 1]! : 0;
  const below = i > 0 ? counts[i - 1]! : 0;
  const high = bounds[i]!;
  if (high === Infinity) return low;
  return low + ((high - low) * (wanted - below)) / Math.max(1, counts[i]! - below);
}
