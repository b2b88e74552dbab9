// Publishes one change of a feature flag, after showing its difference.
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import type { Reading } from "./config_api";
import { check, showFault } from "./config_api";
import { PublishDialog } from "./config_dialogs";
import { useSecrets } from "./config_secrets";
import type { Flag, FlagChange, FlagSource } from "./flag_api";
import { documentOf, editFlag } from "./flag_api";
import { showName, VariantChoice } from "./flag_row";
import { useAnswer } from "./store";
import { Failure, Notice } from "./ui";

/** "disable new-checkout in @eu" */
function reasonFor({ flag, field, value }: FlagChange, layer: string): string {
  const name = showName(flag.name);
  const what = field === "state" ? `${value === "ENABLED" ? "enable" : "disable"} ${name}` : `set the default variant of ${name} to ${showName(value)}`;
  return layer === "" ? what : `${what} in @${layer}`;
}

interface DialogProps {
  /** The texts that the user saw when asking for the change. */
  source: FlagSource;
  change: FlagChange;
  /** The configuration as it is now. */
  reading: Reading;
  /** The flag as the list shows it now, which depends on whether secrets are shown. */
  listed: Flag | undefined;
  onClose: () => void;
}

export function FlagDialog({ source: first, change: asked, reading, listed, onClose }: DialogProps): JSX.Element {
  const [source, setSource] = useState(first);
  const [change, setChange] = useState(asked);
  const showSecrets = useSecrets().isShown;
  const seen = source.reading;
  const { answer, error, isCurrent } = useAnswer(
    async (signal) => {
      const texts = { [documentOf(source)]: await editFlag(source, change, signal) };
      const documents = { ...seen.documents, ...texts };
      return { texts, documents, ...(await check({ reading: seen, documents, format: seen.format, schema: seen.schema, showSecrets }, signal)) };
    },
    [source, change, showSecrets],
  );
  const isOvertaken = seen.revision !== reading.revision;
  const isChanged = answer !== null && answer.texts[documentOf(source)] !== seen.documents[documentOf(source)];
  return (
    <PublishDialog
      reading={{ ...seen, stage: reading.stage }}
      edit={{ texts: answer?.texts ?? {}, format: "", basedOn: seen.revision }}
      documents={answer?.documents ?? null}
      format={seen.format}
      warnings={answer?.warnings ?? []}
      reason={reasonFor(change, source.layer)}
      isBlocked={!isCurrent || !isChanged || isOvertaken || answer.faults.length > 0}
      onPublished={onClose}
      onClose={onClose}
    >
      {change.field === "defaultVariant" ? (
        <div class="field">
          <strong class="break">Default variant of {showName(change.flag.name)}</strong>
          {listed && <VariantChoice flag={listed} value={change.value} onChange={(value) => setChange({ ...change, value })} />}
        </div>
      ) : (
        <p class="break">
          <bdi class="mono">{showName(change.flag.name)}</bdi>
          {change.value === "ENABLED" ? " becomes enabled. Services get the variant that its targeting chooses, or else its default variant." : " becomes disabled. Services then use the default in their code."}
        </p>
      )}
      <Failure text={error} />
      <Failure text={answer?.faults.map(showFault).join("; ") ?? ""} />
      {isOvertaken && (
        <Notice mood="warn" title="The configuration was changed meanwhile">
          <button type="button" onClick={() => setSource({ ...source, reading })}>Apply my change to the new version</button>
        </Notice>
      )}
    </PublishDialog>
  );
}
