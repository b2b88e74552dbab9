// The permissions that a configuration needs. They are those that `conclavectl config grant` gives.
import { toBytes } from "./bytes";
import { CONFIG_FOLDERS } from "./config_grants";
import type { KeyRange } from "./key_ranges";
import { intersect, prefixRange, singleKey } from "./key_ranges";
import type { Permissions } from "./permissions";

const withPrefix = (text: string): KeyRange => prefixRange(toBytes(text));

function keysOf(name: string): KeyRange[] {
  return [...CONFIG_FOLDERS.map((folder) => singleKey(toBytes(`${folder}/${name}`))), withPrefix(`config/${name}@`), withPrefix(`config.log/${name}@`)];
}

export function canReadConfig(may: Permissions, name: string): boolean {
  return keysOf(name).every((range) => may.canRead(range));
}

export function canWriteConfig(may: Permissions, name: string): boolean {
  return keysOf(name).every((range) => may.canRead(range) && may.canWrite(range));
}

export const controllersPrefix = (name: string): string => `config.conductor/${name.replaceAll("/", "@")}/`;

/** Returns the prefixes of the instances' reports and of the rollout controllers' election. */
export function instancePrefixes(name: string): string[] {
  return [`config.seen/${name}@`, controllersPrefix(name)];
}

export function canReadInstances(may: Permissions, name: string): boolean {
  return instancePrefixes(name).every((prefix) => may.canRead(withPrefix(prefix)));
}

/** Returns true if the member lists the configurations with this prefix for the user. */
export function canListConfigs(may: Permissions, prefix: string): boolean {
  return [...CONFIG_FOLDERS, "config.seen"].every((folder) => may.canRead(withPrefix(`${folder}/${prefix}`)));
}

/** Returns true if the ranges include keys of every kind that a configuration needs. */
export function includesConfigs(ranges: KeyRange[]): boolean {
  return CONFIG_FOLDERS.every((folder) => intersect(ranges, withPrefix(`${folder}/`)).length > 0);
}
