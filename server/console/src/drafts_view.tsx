// Shows unsaved edits outside their editors: a list in the header, and a question before signing out.
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { signOut, user } from "./api";
import { discardAllDrafts, drafts, draftsOverflow, ownDrafts } from "./drafts";
import { useAction, useStore } from "./store";
import { Dialog, DialogForm, Notice } from "./ui";
import { plural } from "./words";

function DraftLinks({ onFollow }: { onFollow: () => void }): JSX.Element {
  return (
    <ul>
      {ownDrafts().map(({ title, link }) => (
        <li key={title} class="break">
          <a href={link} onClick={onFollow}>
            {title}
          </a>
        </li>
      ))}
    </ul>
  );
}

export function UnsavedEdits(): JSX.Element | null {
  useStore(drafts);
  useStore(user);
  const [isOpen, setIsOpen] = useState(false);
  const count = ownDrafts().length;
  const close = (): void => setIsOpen(false);
  if (count === 0) return null;
  return (
    <>
      <button type="button" class="unsaved" onClick={() => setIsOpen(true)}>
        {plural(count, "unsaved edit")}
      </button>
      {isOpen && (
        <Dialog title="Unsaved edits" onClose={close}>
          <DraftLinks onFollow={close} />
          <p class="quiet">They are kept until you close this tab or sign out.</p>
          <DraftsOverflow />
          <div class="buttons end">
            <button type="button" onClick={close}>Close</button>
            <button
              type="button"
              class="danger"
              onClick={() => {
                close();
                discardAllDrafts();
              }}
            >
              Discard all
            </button>
          </div>
        </Dialog>
      )}
    </>
  );
}

export function DraftsOverflow(): JSX.Element | null {
  if (!useStore(draftsOverflow)) return null;
  return <Notice mood="warn">Your unsaved edits are too large for the browser's storage. They will be lost if you reload the page.</Notice>;
}

export function SignOutButton(): JSX.Element {
  const [isAsking, setIsAsking] = useState(false);
  const action = useAction();
  const close = (): void => setIsAsking(false);
  const leave = async (): Promise<void> => {
    discardAllDrafts();
    signOut("You have signed out.");
  };
  return (
    <>
      <button type="button" onClick={() => (ownDrafts().length > 0 ? setIsAsking(true) : void leave())}>Sign out</button>
      {isAsking && (
        <DialogForm title="Discard unsaved edits?" submit="Discard and sign out" danger action={action} onSubmit={leave} onClose={close}>
          <DraftLinks onFollow={close} />
        </DialogForm>
      )}
    </>
  );
}
