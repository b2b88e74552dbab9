// The document and its layers, as somebody changes them, with what is wrong with them and what a service gets.
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import type { Candidate, Checked, Fault, Reading } from "./config_api";
import { check, showFault } from "./config_api";
import { DocumentsDifference, PublishDialog } from "./config_dialogs";
import type { Draft } from "./config_draft";
import { useDraft } from "./config_draft";
import type { Findings } from "./config_editor";
import { TextEditor, useFindings, Verdict, Warnings } from "./config_editor";
import type { Documents } from "./config_input";
import { FORMATS, layerOf, nameFault } from "./config_input";
import type { SchemaDraft } from "./config_schema";
import { SchemaView } from "./config_schema";
import { NotMasked, SecretsButton, useMasked, useSecrets } from "./config_secrets";
import { useStoredDraft } from "./drafts";
import { DraftsOverflow } from "./drafts_view";
import { indentJson } from "./json_text";
import { linkTo } from "./route";
import { useAction } from "./store";
import { DialogForm, Failure, Field, Notice, TextField } from "./ui";

// What no document is called.
const SCHEMA = "@schema";
const VALUE = "@value";
// One object, so that hooks see no change.
const NO_DOCUMENTS = {};

export function ConfigTexts({ reading, mayWrite }: { reading: Reading; mayWrite: boolean }): JSX.Element {
  const { name } = reading;
  const draft = useDraft(reading);
  const [schemaDraft, setSchemaDraft] = useStoredDraft<SchemaDraft>(`Schema of ${name}`, linkTo("config", { name }));
  const [wantedTab, setTab] = useState(Object.keys(draft.texts)[0] ?? (schemaDraft ? SCHEMA : name));
  const [dialog, setDialog] = useState<"publish" | "layer" | null>(null);
  const { documents } = draft;
  const binary = Object.fromEntries(reading.not_utf8.map((document) => [document, null]));
  const shown: Record<string, string | null> = { ...reading.documents, ...binary, ...draft.texts };
  // The tab of a new layer disappears when the edits are discarded.
  const tab = wantedTab === SCHEMA || wantedTab === VALUE || Object.hasOwn(shown, wantedTab) ? wantedTab : name;
  const showSecrets = useSecrets().isShown;
  const chosenFormat = draft.format || (reading.exists ? reading.format : "");
  const candidate = { reading, documents: documents ?? NO_DOCUMENTS, format: chosenFormat, schema: reading.schema, showSecrets };
  const findings = useFindings(
    async (signal) => {
      if (documents === null) throw new Error(draft.fault);
      return check(candidate, signal);
    },
    [documents, draft.fault, candidate.format, reading.schema, showSecrets],
  );
  const { faults = [], warnings = [], format = "" } = findings.checked ?? {};
  const textFormat = reading.exists ? chosenFormat : chosenFormat || format;
  // In a wrong format, the keys of secrets would not be recognized.
  const mayChooseFormat = mayWrite && (showSecrets || !reading.hasSecrets || !reading.exists);
  const mayPublish = draft.isChanged && documents !== null && !draft.isOvertaken && faults.length === 0;
  return (
    <section
      aria-label="Texts"
      onKeyDown={(event) => {
        if (event.key !== "s" || !(event.ctrlKey || event.metaKey) || !mayWrite) return;
        event.preventDefault();
        if (mayPublish && dialog === null && tab !== SCHEMA) setDialog("publish");
      }}
    >
      <Tabs {...{ name, shown, draft, faults, tab, mayWrite }} isSchemaEdited={schemaDraft !== null} onTab={setTab} onLayer={() => setDialog("layer")} />
      {tab === SCHEMA ? (
        <SchemaView reading={reading} mayWrite={mayWrite} draft={schemaDraft} onDraft={setSchemaDraft} />
      ) : tab === VALUE ? (
        <ServiceValue candidate={candidate} />
      ) : (
        <DocumentText
          name={tab}
          format={textFormat}
          text={Object.hasOwn(shown, tab) ? shown[tab]! : null}
          isLayer={tab !== name}
          mayWrite={mayWrite}
          faults={faults.filter((fault) => fault.document === tab)}
          onWrite={(text) => draft.write(tab, text)}
        />
      )}
      {tab !== SCHEMA && <SecretsButton />}
      {tab !== SCHEMA && <FormatChoice value={candidate.format} inferred={format} mayWrite={mayChooseFormat} onChange={draft.chooseFormat} />}
      {tab !== SCHEMA && <Warnings warnings={warnings} />}
      {draft.isOvertaken && <Overtaken reading={reading} draft={draft} format={textFormat} />}
      <DraftsOverflow />
      {mayWrite && tab !== SCHEMA && <PublishBar draft={draft} findings={findings} mayPublish={mayPublish} onPublish={() => setDialog("publish")} />}
      {dialog === "publish" && documents && (
        <PublishDialog reading={reading} draft={draft} documents={documents} format={textFormat} warnings={warnings} onClose={() => setDialog(null)} />
      )}
      {dialog === "layer" && (
        <LayerDialog
          known={Object.keys(shown)}
          name={name}
          onClose={() => setDialog(null)}
          onDone={(document) => {
            draft.write(document, (candidate.format || format).startsWith("json") ? "{\n}\n" : "");
            setTab(document);
            setDialog(null);
          }}
        />
      )}
    </section>
  );
}

