// One feature flag: its switch, its default variant, its targeting, and its result for a context.
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { showKey, toBytes } from "./bytes";
import type { Flag, FlagChange } from "./flag_api";
import { shortened, showTargeting } from "./flag_rules";
import { indentJson } from "./json_text";

const VALUE_LENGTH_MAX = 40;

const REASONS: Record<string, string> = {
  STATIC: "no targeting",
  TARGETING_MATCH: "chosen by targeting",
  DEFAULT: "targeting chose nothing",
  DISABLED: "disabled",
};

/** Escapes the characters that are invisible, or would turn the line around. */
export const showName = (name: string): string => showKey(toBytes(name));

function showVariant(flag: Flag, variant: string): string {
  return `${showName(variant)}: ${shortened(flag.variants.get(variant) ?? "", VALUE_LENGTH_MAX)}`;
}

interface VariantProps {
  flag: Flag;
  value: string;
  /** None: it cannot be changed. */
  onChange: ((variant: string) => void) | undefined;
}

export function VariantChoice({ flag, value, onChange }: VariantProps): JSX.Element {
  return (
    <select aria-label={`Default variant of ${showName(flag.name)}`} value={value} disabled={onChange === undefined} onChange={(event) => onChange?.(event.currentTarget.value)}>
      {value === "" && <option value="">the default in the code</option>}
      {[...flag.variants.keys()].map((variant) => (
        <option key={variant} value={variant}>
          {showVariant(flag, variant)}
        </option>
      ))}
    </select>
  );
}

function Targeting({ rule }: { rule: string }): JSX.Element {
  const [isOpen, setIsOpen] = useState(false);
  if (rule === "") return <span class="quiet">none</span>;
  return (
    <details onToggle={(event) => setIsOpen(event.currentTarget.open)}>
      <summary>{showTargeting(rule)}</summary>
      {isOpen && <pre class="mono wrap">{indentJson(rule)}</pre>}
    </details>
  );
}

function Result({ flag }: { flag: Flag }): JSX.Element {
  if (flag.error !== "") return <span class="verdict bad">✕ {flag.error}</span>;
  return (
    <span>
      <strong>{flag.variant === "" ? "the default in the code" : showVariant(flag, flag.variant)}</strong>
      <small>{REASONS[flag.reason] ?? flag.reason}</small>
    </span>
  );
}

interface RowProps {
  flag: Flag;
  /** The same flag with its result. null: that is not known. None: there is no context. */
  evaluated: Flag | null | undefined;
  /** None: nothing may be changed. */
  onChange: ((change: FlagChange) => void) | undefined;
}

export function FlagRow({ flag, evaluated, onChange }: RowProps): JSX.Element {
  const name = showName(flag.name);
  const heading = (
    <th scope="row">
      <bdi class="mono">{name}</bdi>
      {flag.layers.length > 0 && <span class="tag">overridden in {shortened(flag.layers.map((layer) => `@${layer}`).join(", "))}</span>}
      {flag.description && <small>{shortened(flag.description)}</small>}
    </th>
  );
  if (flag.masked) {
    return (
      <tr>
        {heading}
        <td class="quiet" colSpan={evaluated === undefined ? 3 : 4}>This flag is a secret.</td>
      </tr>
    );
  }
  const toggle = (): void => onChange?.({ flag, field: "state", value: flag.enabled ? "DISABLED" : "ENABLED" });
  return (
    <tr>
      {heading}
      <td data-label="State">
        <button type="button" class="switch" role="switch" aria-label={name} aria-checked={flag.enabled} disabled={onChange === undefined} onClick={toggle}>
          {flag.enabled ? "Enabled" : "Disabled"}
        </button>
      </td>
      <td data-label="Default variant">
        <VariantChoice flag={flag} value={flag.default_variant} onChange={onChange && ((value) => onChange({ flag, field: "defaultVariant", value }))} />
      </td>
      <td data-label="Targeting">
        <Targeting rule={flag.targeting} />
      </td>
      {evaluated !== undefined && <td data-label="Result">{evaluated && <Result flag={evaluated} />}</td>}
    </tr>
  );
}
