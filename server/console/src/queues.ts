// Finds and reads elections, locks and semaphores (docs/guides/elections.md). Each is a queue of keys NAME/LEASE, ordered by their creation.
// The store has no list of the names.
import { call, rangeOf } from "./api";
import type { Bytes } from "./bytes";
import { fromBase64, readKey } from "./bytes";
import { ALL_KEYS, prefixRange } from "./key_ranges";
import { listLeases, readLease } from "./leases";
import type { KeyValue, RangeResponse } from "./messages";
import type { Permissions } from "./permissions";
import type { Step } from "./scan";
import { countKeys, KEYS_PER_STEP, scanLeasedKeys } from "./scan";
import { hasTree } from "./settings";
import { showId } from "./words";
import { isTreeKey } from "./zookeeper_keys";

const PLACES_MAX = 50;
/** A request for one lease costs about as much as reading this many keys. */
const KEYS_PER_LEASE = 50;
const NUMBER = /^[1-9]\d*$/;

export interface Place {
  key: Bytes;
  /** Empty for a key that has the queue's prefix but is not a candidate. Clients wait for such a key too. */
  lease: string;
  value: Bytes;
  /** The key's create revision, which is the fencing token. */
  token: string;
  holds: boolean;
}

export interface Queue {
  name: Bytes;
  /** An election and a mutex have the same keys. */
  kind: "election or lock" | "read-write lock" | "semaphore";
  /** The number of holders that a semaphore admits, otherwise 1. */
  capacity: number;
  /** The oldest keys. */
  places: Place[];
  /** The number of keys, including those that are not in `places`. */
  length: number;
  /** The number of keys that wait; null if that depends on keys that were not read. */
  waiting: number | null;
  /** True if the values fit a semaphore, and the user may not read its markers. */
  mayBeSemaphore: boolean;
}

/** Returns the name of the queue in which the key is the lease's place, or null. */
function queueOf(key: Bytes, lease: string): Bytes | null {
  // The reports of instances and the records of ZooKeeper's sessions have keys of the same form.
  if (key.startsWith("config.seen/") || (hasTree.value && isTreeKey(key))) return null;
  const slash = key.lastIndexOf("/");
  // Clients write a negative ID with a sign, and members without.
  // The key of `lock run --hold-at-least` holds the lock too, until its lease expires.
  const ids = [showId(lease), BigInt.asUintN(64, BigInt(lease)).toString(16), "hold-at-least"];
  return slash > 0 && ids.includes(key.slice(slash + 1)) ? key.slice(0, slash).replace(/(?!^)\/(read|write)$/, "") : null;
}

/** Yields the names of all queues that the user can see. Reads either all keys or all leases, whichever is cheaper. */
export async function* findQueues(may: Permissions): AsyncGenerator<Step> {
  const keys = may.canRead(ALL_KEYS) ? await countKeys([ALL_KEYS]) : 0;
  const ids = keys > KEYS_PER_STEP ? await listLeases() : null;
  if (ids === null || keys <= ids.length * KEYS_PER_LEASE) return yield* scanLeasedKeys(may.readable, queueOf);
  let checked = 0;
  do {
    const batch = ids.slice(checked, checked + KEYS_PER_STEP / KEYS_PER_LEASE);
    const leases = await Promise.all(batch.map((id) => readLease(id, true)));
    const found = leases.flatMap((lease) => (lease.keys ?? []).flatMap((key) => queueOf(key, lease.id) ?? []));
    const cost = leases.reduce((sum, lease) => sum + KEYS_PER_LEASE + (lease.keys?.length ?? 0), 0);
    checked += batch.length;
    yield { found, unit: "lease", checked, total: ids.length, cost };
  } while (checked < ids.length);
}

function readOldest(prefix: Bytes): Promise<RangeResponse> {
  const { from, end } = prefixRange(prefix);
  const order = { sort_target: "CREATE", sort_order: "ASCEND", limit: String(PLACES_MAX) };
  return call<RangeResponse>("kv/range", { ...rangeOf(from, end), ...order, serializable: true });
}

/** Returns a semaphore's capacity, or null. A marker counts only if it was written together with one of the places. */
async function readCapacity(markerPrefix: Bytes, places: Place[]): Promise<number | null> {
  const { kvs = [] } = await readOldest(markerPrefix);
  const isCurrent = (marker: KeyValue): boolean => places.some(({ lease, token }) => lease === marker.lease && token === marker.mod_revision);
  const value = fromBase64(kvs.find(isCurrent)?.value);
  return NUMBER.test(value) ? Number(value) : null;
}

export async function readQueue(name: Bytes, may: Permissions): Promise<Queue> {
  const response = await readOldest(`${name}/`);
  const places = (response.kvs ?? []).map(({ lease = "", ...kv }): Place => {
    const key = fromBase64(kv.key);
    const isCandidate = lease !== "" && queueOf(key, lease) === name;
    return { key, lease: isCandidate ? lease : "", value: fromBase64(kv.value), token: kv.create_revision ?? "", holds: false };
  });
  const length = Math.max(places.length, Number(response.count ?? 0));
  const markerPrefix = `${name}.semaphore.`;
  const hasNumbers = places.some((place) => NUMBER.test(place.value));
  const canReadMarkers = may.canRead(prefixRange(markerPrefix));
  const marked = hasNumbers && canReadMarkers ? await readCapacity(markerPrefix, places) : null;
  const capacity = marked ?? 1;

  // The rules of client/recipes/queue.cc: a reader waits for older writers, and any other key for all older keys.
  const reads = (place: Place): boolean => place.key.startsWith(`${name}/read/`);
  const writes = (place: Place): boolean => place.key.startsWith(`${name}/write/`);
  const firstWriter = places.findIndex(writes);
  for (const [i, place] of places.entries()) place.holds = reads(place) ? firstWriter < 0 || i < firstWriter : i < capacity;
  const isReadWrite = places.some((place) => place.lease !== "" && (reads(place) || writes(place)));
  const holders = Math.max(places.filter((place) => place.holds).length, Math.min(capacity, length));
  return {
    name,
    kind: isReadWrite ? "read-write lock" : marked === null ? "election or lock" : "semaphore",
    capacity,
    places,
    length,
    waiting: isReadWrite && firstWriter < 0 && length > places.length ? null : length - holders,
    mayBeSemaphore: hasNumbers && !canReadMarkers,
  };
}

/** Returns the name that the user has typed, without trailing slashes. */
export function readName(text: string): Bytes {
  return readKey(text.replace(/\/+$/, ""));
}
