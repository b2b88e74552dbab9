// The unpublished edits of a configuration. They are kept when other users change the configuration.
import { useEffect, useMemo, useState } from "preact/hooks";
import type { Reading } from "./config_api";
import type { Changes, Documents } from "./config_input";
import { changesOf } from "./config_input";
import { useStoredDraft } from "./drafts";
import { linkTo } from "./route";

interface Kept {
  texts: Changes;
  /** The format that the author has chosen; empty if it stays, or is inferred. */
  format: string;
  /** The revision of the texts that they were written over. */
  basedOn: number;
}

export interface Draft extends Kept {
  /** All texts as they would be published; null: that is not possible, and `fault` says why. */
  documents: Documents | null;
  fault: string;
  isChanged: boolean;
  /** Somebody else has changed the configuration since. */
  isOvertaken: boolean;
  /** null: the layer is deleted. */
  write: (document: string, text: string | null) => void;
  chooseFormat: (format: string) => void;
  /** Publishes over what the others have done. */
  goOn: () => void;
  discard: () => void;
  /** Stops treating the edits as unsaved, but shows them until the new version has been read. */
  markPublished: () => void;
  /** False for the sample text of a new configuration. */
  isUnsaved: boolean;
}

function beginOf({ name, exists, revision }: Reading): Kept {
  // A JSON sample would make a document with another extension JSON.
  const sample = /\.(?!json$)[^./]+$/i.test(name) ? "" : '{\n  "key": "value"\n}\n';
  return { texts: exists ? {} : { [name]: sample }, format: "", basedOn: revision };
}

/** Returns what is left to publish. */
function changesTo(reading: Reading, kept: Kept): Kept & { isChanged: boolean } {
  const texts = changesOf(kept.texts, reading.documents);
  const format = reading.exists && kept.format === reading.format ? "" : kept.format;
  return { texts, format, basedOn: kept.basedOn, isChanged: Object.keys(texts).length > 0 || format !== "" };
}

function documentsAfter(reading: Reading, texts: Changes): [Documents | null, string] {
  const binary = reading.not_utf8.find((document) => !Object.hasOwn(texts, document));
  if (binary !== undefined) return [null, `${binary} is not UTF-8: change it as a key.`];
  const all = Object.entries({ ...reading.documents, ...texts }).filter((each): each is [string, string] => each[1] !== null);
  return [Object.fromEntries(all), ""];
}

export function useDraft(reading: Reading): Draft {
  const [unsaved, setUnsaved] = useStoredDraft<Kept>(`Configuration ${reading.name}`, linkTo("config", { name: reading.name }));
  const [published, setPublished] = useState<Kept | null>(null);
  const kept = useMemo(
    () => unsaved ?? (published?.basedOn === reading.revision ? published : beginOf(reading)),
    [unsaved, published, reading],
  );
  const left = useMemo(() => changesTo(reading, kept), [kept, reading]);
  const { texts, format, isChanged } = left;
  const setKept = (next: Kept): void => {
    const rest = changesTo(reading, next);
    setUnsaved(rest.isChanged ? rest : null);
    setPublished(null);
  };
  useEffect(() => {
    // A text that equals the stored one is no longer an edit, even if the stored one changes again.
    if (unsaved !== null && (!isChanged || Object.keys(texts).length < Object.keys(unsaved.texts).length)) setKept(unsaved);
  }, [reading]);
  const [documents, fault] = useMemo(() => documentsAfter(reading, texts), [reading, texts]);
  const basedOn = isChanged ? kept.basedOn : reading.revision;
  return {
    ...left,
    documents,
    fault,
    isOvertaken: basedOn !== reading.revision,
    write: (document, text) => setKept({ texts: { ...texts, [document]: text }, format, basedOn }),
    chooseFormat: (chosen) => setKept({ texts, format: chosen, basedOn }),
    goOn: () => setKept({ ...kept, basedOn: reading.revision }),
    isUnsaved: unsaved !== null,
    discard: () => setKept({ texts: {}, format: "", basedOn }),
    markPublished: () => {
      setUnsaved(null);
      setPublished(kept);
    },
  };
}
