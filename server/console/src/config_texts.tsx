// The document and its layers, as somebody changes them, with what is wrong with them and what a service gets.
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import type { Candidate, Fault, Reading } from "./config_api";
import { check, showFault } from "./config_api";
import { DocumentsDifference, PublishDialog } from "./config_dialogs";
import type { Draft } from "./config_draft";
import { useDraft } from "./config_draft";
import type { Findings } from "./config_editor";
import { TextEditor, useFindings, Verdict, Warnings } from "./config_editor";
import type { Documents } from "./config_input";
import { FORMATS, layerOf, nameFault } from "./config_input";
import { FIRST_MASK } from "./config_masking";
import type { SchemaDraft } from "./config_schema";
import { SchemaView } from "./config_schema";
import { NotMasked, SecretsButton, useMasked, useSecrets } from "./config_secrets";
import type { MaskedEdits } from "./config_unmasking";
import { useMaskedEdits } from "./config_unmasking";
import { useStoredDraft } from "./drafts";
import { DraftsOverflow } from "./drafts_view";
import { FlagList } from "./flag_list";
import { indentJson } from "./json_text";
import { linkTo } from "./route";
import { useAction, useAnswer } from "./store";
import { DialogForm, Failure, Field, Notice, TextField } from "./ui";

// What no document is called.
const FLAGS = "@flags";
const SCHEMA = "@schema";
const VALUE = "@value";
// One object, so that hooks see no change.
const NO_DOCUMENTS = {};

export function ConfigTexts({ reading, mayWrite }: { reading: Reading; mayWrite: boolean }): JSX.Element {
  const { name } = reading;
  const draft = useDraft(reading);
  const [schemaDraft, setSchemaDraft] = useStoredDraft<SchemaDraft>(`Schema of ${name}`, linkTo("config", { name }));
  const views = [...(reading.feature_flags ? [FLAGS] : []), VALUE, SCHEMA];
  const [wantedTab, setTab] = useState(Object.keys(draft.texts)[0] ?? (schemaDraft ? SCHEMA : reading.feature_flags ? FLAGS : name));
  const [dialog, setDialog] = useState<"publish" | "layer" | null>(null);
  const { documents } = draft;
  const binary = Object.fromEntries(reading.not_utf8.map((document) => [document, null]));
  const shown: Record<string, string | null> = { ...reading.documents, ...binary, ...draft.texts };
  // The tab of a new layer disappears when the edits are discarded.
  const tab = views.includes(wantedTab) || Object.hasOwn(shown, wantedTab) ? wantedTab : name;
  const showsDraft = tab !== SCHEMA && tab !== FLAGS;
  const showSecrets = useSecrets().isShown;
  const chosenFormat = draft.format || (reading.exists ? reading.format : "");
  const candidate = { reading, documents: documents ?? NO_DOCUMENTS, format: chosenFormat, schema: reading.schema, showSecrets };
  const ofDraft = useDraftFindings(draft, candidate);
  const { warnings = [], format = "" } = ofDraft.checked ?? {};
  const textFormat = reading.exists ? chosenFormat : chosenFormat || format;
  const edits = useMaskedEdits(shown, textFormat, draft.write);
  const findings = withMaskedEdits(ofDraft, edits);
  const faults = edits.faults.length > 0 ? edits.faults : (findings.checked?.faults ?? []);
  // In a wrong format, the keys of secrets would not be recognized.
  const mayChooseFormat = mayWrite && (showSecrets || !reading.hasSecrets || !reading.exists);
  const mayPublish = draft.isChanged && documents !== null && !draft.isOvertaken && faults.length === 0 && !edits.isPending;
  const onPublished = (isStaged: boolean): void => {
    if (isStaged) draft.discard(); // it is in the rollout, and not in force yet
    else draft.markPublished();
    edits.clear();
    setDialog(null);
  };
  const addLayer = (document: string): void => {
    draft.write(document, (candidate.format || format).startsWith("json") ? "{\n}\n" : "");
    setTab(document);
    setDialog(null);
  };
  return (
    <section
      aria-label="Texts"
      onKeyDown={(event) => {
        if (event.key !== "s" || !(event.ctrlKey || event.metaKey) || !mayWrite) return;
        event.preventDefault();
        if (mayPublish && dialog === null && showsDraft) setDialog("publish");
      }}
    >
      <Tabs {...{ reading, shown, draft, faults, tab, mayWrite }} isSchemaEdited={schemaDraft !== null} onTab={setTab} onLayer={() => setDialog("layer")} />
      {tab === FLAGS && draft.isUnsaved && <Notice mood="info">The list does not include your unpublished edits of the texts.</Notice>}
      {tab === FLAGS && <FlagList reading={reading} mayWrite={mayWrite} />}
      {tab === SCHEMA && <SchemaView reading={reading} mayWrite={mayWrite} draft={schemaDraft} onDraft={setSchemaDraft} />}
      {tab === VALUE && <ServiceValue candidate={candidate} />}
      {!views.includes(tab) && (
        <DocumentText
          {...{ mayWrite, edits }}
          name={tab}
          format={textFormat}
          text={Object.hasOwn(shown, tab) ? shown[tab]! : null}
          faults={faults.filter((fault) => fault.document === tab)}
          onWrite={(text) => draft.write(tab, text)}
        />
      )}
      {tab !== SCHEMA && <SecretsButton />}
      {showsDraft && <FormatChoice value={candidate.format} inferred={format} mayWrite={mayChooseFormat} onChange={draft.chooseFormat} />}
      {showsDraft && <Warnings warnings={warnings} />}
      {draft.isOvertaken && <Overtaken reading={reading} draft={draft} format={textFormat} />}
      <DraftsOverflow />
      {mayWrite && showsDraft && <PublishBar {...{ draft, edits, findings, mayPublish }} onPublish={() => setDialog("publish")} />}
      {dialog === "publish" && documents && (
        <PublishDialog {...{ reading, documents, warnings, onPublished }} edit={draft} format={textFormat} onClose={() => setDialog(null)} />
      )}
      {dialog === "layer" && <LayerDialog known={Object.keys(shown)} name={name} onClose={() => setDialog(null)} onDone={addLayer} />}
    </section>
  );
}

