// The permissions of the signed-in user, so that screens offer only the actions that can succeed. The member still authorizes every call.
import { call, Refused, user } from "./api";
import type { User } from "./api";
import type { Bytes } from "./bytes";
import { fromBase64 } from "./bytes";
import type { KeyRange } from "./key_ranges";
import { ALL_KEYS, covers, intersect, merge, showRange, singleKey } from "./key_ranges";
import type { Permission } from "./messages";
import { hasTree, readOnly } from "./settings";
import { Store, useStore } from "./store";
import { TREE_KEYS } from "./zookeeper_keys";

const OUTSIDE_TREE: KeyRange[] = [{ from: ALL_KEYS.from, end: TREE_KEYS.from }, { from: TREE_KEYS.end, end: ALL_KEYS.end }];

export class Permissions {
  constructor(
    /** True if the user has the role root, or authentication is disabled. */
    readonly isRoot: boolean,
    readonly readable: KeyRange[],
    readonly writable: KeyRange[],
  ) {}

  /** True if the console may change members, alarms, users and roles: the user is root, and the console is not read-only. */
  get canAdminister(): boolean {
    return this.isRoot && !readOnly.value;
  }

  /** The keys that the user may both read and write, as a compare-and-swap requires. */
  get editable(): KeyRange[] {
    return this.readable.flatMap((range) => this.writableIn(range));
  }

  canRead(range: KeyRange): boolean {
    return covers(this.readable, range);
  }

  /** Always returns false in a read-only console, and for keys of the ZooKeeper tree. */
  canWrite(range: KeyRange): boolean {
    return covers(this.writableIn(range), range);
  }

  /** True if the user may revoke a lease that has these keys. That also ends a ZooKeeper session. */
  canRevoke(keys: Bytes[]): boolean {
    return !readOnly.value && keys.every((key) => covers(this.writable, singleKey(key)));
  }

  /** Returns the parts of the range that the user may read, in order. The member rejects a request that includes any other key. */
  readableIn(range: KeyRange): KeyRange[] {
    return intersect(this.readable, range);
  }

  /** Returns the parts of the range that the user may write, in order. There are none in a read-only console. */
  writableIn(range: KeyRange): KeyRange[] {
    const granted = readOnly.value ? [] : intersect(this.writable, range);
    return hasTree.value ? granted.flatMap((part) => intersect(OUTSIDE_TREE, part)) : granted;
  }
}

const EVERYTHING = new Permissions(true, [ALL_KEYS], [ALL_KEYS]);
const NOTHING = new Permissions(false, [], []);

/** null until they have been read for the current user. The object is replaced only when users or roles change. */
export const permissions = new Store<Permissions | null>(null);

/** The revision of the auth store that `permissions` was read at. */
let authRevision = "";

user.subscribe(() => {
  authRevision = "";
  permissions.set(null);
});

/** Returns the current permissions, and renders the component again when they change. Nothing is permitted until they are known. */
export function usePermissions(): Permissions {
  useStore(readOnly);
  useStore(hasTree);
  return useStore(permissions) ?? NOTHING;
}

function rangeOfPermission({ key, range_end }: Permission): KeyRange {
  return range_end ? { from: fromBase64(key) || "\0", end: fromBase64(range_end) } : singleKey(fromBase64(key));
}

export function showPermission(permission: Permission): string {
  const access = { WRITE: "write", READWRITE: "read and write", READ: "read" }[permission.permType ?? "READ"];
  return `${access} ${showRange(rangeOfPermission(permission))}`;
}

async function readPermissions({ name }: User): Promise<Permissions> {
  const { roles = [] } = await call<{ roles?: string[] }>("auth/user/get", { name });
  if (roles.includes("root")) return EVERYTHING;
  const answers = await Promise.all(roles.map((role) => call<{ perm?: Permission[] }>("auth/role/get", { role })));
  const granted = answers.flatMap((answer) => answer.perm ?? []);
  const readable = granted.filter(({ permType }) => permType !== "WRITE").map(rangeOfPermission);
  const writable = granted.filter(({ permType }) => permType !== undefined).map(rangeOfPermission);
  return new Permissions(false, merge(readable), merge(writable));
}

/** Reads the permissions again if users or roles have changed. The member answers from its own state, so this needs no quorum. */
export async function refreshPermissions(): Promise<void> {
  const caller = user.value;
  try {
    const status = await call<{ enabled?: boolean; authRevision?: string }>("auth/status");
    const revision = `${status.enabled} ${status.authRevision}`;
    if (revision === authRevision) return;
    const now = !status.enabled ? EVERYTHING : caller === null ? NOTHING : await readPermissions(caller);
    if (user.value !== caller) return;
    authRevision = revision;
    if (JSON.stringify(now) !== JSON.stringify(permissions.value)) permissions.set(now);
  } catch (error) {
    // Learners and quarantined members reject these calls. Offer everything there, and show the member's errors.
    if (error instanceof Refused && user.value === caller && permissions.value === null) permissions.set(EVERYTHING);
  }
}
