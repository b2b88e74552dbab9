// The checks of `conclavectl doctor`, as the page's member runs them.
import type { JSX } from "preact";
import { silentSince } from "./api";
import { cluster, refusal } from "./cluster";
import type { Check, CheckResult } from "./messages";
import { useStore } from "./store";
import type { Mood } from "./ui";
import { Failure, Sign, WithCommands } from "./ui";
import { plural } from "./words";

/** From worst to best. */
const RESULTS: Record<CheckResult, { mood: Mood; title: string }> = {
  CRITICAL: { mood: "bad", title: "Critical" },
  WARNING: { mood: "warn", title: "Warning" },
  UNKNOWN: { mood: "info", title: "Unknown" },
  OK: { mood: "good", title: "OK" },
  SKIPPED: { mood: "info", title: "Skipped" },
};

const resultOf = (check: Check): CheckResult => check.result ?? "SKIPPED";
const rankOf = (check: Check): number => Object.keys(RESULTS).indexOf(resultOf(check));

export function DoctorScreen(): JSX.Element {
  const diagnosis = useStore(cluster)?.diagnosis;
  const refused = useStore(refusal);
  const error = useStore(silentSince) === 0 ? refused : "The member cannot be reached.";
  // An old diagnosis would call a failed cluster healthy.
  if (error) return <Failure text={`The checks could not run. ${error}`} />;
  if (diagnosis === undefined) return <p class="quiet">Loading…</p>;
  const checks = [...diagnosis.checks].sort((a, b) => rankOf(a) - rankOf(b));
  const findings = checks.flatMap((check) => check.findings ?? []).length;
  const unknown = checks.filter((check) => check.result === "UNKNOWN").length;
  return (
    <>
      <section class="headline">
        <h1>
          <Sign mood={RESULTS[resultOf(checks[0]!)].mood} />
          {findings === 0 ? "No findings" : plural(findings, "finding")}
          {unknown > 0 && `, and ${plural(unknown, "check")} could not be completed`}
        </h1>
        <p class="quiet">
          This is the view of {diagnosis.member}. <code>conclavectl doctor</code> also compares the endpoints that your clients use.
        </p>
      </section>
      <table class="cards checks">
        <thead>
          <tr>
            <th>Check</th>
            <th>Result</th>
            <th>Details</th>
          </tr>
        </thead>
        <tbody>
          {checks.map((check) => (
            <CheckRow key={check.name} check={check} />
          ))}
        </tbody>
      </table>
    </>
  );
}

function CheckRow({ check }: { check: Check }): JSX.Element {
  const { mood, title } = RESULTS[resultOf(check)];
  return (
    <tr>
      <th scope="row">{check.name}</th>
      <td>
        <span class="use">
          <Sign mood={mood} />
          {title}
        </span>
      </td>
      <td>
        {check.findings?.map((finding) => (
          <p key={finding.text}>
            <strong>{finding.text}</strong>
            <br />
            <WithCommands text={finding.remedy} />
          </p>
        ))}
        {check.summary && (
          <p class="quiet">
            <WithCommands text={check.summary} />
          </p>
        )}
      </td>
    </tr>
  );
}
