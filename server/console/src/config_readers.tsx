// Which instances run which version, who refused one and why, and how far a roll-out has come.
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { toBytes } from "./bytes";
import { canReadInstances, instancePrefixes } from "./config_access";
import type { Reading, Stage } from "./config_api";
import { readReaders, showAuthor } from "./config_api";
import { DocumentsDifference } from "./config_dialogs";
import type { Labels } from "./config_input";
import type { Readers, Report } from "./config_instances";
import { byContent, isFailing, summaryOf, versionRunBy } from "./config_instances";
import { ProgressView } from "./config_progress";
import { useFollowing } from "./following";
import { usePermissions } from "./permissions";
import { Failure, Meter } from "./ui";
import { plural, showCount, showSpan } from "./words";

const ROWS_MAX = 200;
const OFREP_NOTE = "Services that evaluate these flags over OFREP get the version in force, and are not listed here.";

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
      {readers?.instances.length === 0 && <p class="quiet">{reading.feature_flags ? OFREP_NOTE : "No instance reads it"}</p>}
      {readers && readers.instances.length > 0 && (
        <details open={stage !== null}>
          <summary>{summaryOf(readers)}</summary>
          <InstanceTable instances={readers.instances.slice(0, ROWS_MAX)} />
          {readers.instances.length > ROWS_MAX && <p class="quiet">Only the first {ROWS_MAX} instances are shown.</p>}
          {reading.feature_flags && <p class="quiet">{OFREP_NOTE}</p>}
        </details>
      )}
    </section>
  );
}

function InstanceTable({ instances }: { instances: Report[][] }): JSX.Element {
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
        {instances.flatMap(byContent).map((reports, i) => (
          <ReportRow key={i} report={reports[0]!} processes={reports.length} />
        ))}
      </tbody>
    </table>
  );
}

function ReportRow({ report, processes }: { report: Report; processes: number }): JSX.Element {
  return (
    <tr>
      <th scope="row" class="break">
        {report.name}
        {processes > 1 && <small> {showCount(processes)} processes</small>}
      </th>
      <td data-label="Version">{showNumber(report.version)}</td>
      <td data-label="State">
        <span>
          <span class={isFailing(report) ? "tag bad" : "tag"}>{report.state}</span>
          {report.health_check && <small> with a health check</small>}
        </span>
      </td>
      <td data-label="Layers" class="break">
        {report.layers.join(", ")}
      </td>
      <td data-label="Labels" class="break">
        {showLabels(report.labels)}
      </td>
      <td data-label="Reason" class="break">
        <div>
          {report.reason && <p>{report.reason}</p>}
          {report.trouble && (
            <p>
              <span class="tag bad">reader</span> {report.trouble}
            </p>
          )}
        </div>
      </td>
    </tr>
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
  const having = readers?.instances.filter((reports) => versionRunBy(reports) === version.number).length ?? 0;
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
          {showCount(having)} of {readers.more && "the first "}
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
