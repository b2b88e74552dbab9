// The versions of a configuration: who published each, when and why, and what it has changed.
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import type { Reading, Version } from "./config_api";
import { readHistory, showAuthor } from "./config_api";
import { DocumentsDifference } from "./config_dialogs";
import { useFollowing } from "./following";
import { Failure } from "./ui";
import { showTime } from "./words";

const VERSIONS_AT_A_TIME = 8;

interface HistoryProps {
  reading: Reading;
  /** None where nothing may be changed. */
  onRestore?: (version: Version) => void;
}

export function ConfigHistory({ reading, onRestore }: HistoryProps): JSX.Element {
  const [wanted, setWanted] = useState(VERSIONS_AT_A_TIME);
  const present = reading.version;
  // One more than is shown, for the last difference.
  const [found, error] = useFollowing(
    () => readHistory(reading.name, 0, wanted + 1),
    [],
    [reading.latest?.number, reading.revision, wanted],
  );
  const versions = found ?? [];
  return (
    <section aria-label="History">
      <h2>History</h2>
      {found?.length === 0 && <p class="quiet">No version has been published yet.</p>}
      <ol class="history">
        {versions.slice(0, wanted).map((version, i) => (
          <VersionItem
            key={version.number}
            version={version}
            before={versions.slice(i + 1).find((each) => !each.abandoned) ?? null}
            isPresent={version.number === present}
            {...(onRestore && version.number !== present ? { onRestore } : {})}
          />
        ))}
      </ol>
      <Failure text={error} />
      {versions.length > wanted && (
        <div>
          <button type="button" onClick={() => setWanted(wanted + VERSIONS_AT_A_TIME)}>
            Older versions
          </button>
        </div>
      )}
    </section>
  );
}

interface ItemProps {
  version: Version;
  /** The newest one before it that was in force, as far as it was read. */
  before: Version | null;
  isPresent: boolean;
  onRestore?: (version: Version) => void;
}

function VersionItem({ version, before, isPresent, onRestore }: ItemProps): JSX.Element {
  const [isOpen, setIsOpen] = useState(false);
  const { number, format, time, reason, restores, abandoned, by_hand, deleted } = version;
  return (
    <li class="card">
      <div class="bar">
        <h3 class="break">
          Version {number} <small>{[showTime(time), showAuthor(version), format].filter(Boolean).join(", ")}</small>
        </h3>
        <div class="buttons">
          {isPresent && <span class="tag">in force</span>}
          {by_hand && <span class="tag">written as a key</span>}
          {deleted && <span class="tag">deleted</span>}
          {restores !== 0 && <span class="tag">restores version {restores}</span>}
          {abandoned && <span class="tag bad">abandoned</span>}
          {onRestore && !abandoned && !deleted && <button type="button" onClick={() => onRestore(version)}>Roll back to {number}…</button>}
        </div>
      </div>
      {reason && <p class="break">{reason}</p>}
      {abandoned && <p class="break">Abandoned: {abandoned}</p>}
      <details onToggle={(event) => setIsOpen(event.currentTarget.open)}>
        <summary>{before ? `Changes since version ${before.number}` : "Texts"}</summary>
        {isOpen && <DocumentsDifference before={before?.documents ?? {}} after={version.documents} formats={{ before_format: before?.format ?? "", after_format: format }} />}
      </details>
    </li>
  );
}
