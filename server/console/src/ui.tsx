// The parts that all screens are made of.
import type { ComponentChildren, JSX } from "preact";
import { useId, useLayoutEffect, useRef } from "preact/hooks";
import type { Action } from "./store";

export type Mood = "bad" | "warn" | "good" | "info";

const SIGNS: Record<Mood, string> = { bad: "✕", warn: "!", good: "✓", info: "i" };

export function Sign({ mood }: { mood: Mood }): JSX.Element {
  return (
    <span class={`sign ${mood}`} aria-hidden="true">
      {SIGNS[mood]}
    </span>
  );
}

export function Notice(props: { mood: Mood; title?: string; children?: ComponentChildren }): JSX.Element {
  return (
    <div class={`notice ${props.mood}`} role={props.mood === "bad" ? "alert" : "status"}>
      <Sign mood={props.mood} />
      <div>
        {props.title && <strong>{props.title}</strong>}
        {props.children}
      </div>
    </div>
  );
}

export function Failure({ text }: { text: string }): JSX.Element | null {
  return text === "" ? null : <Notice mood="bad">{text}</Notice>;
}

export function Field(props: { label: string; hint?: string; children: (id: string) => ComponentChildren }): JSX.Element {
  const id = useId();
  return (
    <div class="field">
      <label for={id}>{props.label}</label>
      {props.children(id)}
      {props.hint && <small>{props.hint}</small>}
    </div>
  );
}

export function TextField(props: {
  label: string;
  value: string;
  onInput: (value: string) => void;
  hint?: string;
  type?: "text" | "password" | "search";
  autocomplete?: string;
  required?: boolean;
  mono?: boolean;
}): JSX.Element {
  // Preact declares the attributes of each input type separately, and rejects a union of types.
  const type = (props.type ?? "text") as "text";
  return (
    <Field label={props.label} hint={props.hint ?? ""}>
      {(id) => (
        <input
          id={id}
          class={props.mono ? "mono" : ""}
          type={type}
          value={props.value}
          required={props.required ?? false}
          autocomplete={props.autocomplete ?? "off"}
          spellcheck={false}
          autocapitalize="off"
          onInput={(event) => props.onInput(event.currentTarget.value)}
        />
      )}
    </Field>
  );
}

/** A question in front of the page. Escape and the click beside it close it; the focus goes back to where it was. */
export function Dialog(props: { title: string; isWide?: boolean; onClose: () => void; children: ComponentChildren }): JSX.Element {
  const dialog = useRef<HTMLDialogElement>(null);
  const title = useId();
  // The browser restores the focus only if the dialog closes before its removal. The cleanup of useEffect would run after that.
  useLayoutEffect(() => {
    const element = dialog.current;
    element?.showModal();
    return () => element?.close();
  }, []);
  return (
    <dialog
      ref={dialog}
      class={props.isWide ? "wide" : ""}
      aria-labelledby={title}
      onCancel={(event) => {
        event.preventDefault();
        props.onClose();
      }}
      onMouseDown={(event) => event.target === dialog.current && props.onClose()}
    >
      <div class="dialog">
        <h2 id={title}>{props.title}</h2>
        {props.children}
      </div>
    </dialog>
  );
}

/** A form in a dialog: its fields, what came of it, and the two buttons. */
export function DialogForm(props: {
  title: string;
  submit: string;
  danger?: boolean;
  isWide?: boolean;
  /** There is something else to do first. */
  isBlocked?: boolean;
  action: Action;
  onSubmit: () => Promise<void>;
  onClose: () => void;
  children: ComponentChildren;
}): JSX.Element {
  return (
    <Dialog title={props.title} isWide={props.isWide ?? false} onClose={props.onClose}>
      <form
        onSubmit={(event) => {
          event.preventDefault();
          props.action.run(props.onSubmit);
        }}
      >
        {props.children}
        <Failure text={props.action.error} />
        <div class="buttons end">
          <button type="button" onClick={props.onClose}>
            Cancel
          </button>
          <button type="submit" class={props.danger ? "danger" : "primary"} disabled={props.action.busy || props.isBlocked}>
            {props.submit}
          </button>
        </div>
      </form>
    </Dialog>
  );
}

/** How much of something is used. */
export function Meter(props: { label: string; part: number; mood?: Mood }): JSX.Element {
  const { label, part } = props;
  const percent = Math.min(100, Math.round(part * 100));
  const mood = props.mood ?? (part > 0.95 ? "bad" : part > 0.8 ? "warn" : "good");
  return (
    <span class="meter" role="meter" aria-label={label} aria-valuenow={percent} aria-valuemin={0} aria-valuemax={100}>
      <span class={mood} style={{ width: `${Math.max(percent, part > 0 ? 2 : 0)}%` }} />
    </span>
  );
}

/** One of several, as buttons. */
export function Choice<T extends string>(props: {
  label: string;
  options: readonly (readonly [T, string])[];
  value: T;
  onChange: (value: T) => void;
}): JSX.Element {
  return (
    <div class="choice" role="group" aria-label={props.label}>
      {props.options.map(([value, text]) => (
        <button key={value} type="button" aria-pressed={value === props.value} onClick={() => props.onChange(value)}>
          {text}
        </button>
      ))}
    </div>
  );
}

/** Shows the parts between backticks as code. */
export function WithCommands({ text }: { text: string }): JSX.Element {
  return <>{text.split("`").map((part, i) => (i % 2 === 1 ? <code key={i}>{part}</code> : part))}</>;
}