function useDraftFindings({ documents, fault }: Draft, candidate: Candidate): Findings {
  return useFindings(
    async (signal) => {
      if (documents === null) throw new Error(fault);
      return check(candidate, signal);
    },
    [documents, fault, candidate.format, candidate.schema, candidate.showSecrets],
  );
}

/** The findings of the draft do not apply while an editor holds another text. */
function withMaskedEdits(findings: Findings, { isPending, faults }: MaskedEdits): Findings {
  if (isPending) return { checked: null, error: "" };
  return faults.length > 0 ? { checked: { format: "", faults, warnings: [] }, error: "" } : findings;
}

interface TabsProps {
  reading: Reading;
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
function Tabs({ reading, shown, draft, faults, tab, mayWrite, isSchemaEdited, onTab, onLayer }: TabsProps): JSX.Element {
  const button = (key: string, text: string, isMarked: boolean): JSX.Element => (
    <button key={key} type="button" class={Object.hasOwn(shown, key) ? "mono" : ""} aria-pressed={tab === key} onClick={() => onTab(key)}>
      {isMarked && <span role="img" aria-label="with errors">✕ </span>}
      {text}
    </button>
  );
  const titleOf = (document: string): string => (document === reading.name ? document : `@${layerOf(document)}`);
  return (
    <div class="buttons" role="group" aria-label="Show">
      {reading.feature_flags && button(FLAGS, "List of flags", false)}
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
  edits: MaskedEdits;
  findings: Findings;
  mayPublish: boolean;
  onPublish: () => void;
}

function PublishBar({ draft, edits, findings, mayPublish, onPublish }: BarProps): JSX.Element {
  const discard = (): void => {
    edits.clear();
    draft.discard();
  };
  return (
    <div class="buttons">
      <button type="button" class="primary" disabled={!mayPublish} onClick={onPublish}>
        Publish…
      </button>
      {(draft.isUnsaved || edits.faults.length > 0) && <button type="button" onClick={discard}>Discard changes</button>}
      <Verdict findings={findings} />
    </div>
  );
}

interface DocumentTextProps {
  name: string;
  format: string;
  /** null: it is deleted, or no text. */
  text: string | null;
  mayWrite: boolean;
  faults: Fault[];
  edits: MaskedEdits;
  onWrite: (text: string | null) => void;
}

/** The input of a masked text goes to `edits`, so that no mask can get into the draft. */
function DocumentText({ name, format, text, mayWrite, faults, edits, onWrite }: DocumentTextProps): JSX.Element {
  const { isShown } = useSecrets();
  const [typed, setTyped] = useState<string | null>(null); // a text stays open while the user types a secret into it
  const edited = edits.typedIn(name);
  const { texts, error } = useMasked({ after: { [name]: text ?? "" } }, { after_format: format, numbered: mayWrite }, text === typed || edited !== undefined);
  const shown = edited ?? texts?.after[name];
  const isMasked = edited !== undefined || shown !== text;
  const isEditable = mayWrite && (!isMasked || edited !== undefined || shown?.includes(FIRST_MASK) === true);
  const writeOpen = (now: string): void => {
    setTyped(isShown ? null : now);
    onWrite(now);
  };
  const onInput = isMasked ? (now: string): void => edits.type(name, now) : writeOpen;
  useEffect(() => setTyped(null), [isShown]);
  if (text === null) return <Notice mood="info">There is no text to show: it is not UTF-8, or the next publish deletes it.</Notice>;
  return (
    <>
      {shown === undefined ? <NotMasked error={error} /> : <TextEditor label={`Text of ${name}`} text={shown} faults={faults} {...(isEditable ? { onInput } : {})} />}
      {mayWrite && shown !== undefined && isMasked && (
        <p class="quiet">{isEditable ? "Each mask keeps its secret. To change a secret, show the secrets." : "To edit this text, show its secrets."}</p>
      )}
      {layerOf(name) !== "" && mayWrite && (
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
  const layers = Object.keys(documents).map(layerOf).filter(Boolean);
  const used = chosen.filter((layer) => layers.includes(layer));
  const { answer: checked, error } = useAnswer((signal) => check(candidate, signal, used), [documents, format, schema, chosen, candidate.showSecrets]);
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
