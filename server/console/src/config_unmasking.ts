// Edits of texts whose secrets are masked. The member puts the secrets back after each input, and only a text that it has accepted
// gets into the draft. The draft therefore never holds a mask, a changed secret, or a secret in a place where it would be shown.
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import type { Fault } from "./config_api";
import type { Changes } from "./config_input";
import { withLf } from "./config_input";
import { unmaskText } from "./config_masking";
import { useSecrets } from "./config_secrets";

interface MaskedEdit {
  /** The masks are numbered as they were in this text, with this schema. */
  original: string;
  schema: string;
  /** The content of the editor. */
  typed: string;
  /** The real text in the draft. */
  text: string;
  isPending: boolean;
  /** Why `typed` is not in the draft. */
  fault: Fault | null;
}

export interface MaskedEdits {
  /** Returns the content of the editor, or undefined if the user has not typed into this masked text. */
  typedIn: (document: string) => string | undefined;
  type: (document: string, typed: string) => void;
  isPending: boolean;
  faults: Fault[];
  clear: () => void;
}

/** `texts` are those of the draft, and `write` changes one of them. */
export function useMaskedEdits(texts: Changes, format: string, write: (document: string, text: string) => void): MaskedEdits {
  const { schema, isShown } = useSecrets();
  const [edits] = useState(new Map<string, MaskedEdit>());
  const [, render] = useState({});
  const latestWrite = useRef(write);
  latestWrite.current = write;
  // An edit ends when its text changes in another way. An answer that arrives later is ignored.
  for (const [document, edit] of edits) {
    if (isShown || edit.schema !== schema || withLf(texts[document] ?? null) !== withLf(edit.text)) edits.delete(document);
  }
  useLayoutEffect(() => () => edits.clear(), []);

  /** Sends the latest input, until the member has answered for it. */
  const settle = async (document: string, edit: MaskedEdit): Promise<void> => {
    const { typed } = edit;
    const answer = await unmaskText({ name: document, format, schema: edit.schema, original: edit.original, edited: typed }).catch(
      (error: unknown) => ({ text: "", fault: { document, message: `The edit was not saved. ${error instanceof Error ? error.message : String(error)}` } }),
    );
    if (edits.get(document) !== edit) return;
    if (edit.typed !== typed) return settle(document, edit);
    Object.assign(edit, { isPending: false, fault: answer.fault, text: answer.fault ? edit.text : answer.text });
    if (answer.fault === null) latestWrite.current(document, answer.text);
    render({});
  };
  const type = (document: string, typed: string): void => {
    const text = texts[document] ?? "";
    const edit = edits.get(document) ?? { original: text, schema: schema ?? "", typed, text, isPending: false, fault: null };
    const isSettling = edit.isPending;
    edits.set(document, Object.assign(edit, { typed, isPending: true }));
    if (!isSettling) void settle(document, edit);
    render({});
  };
  const all = [...edits.values()];
  return {
    typedIn: (document) => edits.get(document)?.typed,
    type,
    isPending: all.some((edit) => edit.isPending),
    faults: all.flatMap((edit) => edit.fault ?? []),
    clear: () => {
      edits.clear();
      render({});
    },
  };
}
