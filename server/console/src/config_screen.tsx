// Settings of services: all of them, or one of them, to change it safely.
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { toBytes } from "./bytes";
import { canReadConfig, canWriteConfig, includesConfigs } from "./config_access";
import type { List, Reading, Row, Stage, Version } from "./config_api";
import { readConfiguration, showAuthor } from "./config_api";
import { GiveUpDialog, RollbackDialog } from "./config_dialogs";
import { ConfigHistory } from "./config_history";
import { nameFault } from "./config_input";
import { readPermittedList } from "./config_list";
import { ReadersView } from "./config_readers";
import { SecretsOf } from "./config_secrets";
import { ConfigTexts } from "./config_texts";
import { useFollowing } from "./following";
import { usePermissions } from "./permissions";
import { goTo, linkTo, route } from "./route";
import { useAction, usePolling, useStore } from "./store";
import { DialogForm, Failure, Notice, TextField } from "./ui";
import { plural, showCount, showTime } from "./words";

const READ_EVERY_MS = 2_000;

export function ConfigScreen(): JSX.Element {
  const name = useStore(route).params.get("name") ?? "";
  const may = usePermissions();
  if (name === "") return <ConfigList />;
  if (canReadConfig(may, name)) return <Configuration key={name} name={name} />;
  return (
    <Notice mood="info" title={`Your roles do not allow you to read the configuration ${name}`}>
      <a href={linkTo("config")}>← All configurations</a>
    </Notice>
  );
}

// ---- All of them. ----

function ConfigList(): JSX.Element {
  const [list, setList] = useState<List | null>(null);
  const [error, setError] = useState("");
  const [prefix, setPrefix] = useState("");
  const [isAdding, setIsAdding] = useState(false);
  const may = usePermissions();
  usePolling(
    async (signal) => {
      try {
        const now = await readPermittedList(may, prefix, signal);
        if (signal.aborted) return;
        setList(now);
        setError("");
      } catch (reason) {
        if (!signal.aborted) setError(reason instanceof Error ? reason.message : String(reason));
      }
    },
    READ_EVERY_MS,
    [prefix, may],
  );
  return (
    <>
      <div class="bar">
        <h1>Configuration</h1>
        <TextField label="Name prefix" value={prefix} onInput={setPrefix} type="search" mono />
        {includesConfigs(may.editable) && <button type="button" onClick={() => setIsAdding(true)}>New configuration</button>}
      </div>
      <Failure text={error} />
      {list?.rows.length === 0 && !error && (
        <Notice mood="info" title={`There are no configurations${prefix && " with this prefix"}${may.isRoot ? "" : " that you may read"}`}>
          <p>Services read their settings here, and follow each change while they run.</p>
        </Notice>
      )}
      {list && list.rows.length > 0 && (
        <table class="cards">
          <thead>
            <tr>
              <th>Name</th>
              <th>In force</th>
              <th>Reason</th>
              <th>Instances</th>
            </tr>
          </thead>
          <tbody>
            {list.rows.map((row) => (
              <ListRow key={row.name} row={row} />
            ))}
          </tbody>
        </table>
      )}
      {list?.more && <Notice mood="info">Only the first configurations are shown. Type a name prefix to find others.</Notice>}
      {isAdding && <NewDialog onClose={() => setIsAdding(false)} />}
    </>
  );
}

function ListRow({ row }: { row: Row }): JSX.Element {
  const { name, version, revision, entry, stage, instances, failing } = row;
  return (
    <tr>
      <th scope="row" class="mono break">
        <a href={linkTo("config", { name })}>{name}</a>
      </th>
      <td data-label="In force">
        <span>
          {version ? `version ${version}` : `written as a key at revision ${showCount(revision)}`}
          {entry && <small class="break"> {[showTime(entry.time), showAuthor(entry)].filter(Boolean).join(", ")}</small>}
        </span>
      </td>
      <td data-label="Reason" class="break">
        <span>
          {entry?.reason}
          {stage && <span class="tag"> version {stage.version.number} is rolling out to {stage.percent} %</span>}
        </span>
      </td>
      <td data-label="Instances">
        <span>
          {instances === null ? "not permitted" : showCount(instances)}
          {row.more_instances && " or more"}
          {failing > 0 && <span class="tag bad">{showCount(failing)} failing</span>}
        </span>
      </td>
    </tr>
  );
}

