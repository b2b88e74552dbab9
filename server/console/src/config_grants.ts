// Recognizes the sets of permissions that `conclavectl config grant` gives, so that a role shows each as one line.
// These functions need no page.
import { fromBase64, prefixEnd, showKey } from "./bytes";
import type { Permission } from "./messages";

/** Each has one key of a configuration, which only a writer may write. */
export const CONFIG_FOLDERS = ["config", "config.schema", "config.format", "config.stage", "config.log"];

export interface ConfigGrant {
  /** "reader of the configuration checkout" */
  title: string;
  permissions: Permission[];
}

const idOf = (key: string, end: string): string => JSON.stringify([key, end]);

/** Returns the grant for a name or a prefix of names in a namespace, or null unless the role has exactly its permissions. */
function grantFor(held: Map<string, Permission>, namespace: string, name: string, isPrefix: boolean): ConfigGrant | null {
  const find = (key: string, asPrefix: boolean): Permission | undefined => held.get(idOf(namespace + key, asPrefix ? prefixEnd(namespace + key) : ""));
  const reports = find(`config.seen/${name}${isPrefix ? "" : "@"}`, true);
  const applied = find(`config.applied/${name}`, isPrefix); // the grants of earlier releases lack it
  const others = [
    ...CONFIG_FOLDERS.map((folder) => find(`${folder}/${name}`, isPrefix)),
    ...(applied ? [applied] : []),
    ...(isPrefix ? [] : [find(`config/${name}@`, true), find(`config.log/${name}@`, true)]),
    find(`config.conductor/${name.replaceAll("/", "@")}${isPrefix ? "" : "/"}`, true),
  ];
  const permissions = [...others, reports].filter((each) => each !== undefined);
  if (permissions.length <= others.length || permissions.some(({ permType }) => permType === "WRITE")) return null;
  const writes = (permission: Permission | undefined): boolean => permission?.permType === "READWRITE";
  if (others.some(writes) !== others.every(writes)) return null;
  const roles = [...(writes(reports) ? ["reader"] : []), ...(others.every(writes) ? ["writer"] : [])];
  if (roles.length === 0) return null;
  const what = !isPrefix ? `the configuration ${showKey(name)}` : name === "" ? "all configurations" : `the configurations with the prefix ${showKey(name)}`;
  return { title: `${roles.join(" and ")} of ${what}${namespace && ` in the namespace ${showKey(namespace)}`}`, permissions };
}

/** Splits the permissions of a role into complete grants of configurations, and all others. */
export function groupPermissions(all: Permission[]): { grants: ConfigGrant[]; others: Permission[] } {
  const held = new Map(all.map((each) => [idOf(fromBase64(each.key), fromBase64(each.range_end)), each]));
  const grants = all.flatMap((permission) => {
    const key = fromBase64(permission.key);
    const starts = [...key.matchAll(/config\//g)].map(({ index }) => index);
    return starts.flatMap((at) => grantFor(held, key.slice(0, at), key.slice(at + "config/".length), Boolean(permission.range_end)) ?? []);
  });
  const grouped = new Set(grants.flatMap((grant) => grant.permissions));
  return { grants, others: all.filter((each) => !grouped.has(each)) };
}
