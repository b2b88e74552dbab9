// Changes of a configuration, each with what it does before it is done: publish, roll back, give up a roll-out, set the schema.
import type { ComponentChildren, JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { user } from "./api";
import type { Change, Fault, Reading, Rollout, Stage, Version } from "./config_api";
import { abandon, previousVersion, publish, restore, setSchema } from "./config_api";
import type { Draft } from "./config_draft";
import { Warnings } from "./config_editor";
import type { Documents } from "./config_input";
import { readLabels, readSteps } from "./config_input";
import type { Formats } from "./config_masking";
import { NotMasked, SecretsButton, useMasked } from "./config_secrets";
import { indentJson } from "./json_text";
import type { Action } from "./store";
import { useAction } from "./store";
import { Choice, DialogForm, Notice, TextField } from "./ui";
import { LineDifference } from "./value_view";

const AUTHOR = "conclave-author";
const LINE_LENGTH_MAX = 200;

interface DifferenceProps {
  before: Documents;
  after: Documents;
  /** By default both are in the format of the version in force. */
  formats?: Partial<Formats>;
}

/** Indents JSON that was written as one long line, unless that hides the change. */
function readable(before: string, after: string): { before: string; after: string } {
  const isOneLine = (text: string): boolean => text.length > LINE_LENGTH_MAX && !text.trimEnd().includes("\n");
  const [first, second] = isOneLine(before) && isOneLine(after) ? [indentJson(before), indentJson(after)] : [];
  return first && second && first !== second ? { before: first, after: second } : { before, after };
}

/** Shows the texts that differ, with their secrets masked. */
export function DocumentsDifference({ before, after, formats }: DifferenceProps): JSX.Element {
  const textIn = (documents: Documents, name: string): string | null => (Object.hasOwn(documents, name) ? documents[name]! : null);
  const isChanged = (name: string): boolean => textIn(before, name) !== textIn(after, name);
  const changed = Object.keys({ ...before, ...after }).filter(isChanged).sort();
  const changedIn = (documents: Documents): Documents => Object.fromEntries(Object.entries(documents).filter(([name]) => isChanged(name)));
  const { texts, error } = useMasked({ before: changedIn(before), after: changedIn(after) }, formats);
  if (changed.length === 0) return <p class="quiet">The texts are unchanged.</p>;
  return (
    <>
      {texts === null && <NotMasked error={error} />}
      {texts !== null &&
        changed.map((name) => (
          <section key={name} aria-label={`Changes of ${name}`}>
            <h3 class="mono break">
              {name}
              {!Object.hasOwn(after, name) && <small> is deleted</small>}
              {!Object.hasOwn(before, name) && <small> is new</small>}
            </h3>
            <LineDifference {...readable(textIn(texts.before, name) ?? "", textIn(texts.after, name) ?? "")} />
          </section>
        ))}
      <SecretsButton />
    </>
  );
}

function Checkbox({ label, checked, onChange }: { label: string; checked: boolean; onChange: (now: boolean) => void }): JSX.Element {
  return (
    <label class="check">
      <input type="checkbox" checked={checked} onChange={(event) => onChange(event.currentTarget.checked)} />
      {label}
    </label>
  );
}

interface ChangeFormProps {
  title: string;
  submit: string;
  danger?: boolean;
  isBlocked?: boolean;
  action: Action;
  /** The reason until the user types another. A reason is required. */
  reason: string;
  onSubmit: (change: Change) => Promise<void>;
  onClose: () => void;
  children: ComponentChildren;
}

/** Asks who and why, for the log. */
function ChangeForm({ reason: given, onSubmit, children, ...form }: ChangeFormProps): JSX.Element {
  const [author, setAuthor] = useState(user.value?.name ?? localStorage.getItem(AUTHOR) ?? "");
  const [typed, setReason] = useState<string | null>(null);
  const reason = typed ?? given;
  const submit = (): Promise<void> => {
    if (user.value === null) localStorage.setItem(AUTHOR, author);
    return onSubmit({ author, reason });
  };
  return (
    <DialogForm {...form} isWide onSubmit={submit}>
      {children}
      <div class="pair">
        <TextField label="Reason" value={reason} onInput={setReason} required />
        <TextField label="Author" value={author} onInput={setAuthor} />
      </div>
    </DialogForm>
  );
}

/** The settings of a rollout as they were typed. */
interface RolloutInput {
  percent: string;
  bake: string;
  fail: string;
  only: string;
  force: boolean;
}

function rolloutOf({ percent, bake, fail, only, force }: RolloutInput): Rollout {
  const steps = readSteps(percent);
  const labels = readLabels(only);
  if (steps === null) throw new Error("Stages must be rising percentages, as in 10, 50.");
  if (labels === null) throw new Error("Each label needs a name and a value, as in region=eu.");
  if (!/^\d{1,8}$/.test(bake) || !/^\d{1,3}$/.test(fail)) throw new Error("The bake time and the failure limit must be whole numbers.");
  return { percent: steps, bake_seconds: Number(bake), fail_percent: Number(fail), only: labels, force };
}

function RolloutFields({ input, onInput }: { input: RolloutInput; onInput: (now: RolloutInput) => void }): JSX.Element {
  const field = (name: "percent" | "bake" | "fail" | "only", label: string, hint: string): JSX.Element => (
    <TextField label={label} value={input[name]} onInput={(text) => onInput({ ...input, [name]: text })} hint={hint} />
  );
  return (
    <>
      <div class="pair">
        {field("percent", "Stages, %", "Shares of all instances. The last stage is followed by 100 %.")}
        {field("bake", "Bake time, s", "The time without failures before the next stage.")}
        {field("fail", "Failure limit, %", "The rollout is abandoned if more instances fail.")}
        {field("only", "Only labels", "Limits the stages to these instances, as in region=eu.")}
      </div>
      <Checkbox label="Advance even if no instance has tried the change" checked={input.force} onChange={(force) => onInput({ ...input, force })} />
      <p class="quiet">The cluster advances the rollout with your permissions, also after you close this page.</p>
    </>
  );
}

interface PublishProps {
  reading: Reading;
  edit: Pick<Draft, "texts" | "format" | "basedOn">;
  /** All texts after the edit; null: they are not known. */
  documents: Documents | null;
  /** The format that the texts will have. */
  format: string;
  warnings: Fault[];
  reason?: string;
  isBlocked?: boolean;
  onPublished: (isStaged: boolean) => void;
  onClose: () => void;
  children?: ComponentChildren;
}

export function PublishDialog({ reading, edit, documents, format: newFormat, warnings, reason = "", onPublished, onClose, ...props }: PublishProps): JSX.Element {
  const action = useAction();
  const [way, setWay] = useState<"at once" | "in steps">("at once");
  const [input, setInput] = useState<RolloutInput>({ percent: "10, 50", bake: "300", fail: "5", only: "", force: false });
  const [agreed, setAgreed] = useState<number | null>(null); // `staged` when the author declared the emergency
  const staged = reading.stage?.version.number ?? 0;
  const emergency = agreed === staged;
  const mayStage = reading.exists && staged === 0;
  const isInSteps = way === "in steps" && mayStage;
  const submit = async (change: Change): Promise<void> => {
    const { texts, format, basedOn } = edit;
    await publish(reading.name, { ...change, texts, format, basedOn, ...(isInSteps ? { emergency: false, rollout: rolloutOf(input) } : { emergency }) });
    onPublished(isInSteps);
  };
  const isBlocked = props.isBlocked === true || (staged !== 0 && !emergency);
  const emergencyBox = <Checkbox label="This is an emergency change" checked={emergency} onChange={(is) => setAgreed(is ? staged : null)} />;
  return (
    <ChangeForm title={`Publish ${reading.name}`} submit="Publish" reason={reason} isBlocked={isBlocked} action={action} onSubmit={submit} onClose={onClose}>
      {props.children}
      {documents && <DocumentsDifference before={reading.documents} after={documents} formats={{ after_format: newFormat }} />}
      {edit.format && <p>The format becomes {edit.format}.</p>}
      <Warnings warnings={warnings} />
      {staged !== 0 && (
        <Notice mood="warn" title={`Version ${staged} is being rolled out`}>
          <p>An emergency change abandons that rollout, and reaches all instances at once.</p>
          {emergencyBox}
        </Notice>
      )}
      {mayStage && (
        <Choice
          label="Rollout"
          options={[
            ["at once", "All at once"],
            ["in steps", "In stages"],
          ]}
          value={way}
          onChange={setWay}
        />
      )}
      {mayStage && !isInSteps && emergencyBox}
      {isInSteps && reading.feature_flags && <Notice mood="info">OFREP clients take no part in the stages. They get the change when the rollout ends.</Notice>}
      {isInSteps && <RolloutFields input={input} onInput={setInput} />}
    </ChangeForm>
  );
}

interface RollbackProps {
  reading: Reading;
  /** null: the previous text. */
  version: Version | null;
  onClose: () => void;
}

export function RollbackDialog({ reading, version, onClose }: RollbackProps): JSX.Element | null {
  const action = useAction();
  const [shown] = useState(reading); // what the difference is of
  const [wanted, setWanted] = useState<Pick<Version, "number" | "documents" | "format"> | null>(version);
  useEffect(() => {
    if (version !== null) return;
    action.run(async () => setWanted(await previousVersion(shown)));
  }, []);
  if (wanted === null && action.error === "") return null; // it takes a moment
  const number = wanted?.number ?? "";
  return (
    <ChangeForm
      title={`Roll back ${reading.name}`}
      submit={`Roll back to version ${number}`}
      danger
      isBlocked={wanted === null}
      reason={`back to version ${number}`}
      action={action}
      onSubmit={async (change) => {
        if (wanted) await restore(shown, wanted.number, change);
        onClose();
      }}
      onClose={onClose}
    >
      {wanted && <DocumentsDifference before={shown.documents} after={wanted.documents} formats={{ before_format: shown.format, after_format: wanted.format }} />}
    </ChangeForm>
  );
}

export function GiveUpDialog({ name, stage, onClose }: { name: string; stage: Stage; onClose: () => void }): JSX.Element {
  const action = useAction();
  const { number } = stage.version;
  return (
    <ChangeForm
      title={`Abandon the rollout of version ${number}`}
      submit="Abandon rollout"
      danger
      reason="abandoned in the console"
      action={action}
      onSubmit={async (change) => {
        await abandon(name, number, change);
        onClose();
      }}
      onClose={onClose}
    >
      <p>The instances that have it return to the version in force.</p>
    </ChangeForm>
  );
}

interface SchemaProps {
  reading: Reading;
  text: string;
  basedOn: string | null;
  onClose: () => void;
  onDone: () => void;
}

export function SchemaDialog({ reading, text, basedOn, onClose, onDone }: SchemaProps): JSX.Element {
  const action = useAction();
  const isRemoved = text.trim() === "";
  return (
    <DialogForm
      title={`${isRemoved ? "Remove" : "Set"} the schema of ${reading.name}`}
      submit={isRemoved ? "Remove schema" : "Set schema"}
      danger={isRemoved}
      isWide
      action={action}
      onSubmit={async () => {
        await setSchema(reading.name, isRemoved ? null : text, basedOn);
        onDone();
      }}
      onClose={onClose}
    >
      <LineDifference before={reading.schema ?? ""} after={isRemoved ? "" : text} />
      <Notice mood="info">The change applies immediately, to every publish and to every text that a service reads.</Notice>
    </DialogForm>
  );
}
