// Keys and values are bytes. Here they are strings in which each character is one byte, so that they compare, join and begin with
// one another as the store has it.
export type Bytes = string;

const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

export function toBytes(text: string): Bytes {
  let bytes = "";
  for (const byte of new TextEncoder().encode(text)) bytes += String.fromCharCode(byte);
  return bytes;
}

/** The text that the bytes are in UTF-8, or null if they are none. */
export function toText(bytes: Bytes): string | null {
  const array = new Uint8Array(bytes.length);
  for (let i = 0; i < bytes.length; i++) array[i] = bytes.charCodeAt(i);
  try {
    return decoder.decode(array);
  } catch {
    return null;
  }
}

export function toBase64(bytes: Bytes): string {
  return btoa(bytes);
}

export function fromBase64(text: string | undefined): Bytes {
  return text ? atob(text) : "";
}

/** The end of the range of all keys that begin with the prefix; "\0" if nothing follows them. */
export function prefixEnd(prefix: Bytes): Bytes {
  const head = prefix.replace(/\xff+$/, "");
  if (head === "") return "\0";
  return head.slice(0, -1) + String.fromCharCode(head.charCodeAt(head.length - 1) + 1);
}

function hex(byte: number): string {
  return byte.toString(16).padStart(2, "0");
}

const HIDDEN = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}\\]|(?! )\p{Zs}/u;

/** A key as people read and type it: what cannot be seen is written as \xNN, a backslash twice. */
export function showKey(key: Bytes): string {
  // A space is visible only if it is alone, and within a part of the path.
  return escaped(key).replace(/ +/g, (spaces, at: number, all: string) =>
    /^[^/] [^/]$/.test(all.slice(Math.max(0, at - 1), at + spaces.length + 1)) ? spaces : "\\x20".repeat(spaces.length),
  );
}

function escaped(key: Bytes): string {
  const text = toText(key);
  if (text === null) {
    return key.replace(/[^\x20-\x5b\x5d-\x7e]/g, (char) => (char === "\\" ? "\\\\" : `\\x${hex(char.charCodeAt(0))}`));
  }
  let shown = "";
  for (const char of text) {
    if (!HIDDEN.test(char)) shown += char;
    else if (char === "\\") shown += "\\\\";
    else shown += toBytes(char).replace(/./gs, (byte) => `\\x${hex(byte.charCodeAt(0))}`);
  }
  return shown;
}

/** The key that is meant by what showKey writes, or by plain text. */
export function readKey(shown: string): Bytes {
  return toBytes(shown).replace(/\\x([0-9a-fA-F]{2})|\\\\/g, (_, digits?: string) =>
    digits ? String.fromCharCode(parseInt(digits, 16)) : "\\",
  );
}

export function hexDump(bytes: Bytes, width: number): string {
  const lines: string[] = [];
  for (let at = 0; at < bytes.length; at += width) {
    const part = bytes.slice(at, at + width);
    const codes = Array.from(part, (char) => hex(char.charCodeAt(0))).join(" ");
    const seen = part.replace(/[^\x20-\x7e]/g, ".");
    lines.push(`${at.toString(16).padStart(6, "0")}  ${codes.padEnd(3 * width - 1)}  ${seen}`);
  }
  return lines.join("\n");
}

export function toHex(bytes: Bytes): string {
  return Array.from(bytes, (char, i) => hex(char.charCodeAt(0)) + (i % 16 === 15 ? "\n" : " ")).join("").trim();
}

/** Bytes written as pairs of hex digits; null if something else is there. */
export function fromHex(text: string): Bytes | null {
  const digits = text.replace(/\s+/g, "");
  if (digits.length % 2 !== 0 || /[^0-9a-fA-F]/.test(digits)) return null;
  return digits.replace(/../g, (pair) => String.fromCharCode(parseInt(pair, 16)));
}
