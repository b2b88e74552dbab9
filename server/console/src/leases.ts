// Lists, searches and reads leases. The API writes lease IDs in decimal, and etcdctl in hex.
import { call, Refused } from "./api";
import type { Bytes } from "./bytes";
import { fromBase64, readKey } from "./bytes";
import { ALL_KEYS, prefixRange } from "./key_ranges";
import type { Permissions } from "./permissions";
import type { Step } from "./scan";
import { scanLeasedKeys } from "./scan";

const PERMISSION_DENIED = 7;

export interface Lease {
  id: string;
  /** In seconds. Negative if the lease does not exist. */
  remainingTtl: number;
  grantedTtl: number;
  /** Sorted. null if they were not requested, or if the user may not read all of them. */
  keys: Bytes[] | null;
}

/** Returns the ID as `etcdctl lease list` prints it. */
export function leaseToHex(id: string): string {
  const number = BigInt(id);
  return number < 0n ? `-${(-number).toString(16).padStart(15, "0")}` : number.toString(16).padStart(16, "0");
}

/** Returns the decimal ID, or null if the text is not a lease ID. */
export function leaseFromHex(text: string): string | null {
  const [, sign, digits] = /^(-?)([0-9a-f]{1,16})$/i.exec(text) ?? [];
  return digits === undefined ? null : String(BigInt.asIntN(64, BigInt(`0x${digits}`) * (sign ? -1n : 1n)));
}

/** Returns the IDs of all leases. Needs permission to read the keys of all of them. */
export async function listLeases(): Promise<string[]> {
  const { leases = [] } = await call<{ leases?: { ID: string }[] }>("lease/leases");
  return leases.map((lease) => lease.ID);
}

export async function readLease(id: string, withKeys: boolean): Promise<Lease> {
  try {
    const answer = await call<{ TTL?: string; grantedTTL?: string; keys?: string[] }>("lease/timetolive", { ID: id, keys: withKeys });
    const keys = withKeys ? (answer.keys ?? []).map(fromBase64).sort() : null;
    return { id, remainingTtl: Number(answer.TTL ?? 0), grantedTtl: Number(answer.grantedTTL ?? 0), keys };
  } catch (error) {
    if (withKeys && error instanceof Refused && error.code === PERMISSION_DENIED) return readLease(id, false);
    throw error;
  }
}

/**
 * Yields the hex IDs that contain the query, and those of leases with a key that starts with it. A user who may not list leases gets
 * the leases of the keys that they can read.
 */
export async function* findLeases(may: Permissions, query: string): AsyncGenerator<Step> {
  const prefix = readKey(query);
  const matchesId = (hex: string): boolean => hex.includes(query.toLowerCase().replace(/^0x/, "")) || leaseFromHex(hex) === query;
  const canList = may.canRead(ALL_KEYS);
  if (canList) {
    const ids = (await listLeases()).map(leaseToHex);
    yield { found: ids.filter(matchesId), unit: "lease", checked: ids.length, total: ids.length, cost: ids.length };
    if (query === "") return;
  }
  yield* scanLeasedKeys(canList ? [prefixRange(prefix)] : may.readable, (key, lease) => {
    const hex = leaseToHex(lease);
    return key.startsWith(prefix) || matchesId(hex) ? hex : null;
  });
}
