// Who advances a rollout and how long it still takes, or why it is paused.
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { toBytes } from "./bytes";
import { controllersPrefix } from "./config_access";
import type { Progress, Stage } from "./config_api";
import { readProgress, resume } from "./config_api";
import { useFollowing } from "./following";
import { useAction } from "./store";
import { Failure, Notice } from "./ui";
import { showSpan } from "./words";

const PAUSED_MS = 4_000; // a controller may take this long to start
const GUARDED = "; failures still abandon it"; // as in rollout_run.cc

interface ProgressProps {
  name: string;
  stage: Stage;
  mayResume: boolean;
}

export function ProgressView(props: ProgressProps): JSX.Element {
  const { name, stage } = props;
  const places = [{ key: toBytes(controllersPrefix(name)), isPrefix: true }, { key: toBytes(`config.stage/${name}`) }];
  const [progress, error] = useFollowing(() => readProgress(name), places, [name, stage.version.number]);
  if (error !== "" || progress === null) return <Failure text={error} />;
  return (
    <>
      {progress.note !== "" && <p class="break">Note: {progress.note}.</p>}
      {progress.controller === "" ? <Paused {...props} reason={progress.stopped} /> : <p class="break">{showController(progress)}</p>}
      {progress.ends && <TimeLeft {...progress.ends} />}
    </>
  );
}

function showController({ controller, handed_over, member, user }: Progress): string {
  const where = `on ${member}${user === "" ? "" : `, as user ${user}`}`;
  if (controller === "cluster") return `The cluster advances it ${where}.`;
  return handed_over ? `A client process advances it. If that exits, the cluster continues ${where}.` : "It advances only while a client process runs.";
}

function TimeLeft({ stage, all }: { stage: number; all: number }): JSX.Element {
  const [, setTicks] = useState(0);
  useEffect(() => {
    const timer = window.setInterval(() => setTicks((ticks) => ticks + 1), 1000);
    return () => window.clearInterval(timer);
  }, []);
  const now = Math.min(Date.now(), stage);
  return (
    <p>
      Time left: {showSpan(stage - now)} in this stage, at least {showSpan(all - now)} in all.
    </p>
  );
}

function Paused({ name, stage, mayResume, reason }: ProgressProps & { reason: string }): JSX.Element | null {
  const action = useAction();
  const [isLate, setIsLate] = useState(false);
  useEffect(() => {
    const timer = window.setTimeout(() => setIsLate(true), PAUSED_MS);
    return () => window.clearTimeout(timer);
  }, []);
  if (!isLate && reason === "") return null;
  return (
    <Notice mood="warn" title={reason === "" ? "The rollout is paused, because no rollout controller is running" : "The rollout has stopped"}>
      {reason !== "" && <p class="break">Reason: {reason}.</p>}
      <p>
        Instances in the stage keep the new version{reason.endsWith(GUARDED) ? "" : ", and their failures do not abandon it"}. After a resume, the cluster
        advances it with your permissions.
      </p>
      {mayResume && (
        <button type="button" disabled={action.busy} onClick={() => action.run(() => resume(name, stage.version.number))}>
          Resume rollout
        </button>
      )}
      <Failure text={action.error} />
    </Notice>
  );
}
