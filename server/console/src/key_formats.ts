// The patterns that a search matches, and the text of an export. These functions need no page.
import type { Bytes } from "./bytes";
import { showKey, toBytes, toText } from "./bytes";
import type { Header, KeyValue } from "./messages";

const EXCERPT_BEFORE = 30;
const EXCERPT_BYTES = 120;

const escaped = (bytes: Bytes): string => bytes.replace(/./gs, (byte) => `\\x${byte.charCodeAt(0).toString(16).padStart(2, "0")}`);

/** Returns a pattern that finds the bytes literally. If they are UTF-8, it ignores case. It matches bytes, so values need no decoding. */
export function searchPattern(wanted: Bytes): RegExp {
  const text = toText(wanted);
  if (text === null) return new RegExp(escaped(wanted));
  // Distinct alternatives keep the match free of exponential backtracking.
  const casesOf = (char: string): string[] => [...new Set([char, char.toLowerCase(), char.toUpperCase()])].map((each) => escaped(toBytes(each)));
  return new RegExp(Array.from(text, (char) => `(?:${casesOf(char).join("|")})`).join(""));
}

/** Returns one line with the part of the value around a position. */
export function excerptOf(value: Bytes, at: number): string {
  const characterStart = (index: number): number => {
    let start = index;
    while (start > Math.max(0, index - 3) && (value.charCodeAt(start) & 0xc0) === 0x80) start--;
    return start;
  };
  const from = characterStart(Math.max(0, at - EXCERPT_BEFORE));
  const end = characterStart(from + EXCERPT_BYTES);
  return (from > 0 ? "…" : "") + showKey(value.slice(from, end).replace(/[\t\n\r ]+/g, " ")) + (end < value.length ? "…" : "");
}

/** Writes the fields that are set. Numbers have up to 64 bits, so they are copied as text. */
function numberFields<T>(message: T, names: (keyof T & string)[]): string[] {
  return names.filter((name) => message[name] !== undefined).map((name) => `"${name}":${String(message[name])}`);
}

/** Returns keys as `etcdctl get -w json` prints them inside "kvs". */
export function exportedKeys(kvs: KeyValue[]): string {
  const fieldsOf = (kv: KeyValue): string[] => [
    `"key":"${kv.key}"`,
    ...numberFields(kv, ["create_revision", "mod_revision", "version"]),
    ...(kv.value ? [`"value":"${kv.value}"`] : []),
    ...numberFields(kv, ["lease"]),
  ];
  return kvs.map((kv) => `{${fieldsOf(kv).join(",")}}`).join(",");
}

/** Returns the text before and after the keys in the output of `etcdctl get -w json`. */
export function exportFrame(header: Header & { raft_term?: string }, count: number): [string, string] {
  const fields = numberFields(header, ["cluster_id", "member_id", "revision", "raft_term"]);
  return [`{"header":{${fields.join(",")}},"kvs":[`, `],"count":${count}}\n`];
}
