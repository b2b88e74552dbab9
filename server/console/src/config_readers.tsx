// Which instances run which version, who refused one and why, and how far a roll-out has come.
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { toBytes } from "./bytes";
import { canReadInstances, instancePrefixes } from "./config_access";
import type { Instance, Readers, Reading, Stage } from "./config_api";
import { readReaders, showAuthor } from "./config_api";
import { DocumentsDifference } from "./config_dialogs";
import type { Labels } from "./config_input";
import { ProgressView } from "./config_progress";
import { useFollowing } from "./following";
import { usePermissions } from "./permissions";
import { Failure, Meter } from "./ui";
import { plural, showCount, showSpan } from "./words";

const ROWS_MAX = 200;

export const showLabels = (labels: Labels): string =>
  Object.entries(labels)
    .map(([name, value]) => `${name}=${value}`)
    .join(", ");

const showNumber = (version: number): string => (version === 0 ? "unversioned" : String(version));

interface ReadersProps {
  reading: Reading;
  /** Gives the roll-out up; none where nothing may be changed. */
  onGiveUp?: () => void;
}

export function ReadersView({ reading, onGiveUp }: ReadersProps): JSX.Element {
  const { name, stage } = reading;
  const mayRead = canReadInstances(usePermissions(), name);
  const places = mayRead ? instancePrefixes(name).map((key) => ({ key: toBytes(key), isPrefix: true })) : [];
  const [readers, error] = useFollowing(async () => (mayRead ? readReaders(name) : null), places, [name, mayRead]);
  return (
    <section aria-label="Instances">
      {stage && <RollOut reading={reading} stage={stage} readers={readers} {...(onGiveUp ? { onGiveUp } : {})} />}
      <Failure text={error} />
      {readers && (
        <details open={stage !== null}>
          <summary>{summaryOf(readers)}</summary>
          {readers.instances.length > 0 && <InstanceTable instances={readers.instances} />}
          {readers.count > ROWS_MAX && <p class="quiet">{showCount(readers.count - ROWS_MAX)} more are not shown.</p>}
        </details>
      )}
    </section>
  );
}

/** "3 instances read it: 2 run version 12, 1 failing" */
function summaryOf({ instances, count }: Readers): string {
  if (count === 0) return "No instance reads it";
  const running = new Map<number, number>();
  for (const { state, version } of instances) {
    if (state === "applied") running.set(version, (running.get(version) ?? 0) + 1);
  }
  const parts = [...running]
    .sort(([a], [b]) => b - a)
    .slice(0, 3)
    .map(([version, runs]) => `${showCount(runs)} with ${version === 0 ? "an unversioned text" : `version ${version}`}`);
  const troubled = instances.filter(({ state }) => state === "rejected" || state === "failing").length;
  if (troubled > 0) parts.push(`${showCount(troubled)} failing`);
  const among = instances.length < count ? `; of the first ${showCount(instances.length)}` : "";
  return `${plural(count, "instance reads", "instances read")} it${among}${parts.length > 0 ? `: ${parts.join(", ")}` : ""}`;
}

function InstanceTable({ instances }: { instances: Instance[] }): JSX.Element {
  return (
    <table class="cards">
      <thead>
        <tr>
          <th>Instance</th>
          <th>Version</th>
          <th>State</th>
          <th>Layers</th>
          <th>Labels</th>
          <th>Reason</th>
        </tr>
      </thead>
      <tbody>
        {instances.slice(0, ROWS_MAX).map((instance, i) => (
          <tr key={i}>
            <th scope="row" class="break">
              {instance.name}
            </th>
            <td data-label="Version">{showNumber(instance.version)}</td>
            <td data-label="State">
              <span class={/^(rejected|failing)$/.test(instance.state) ? "tag bad" : "tag"}>{instance.state}</span>
            </td>
            <td data-label="Layers" class="break">
              {instance.layers.join(", ")}
            </td>
            <td data-label="Labels" class="break">
              {showLabels(instance.labels)}
            </td>
            <td data-label="Reason" class="break">
              {instance.reason}
            </td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}

interface RollOutProps {
  reading: Reading;
  stage: Stage;
  readers: Readers | null;
  onGiveUp?: () => void;
}

function RollOut({ reading, stage, readers, onGiveUp }: RollOutProps): JSX.Element {
  const { name, documents, format } = reading;
  const [showsChanges, setShowsChanges] = useState(false);
  const { version, percent, rollout } = stage;
  const steps = rollout.percent;
  const having = readers?.instances.filter((each) => each.version === version.number && each.state === "applied").length ?? 0;
  const labels = showLabels(rollout.only);
  return (
    <div class="card">
      <div class="bar">
        <h2>Version {version.number} is being rolled out</h2>
        {onGiveUp && (
          <button type="button" class="danger" onClick={onGiveUp}>
            Abandon rollout…
          </button>
        )}
      </div>
      <p class="break">{[showAuthor(version), version.reason].filter(Boolean).join(": ")}</p>
      <details onToggle={(event) => setShowsChanges(event.currentTarget.open)}>
        <summary>Staged changes</summary>
        {showsChanges && <DocumentsDifference before={documents} after={version.documents} formats={{ before_format: format, after_format: version.format }} />}
      </details>
      <ol class="steps" aria-label="Stages">
        {[...steps, 100].map((step, i) => (
          <li key={i} {...(i < steps.length && step === percent ? { "aria-current": "step" } : {})}>
            {i === steps.length ? "all" : `${step} %`}
          </li>
        ))}
      </ol>
      {readers && (
        <p class="use">
          <Meter label="Instances that have it" part={having / Math.max(1, readers.instances.length)} />
          {showCount(having)} of {readers.instances.length < readers.count && "the first "}
          {plural(readers.instances.length, "instance")} run it
        </p>
      )}
      <p class="quiet break">
        Each stage must run for {showSpan(1000 * rollout.bake_seconds)} without failures. The rollout is abandoned if more than {rollout.fail_percent} % of its instances fail.
        {labels && ` Only instances with ${labels} take part in the stages.`}
        {rollout.force && " It advances even if no instance has tried it."}
      </p>
      <p class="quiet">
        If it does not advance, <code>conclavectl config status</code> says what it waits for.
      </p>
      {readers && <ProgressView name={name} stage={stage} mayResume={onGiveUp !== undefined} />}
    </div>
  );
}
