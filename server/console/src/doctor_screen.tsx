// The checks of `conclavectl doctor`, as the page's member runs them.
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { call, user } from "./api";
import { messageOf } from "./scan";
import { usePolling, useStore } from "./store";
import type { Mood } from "./ui";
import { Failure, Sign } from "./ui";
import { plural } from "./words";

const READ_EVERY_MS = 5_000;

type Result = "SKIPPED" | "OK" | "UNKNOWN" | "WARNING" | "CRITICAL";

interface Check {
  name: string;
  result?: Result;
  summary?: string;
  findings?: { severity: Result; text: string; remedy: string }[];
}

interface Diagnosis {
  member: string;
  checks: Check[];
}

/** From worst to best. */
const RESULTS: Record<Result, { mood: Mood; title: string }> = {
  CRITICAL: { mood: "bad", title: "Critical" },
  WARNING: { mood: "warn", title: "Warning" },
  UNKNOWN: { mood: "info", title: "Unknown" },
  OK: { mood: "good", title: "OK" },
  SKIPPED: { mood: "info", title: "Skipped" },
};

const resultOf = (check: Check): Result => check.result ?? "SKIPPED";
const rankOf = (check: Check): number => Object.keys(RESULTS).indexOf(resultOf(check));

export function DoctorScreen(): JSX.Element {
  const [diagnosis, setDiagnosis] = useState<Diagnosis | null>(null);
  const [error, setError] = useState("");
  const read = async (signal: AbortSignal): Promise<void> => {
    const answer = await call<Diagnosis>("cluster/diagnosis", {}, signal).catch(messageOf);
    if (signal.aborted) return;
    // An old diagnosis would call a failed cluster healthy.
    setDiagnosis(typeof answer === "string" ? null : answer);
    setError(typeof answer === "string" ? answer : "");
  };
  usePolling(read, READ_EVERY_MS, [useStore(user)]);
  if (diagnosis === null) return error ? <Failure text={`The checks could not run. ${error}`} /> : <p class="quiet">Loading…</p>;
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

/** Shows the parts between backticks as code. */
function WithCommands({ text }: { text: string }): JSX.Element {
  return <>{text.split("`").map((part, i) => (i % 2 === 1 ? <code key={i}>{part}</code> : part))}</>;
}