interface TabsProps {
  name: string;
  shown: Record<string, string | null>;
  draft: Draft;
  faults: Fault[];
  tab: string;
  mayWrite: boolean;
  isSchemaEdited: boolean;
  onTab: (tab: string) => void;
  onLayer: () => void;
}

/** The document, its layers, and what comes of them. */
function Tabs({ name, shown, draft, faults, tab, mayWrite, isSchemaEdited, onTab, onLayer }: TabsProps): JSX.Element {
  const button = (key: string, text: string, isMarked: boolean): JSX.Element => (
    <button key={key} type="button" class={Object.hasOwn(shown, key) ? "mono" : ""} aria-pressed={tab === key} onClick={() => onTab(key)}>
      {isMarked && <span role="img" aria-label="with errors">✕ </span>}
      {text}
    </button>
  );
  const titleOf = (document: string): string => (document === name ? name : `@${layerOf(document)}`);
  return (
    <div class="buttons" role="group" aria-label="Show">
      {Object.keys(shown).map((document) =>
        button(
          document,
          titleOf(document) + (Object.hasOwn(draft.texts, document) ? " *" : ""),
          faults.some((fault) => fault.document === document),
        ),
      )}
      {mayWrite && (
        <button type="button" onClick={onLayer}>
          + Layer
        </button>
      )}
      {button(VALUE, "What a service gets", false)}
      {button(SCHEMA, isSchemaEdited ? "Schema *" : "Schema", faults.some((fault) => !fault.document))}
    </div>
  );
}

interface FormatProps {
  value: string;
  inferred: string;
  mayWrite: boolean;
  onChange: (format: string) => void;
}

/** The format of the document and its layers. If `value` is empty, a publish infers it. */
function FormatChoice({ value, inferred, mayWrite, onChange }: FormatProps): JSX.Element {
  return (
    <div class="buttons">
      <Field label="Format">
        {(id) => (
          <select id={id} value={value} disabled={!mayWrite} onChange={(event) => onChange(event.currentTarget.value)}>
            {value === "" && <option value="">{inferred ? `${inferred} (inferred)` : "inferred"}</option>}
            {FORMATS.map((format) => (
              <option key={format}>{format}</option>
            ))}
          </select>
        )}
      </Field>
    </div>
  );
}

function Overtaken({ reading, draft, format }: { reading: Reading; draft: Draft; format: string }): JSX.Element {
  const { version } = reading;
  return (
    <Notice mood="warn" title="The configuration was changed after you started editing">
      <p>{version ? `Version ${version} is now in force.` : "It was changed without a publish."} Publishing your edit would make these changes:</p>
      {draft.documents && <DocumentsDifference before={reading.documents} after={draft.documents} formats={{ after_format: format }} />}
      <button type="button" onClick={draft.goOn}>Keep my edit</button>
    </Notice>
  );
}

interface BarProps {
  draft: Draft;
  findings: Findings;
  mayPublish: boolean;
  onPublish: () => void;
}

function PublishBar({ draft, findings, mayPublish, onPublish }: BarProps): JSX.Element {
  return (
    <div class="buttons">
      <button type="button" class="primary" disabled={!mayPublish} onClick={onPublish}>
        Publish…
      </button>
      {draft.isUnsaved && <button type="button" onClick={draft.discard}>Discard changes</button>}
      <Verdict findings={findings} />
    </div>
  );
}

interface DocumentTextProps {
  name: string;
  format: string;
  /** null: it is deleted, or no text. */
  text: string | null;
  isLayer: boolean;
  mayWrite: boolean;
  faults: Fault[];
  onWrite: (text: string | null) => void;
}

