// The feature flags of the version in force as a list, with a box that evaluates them for a context.
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import type { Reading } from "./config_api";
import { layerOf } from "./config_input";
import { useSecrets } from "./config_secrets";
import type { Flag, FlagChange, FlagSource } from "./flag_api";
import { documentOf, listFlags } from "./flag_api";
import { FlagDialog } from "./flag_dialog";
import { FlagRow } from "./flag_row";
import { useAnswer } from "./store";
import { Failure, Field, TextField } from "./ui";
import { plural, showCount } from "./words";

const ROWS_AT_A_TIME = 50;

export function FlagList({ reading, mayWrite }: { reading: Reading; mayWrite: boolean }): JSX.Element {
  const [wantedLayer, setLayer] = useState("");
  const [filter, setFilter] = useState("");
  const [context, setContext] = useState<{ json: string } | null>(null); // a new object evaluates again, at a later time
  const [question, setQuestion] = useState<{ source: FlagSource; change: FlagChange } | null>(null);
  const [attempt, setAttempt] = useState(0);
  const secrets = useSecrets();
  const schema = secrets.isShown ? null : secrets.schema;
  const layers = Object.keys(reading.documents).map(layerOf).filter(Boolean);
  const source = { reading, layer: layers.includes(wantedLayer) ? wantedLayer : "" };
  const inputs = [reading.revision, reading.format, reading.schema, source.layer, schema, attempt];
  const list = useAnswer(async (signal) => ({ source, schema, flags: await listFlags(source, schema, null, signal) }), inputs);
  const results = useAnswer(async (signal) => context && listFlags(source, schema, context.json, signal), [...inputs, context]);
  // The previous list stays until the next one is there, so that the focus does. It must not outlast "Hide secrets".
  const listed = list.answer?.schema === schema ? list.answer : null;
  const mayChange = mayWrite && listed !== null && !reading.not_utf8.includes(documentOf(listed.source));
  return (
    <section class="flags" aria-label="Flags">
      <div class="pair">
        <TextField label="Find a flag" value={filter} onInput={setFilter} type="search" mono />
        {layers.length > 0 && <LayerChoice layers={layers} value={source.layer} mayWrite={mayWrite} onChange={setLayer} />}
      </div>
      <ContextBox onEvaluate={(json) => setContext(json === "" ? null : { json })} />
      <Failure text={list.error || results.error} />
      {list.error && (
        <div>
          <button type="button" onClick={() => setAttempt(attempt + 1)}>Retry</button>
        </div>
      )}
      {reading.stage && <p class="quiet">This list shows the version in force, without the changes that are being rolled out.</p>}
      {listed && (
        <FlagTable
          key={filter}
          flags={listed.flags}
          filter={filter}
          results={context === null || results.error ? null : (results.isCurrent && results.answer) || []}
          onChange={mayChange ? (change) => setQuestion({ source: listed.source, change }) : undefined}
        />
      )}
      {question && (
        <FlagDialog {...question} reading={reading} listed={listed?.flags.find(({ name }) => name === question.change.flag.name)} onClose={() => setQuestion(null)} />
      )}
    </section>
  );
}

interface LayerProps {
  layers: string[];
  value: string;
  mayWrite: boolean;
  onChange: (layer: string) => void;
}

function LayerChoice({ layers, value, mayWrite, onChange }: LayerProps): JSX.Element {
  return (
    <Field label="Layer" hint={value !== "" && mayWrite ? "Changes are written to this layer." : ""}>
      {(id) => (
        <select id={id} value={value} onChange={(event) => onChange(event.currentTarget.value)}>
          <option value="">none</option>
          {layers.map((layer) => (
            <option key={layer} value={layer}>
              @{layer}
            </option>
          ))}
        </select>
      )}
    </Field>
  );
}

function ContextBox({ onEvaluate }: { onEvaluate: (json: string) => void }): JSX.Element {
  const [text, setText] = useState("");
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        onEvaluate(text.trim() || "{}");
      }}
    >
      <Field label="Context" hint='The attributes of a user as JSON, such as {"targetingKey": "ada", "country": "de"}'>
        {(id) => (
          <div class="context">
            <input
              id={id}
              class="mono"
              value={text}
              autocomplete="off"
              autocapitalize="off"
              spellcheck={false}
              onInput={(event) => {
                setText(event.currentTarget.value);
                onEvaluate(""); // the results are those of another context now
              }}
            />
            <button type="submit">Evaluate</button>
          </div>
        )}
      </Field>
    </form>
  );
}

interface TableProps {
  flags: Flag[];
  filter: string;
  /** null: there is no context. */
  results: Flag[] | null;
  onChange: ((change: FlagChange) => void) | undefined;
}

function FlagTable({ flags, filter, results, onChange }: TableProps): JSX.Element {
  const [limit, setLimit] = useState(ROWS_AT_A_TIME);
  const wanted = filter.trim().toLowerCase();
  const found = flags.filter(({ name, description }) => `${name}\n${description}`.toLowerCase().includes(wanted));
  const evaluated = new Map(results?.map((flag) => [flag.name, flag]));
  const shown = found.slice(0, limit);
  return (
    <>
      {shown.length > 0 && (
        <table class="cards">
          <thead>
            <tr>
              <th class="name">Flag</th>
              <th class="state">State</th>
              <th class="variant">Default variant</th>
              <th>Targeting</th>
              {results && <th class="result">Result</th>}
            </tr>
          </thead>
          <tbody>
            {shown.map((flag) => (
              <FlagRow key={flag.name} flag={flag} evaluated={results ? (evaluated.get(flag.name) ?? null) : undefined} onChange={onChange} />
            ))}
          </tbody>
        </table>
      )}
      <div class="bar">
        <span class="quiet" role="status">
          {shown.length < flags.length && `${showCount(shown.length)} of `}
          {plural(flags.length, "flag")}
          {evaluated.size > 0 && ", evaluated"}
        </span>
        {shown.length < found.length && <button type="button" onClick={() => setLimit(2 * limit)}>Show more</button>}
      </div>
    </>
  );
}
