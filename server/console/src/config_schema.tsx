// The schema of a configuration: what is wrong with it, and what it would find wrong with the texts in force.
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import type { Reading } from "./config_api";
import { check, showFault } from "./config_api";
import { SchemaDialog } from "./config_dialogs";
import { TextEditor, useFindings, Verdict } from "./config_editor";
import { useSecrets } from "./config_secrets";
import { Notice } from "./ui";
import { LineDifference } from "./value_view";

/** What somebody has written; until then, the text follows the one in the store. */
export interface SchemaDraft {
  text: string;
  /** The schema that it was written over; null: there was none. */
  basedOn: string | null;
}

interface SchemaProps {
  reading: Reading;
  mayWrite: boolean;
  draft: SchemaDraft | null;
  onDraft: (draft: SchemaDraft | null) => void;
}

export function SchemaView({ reading, mayWrite, draft, onDraft }: SchemaProps): JSX.Element {
  const present = reading.schema ?? "";
  const [isAsking, setIsAsking] = useState(false);
  const text = draft?.text ?? present;
  const showSecrets = useSecrets().isShown;
  const findings = useFindings(
    (signal) => {
      const documents = text.trim() === "" ? {} : reading.documents;
      return check({ reading, documents, format: reading.format, schema: text.trim() === "" ? null : text, showSecrets }, signal);
    },
    [text, reading, showSecrets],
  );
  const faults = findings.checked?.faults ?? [];
  const broken = faults.filter((fault) => fault.document);
  const isOvertaken = draft !== null && draft.basedOn !== reading.schema && text !== present;
  const onInput = (now: string): void => onDraft(now === present ? null : { text: now, basedOn: draft ? draft.basedOn : reading.schema });
  return (
    <>
      <TextEditor
        label={`Schema of ${reading.name}`}
        text={text}
        faults={faults.filter((fault) => !fault.document)}
        {...(mayWrite ? { onInput } : {})}
      />
      {broken.length > 0 && (
        <Notice mood="warn" title="The published texts do not match this schema">
          {broken.map((fault, i) => (
            <p key={i}>{showFault(fault)}</p>
          ))}
        </Notice>
      )}
      {isOvertaken && (
        <Notice mood="warn" title="The schema was changed after you started editing">
          <p>Setting your schema would make these changes:</p>
          <LineDifference before={present} after={text} />
          <button type="button" onClick={() => onDraft({ text, basedOn: reading.schema })}>Keep my edit</button>
        </Notice>
      )}
      {mayWrite && (
        <div class="buttons">
          <button
            type="button"
            class="primary"
            disabled={draft === null || text === present || isOvertaken || faults.length > 0}
            onClick={() => setIsAsking(true)}
          >
            Set the schema…
          </button>
          {draft && <button type="button" onClick={() => onDraft(null)}>Discard changes</button>}
          <Verdict findings={findings} />
        </div>
      )}
      {isAsking && draft && (
        <SchemaDialog
          reading={reading}
          text={draft.text}
          basedOn={draft.basedOn}
          onClose={() => setIsAsking(false)}
          onDone={() => {
            onDraft(null);
            setIsAsking(false);
          }}
        />
      )}
    </>
  );
}
