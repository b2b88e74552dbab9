// The login form, shown while authentication is enabled and the page has no valid token.
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { signIn, signInWanted } from "./api";
import { drafts } from "./drafts";
import { useAction, useStore } from "./store";
import { Failure, Notice, TextField } from "./ui";
import { plural } from "./words";

export function SignIn(): JSX.Element {
  const reason = useStore(signInWanted);
  const action = useAction();
  const { owner, all } = useStore(drafts);
  const [name, setName] = useState("");
  const [password, setPassword] = useState("");
  return (
    <form
      class="sign-in card"
      onSubmit={(event) => {
        event.preventDefault();
        action.run(() => signIn(name, password));
      }}
    >
      <h1>Sign in</h1>
      <p>{reason}</p>
      {all.length > 0 && (
        <Notice mood="info">
          This tab has {plural(all.length, "unsaved edit")}.{" "}
          {owner === null ? "Sign in to continue editing." : `Sign in as ${owner} to continue editing. Signing in as another user discards all edits.`}
        </Notice>
      )}
      <TextField label="Name" value={name} onInput={setName} autocomplete="username" required />
      <TextField
        label="Password"
        type="password"
        value={password}
        onInput={setPassword}
        autocomplete="current-password"
        required
      />
      <Failure text={action.error} />
      <button type="submit" class="primary" disabled={action.busy}>
        Sign in
      </button>
      <p class="quiet">Your roles decide what you can see and change.</p>
    </form>
  );
}