/** A masked text is read-only, so that no mask can get into the draft. */
function DocumentText({ name, format, text, isLayer, mayWrite, faults, onWrite }: DocumentTextProps): JSX.Element {
  const { isShown } = useSecrets();
  const [typed, setTyped] = useState<string | null>(null); // a text stays open while the user types a secret into it
  const { texts, error } = useMasked({ after: { [name]: text ?? "" } }, { after_format: format }, text === typed);
  const shown = texts?.after[name];
  const onInput = (now: string): void => {
    setTyped(isShown ? null : now);
    onWrite(now);
  };
  useEffect(() => setTyped(null), [isShown]);
  if (text === null) return <Notice mood="info">There is no text to show: it is not UTF-8, or the next publish deletes it.</Notice>;
  return (
    <>
      {shown === undefined ? (
        <NotMasked error={error} />
      ) : (
        <TextEditor label={`Text of ${name}`} text={shown} faults={faults} {...(mayWrite && shown === text ? { onInput } : {})} />
      )}
      {mayWrite && shown !== undefined && shown !== text && <p class="quiet">To edit this text, show its secrets.</p>}
      {isLayer && mayWrite && (
        <div>
          <button type="button" onClick={() => onWrite(null)}>Delete this layer</button>
        </div>
      )}
    </>
  );
}

interface LayerProps {
  name: string;
  known: string[];
  onClose: () => void;
  onDone: (document: string) => void;
}

function LayerDialog({ name, known, onClose, onDone }: LayerProps): JSX.Element {
  const action = useAction();
  const [layer, setLayer] = useState("");
  return (
    <DialogForm
      title="Add a layer"
      submit="Add"
      action={action}
      onSubmit={async () => {
        if (nameFault(layer)) throw new Error(nameFault(layer));
        const document = `${name}@${layer}`;
        if (known.includes(document)) throw new Error("A layer with this name already exists.");
        onDone(document);
      }}
      onClose={onClose}
    >
      <p>Services that take this layer get the document with its changes.</p>
      <TextField label="Name" value={layer} onInput={setLayer} mono required />
    </DialogForm>
  );
}

/** The merged value for the layers that somebody chooses, in the order in which they were chosen. */
function ServiceValue({ candidate }: { candidate: Candidate }): JSX.Element {
  const { documents, format, schema } = candidate;
  const [chosen, setChosen] = useState<string[]>([]);
  const [checked, setChecked] = useState<Checked | null>(null);
  const [error, setError] = useState("");
  const layers = Object.keys(documents).map(layerOf).filter(Boolean);
  const used = chosen.filter((layer) => layers.includes(layer));
  useEffect(() => {
    const ended = new AbortController();
    const finish = (now: Checked | null, why: string): void => {
      if (ended.signal.aborted) return;
      setChecked(now);
      setError(why);
    };
    check(candidate, ended.signal, used).then(
      (now) => finish(now, ""),
      (reason: unknown) => finish(null, String(reason instanceof Error ? reason.message : reason)),
    );
    return () => ended.abort();
  }, [documents, format, schema, chosen, candidate.showSecrets]);
  return (
    <div class="value">
      {layers.length > 0 && (
        <div class="buttons" role="group" aria-label="Layers that the service takes">
          {layers.map((layer) => (
            <label key={layer} class="check">
              <input
                type="checkbox"
                checked={used.includes(layer)}
                onChange={(event) => setChosen(event.currentTarget.checked ? [...used, layer] : used.filter((each) => each !== layer))}
              />
              <span class="mono">{layer}</span>
            </label>
          ))}
          {used.length > 1 && <span class="quiet">in this order: {used.join(", ")}; later ones win</span>}
        </div>
      )}
      <Failure text={error} />
      {checked && checked.faults.length > 0 && (
        <Notice mood="bad" title="A service would reject this value and keep its current one">
          {checked.faults.map((fault, i) => (
            <p key={i}>{showFault(fault)}</p>
          ))}
        </Notice>
      )}
      {checked?.value !== undefined && (
        <MaskedValue
          value={checked.value}
          format={checked.format}
          sources={Object.fromEntries(Object.entries(documents).filter(([name]) => ["", ...used].includes(layerOf(name))))}
        />
      )}
    </div>
  );
}

/** `sources` are the texts from which the value was merged. */
function MaskedValue({ value, format, sources }: { value: string; format: string; sources: Documents }): JSX.Element {
  const { texts, error } = useMasked({ value, after: sources }, { after_format: format });
  if (texts === null) return <NotMasked error={error} />;
  return (
    <pre class="mono wrap" role="group" tabIndex={0} aria-label="Value">
      {indentJson(texts.value) ?? texts.value}
    </pre>
  );
}