function NewDialog({ onClose }: { onClose: () => void }): JSX.Element {
  const action = useAction();
  const [name, setName] = useState("");
  const may = usePermissions();
  return (
    <DialogForm
      title="New configuration"
      submit="Open the editor"
      action={action}
      onSubmit={async () => {
        if (nameFault(name)) throw new Error(nameFault(name));
        if (!canWriteConfig(may, name)) throw new Error("Your roles do not allow you to write a configuration with this name.");
        goTo("config", { name });
      }}
      onClose={onClose}
    >
      <TextField label="Name of the configuration" value={name} onInput={setName} mono required hint="An extension such as .yaml or .toml sets the format" />
    </DialogForm>
  );
}

// ---- One of them. ----

type Question = { kind: "roll back"; version: Version | null } | { kind: "give up"; stage: Stage } | null;

function Configuration({ name }: { name: string }): JSX.Element {
  const places = [
    ...["config", "config.schema", "config.format", "config.stage", "config.log"].map((folder) => ({ key: toBytes(`${folder}/${name}`) })),
    { key: toBytes(`config/${name}@`), isPrefix: true },
  ];
  const [reading, error] = useFollowing(() => readConfiguration(name), places, [name]);
  const [question, setQuestion] = useState<Question>(null);
  const stage = reading?.stage ?? null;
  const mayChange = canWriteConfig(usePermissions(), name);
  const close = (): void => setQuestion(null);
  return (
    <>
      <div class="bar">
        <div>
          <a href={linkTo("config")}>← All configurations</a>
          <h1 class="mono break">{name}</h1>
        </div>
        {mayChange && reading?.exists && !stage && reading.latest && (
          <button type="button" onClick={() => setQuestion({ kind: "roll back", version: null })}>Roll back…</button>
        )}
      </div>
      <Failure text={error} />
      {reading && (
        <SecretsOf reading={reading}>
          <InForce reading={reading} />
          {reading.exists && (
            <ReadersView reading={reading} {...(mayChange && stage ? { onGiveUp: () => setQuestion({ kind: "give up", stage }) } : {})} />
          )}
          <ConfigTexts reading={reading} mayWrite={mayChange} />
          <ConfigHistory
            reading={reading}
            {...(mayChange && !stage ? { onRestore: (version: Version) => setQuestion({ kind: "roll back", version }) } : {})}
          />
          {question?.kind === "roll back" && <RollbackDialog reading={reading} version={question.version} onClose={close} />}
          {question?.kind === "give up" && <GiveUpDialog name={name} stage={question.stage} onClose={close} />}
        </SecretsOf>
      )}
    </>
  );
}

/** What the services have now, and what became of the newest version if that is another one. */
function InForce({ reading }: { reading: Reading }): JSX.Element {
  const { version, latest: last } = reading;
  const layers = Object.keys(reading.documents).length - 1;
  if (!reading.exists) return <Notice mood="info">This configuration does not exist yet.</Notice>;
  return (
    <>
      <p class="break">
        {version ? `Version ${version} is in force` : `It was written as a key, without a publish, at revision ${showCount(reading.revision)}`}
        {last?.number === version && `: ${[last.reason, showAuthor(last), showTime(last.time)].filter(Boolean).join(", ")}`}.
        {layers > 0 && ` It has ${plural(layers, "layer")}.`}
      </p>
      {last?.abandoned && (
        <Notice mood="warn" title={`Version ${last.number} was abandoned`}>
          <p>{last.abandoned}</p>
        </Notice>
      )}
    </>
  );
}
