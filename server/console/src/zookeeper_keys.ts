// What the keys of the ZooKeeper tree stand for (kvstore/tree/layout.h). These functions need no page, and apply only if the tree is enabled.
import type { Bytes } from "./bytes";
import type { KeyRange } from "./key_ranges";

/** etcd clients cannot write these keys. */
export const TREE_KEYS: KeyRange = { from: "zk.", end: "zk0" };
/** The data of the node /a is the key zk/a. */
export const DATA_KEYS: KeyRange = { from: "zk/", end: "zk0" };

const PURPOSES: [Bytes, string][] = [
  ["zk/", "Data of znodes"],
  ["zk.node", "Stat and ACLs of znodes"],
  ["zk.session/", "ZooKeeper sessions"],
  ["zk.reap/", "Index of container and TTL znodes"],
  ["zk.format", "Format of the ZooKeeper tree"],
];

export const isTreeKey = (key: Bytes): boolean => key >= TREE_KEYS.from && key < TREE_KEYS.end;

/** Returns what the keys with this prefix hold, or "" if they are not part of the tree. */
export function purposeOf(prefix: Bytes): string {
  return PURPOSES.find(([start]) => prefix.startsWith(start))?.[1] ?? "";
}

/** Returns the path of the node that the key belongs to, or null. */
export function pathOfKey(key: Bytes): Bytes | null {
  const match = /^zk(?:\.node|\.reap)?(\/.*)?$/s.exec(key);
  return match === null || key === "zk" ? null : (match[1] ?? "/").replace("//", "/");
}

/** Returns the hexadecimal ID of the session whose record the key is, or null. */
export function sessionOfKey(key: Bytes): string | null {
  return /^zk\.session\/([0-9a-f]{16})$/.exec(key)?.[1] ?? null;
}

/** Returns the paths of the ephemeral nodes among the keys of a session's lease. */
export function ephemeralsOf(keys: Bytes[]): Bytes[] {
  return keys.flatMap((key) => (key.startsWith("zk.node/") ? (pathOfKey(key) ?? []) : []));
}

export const childPath = (parent: Bytes, name: Bytes): Bytes => `${parent === "/" ? "" : parent}/${name}`;

/** Returns the permissions of an ACL entry by their names. */
export function showPermissions(bits: number): string {
  return ["read", "write", "create", "delete", "admin"].filter((_, bit) => (bits >> bit) & 1).join(", ") || "none";
}
