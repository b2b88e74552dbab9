// Changes of users and roles.
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { call } from "./api";
import { prefixEnd, readKey, toBase64 } from "./bytes";
import type { Permission } from "./messages";
import { showPermission } from "./permissions";
import { useAction } from "./store";
import { DialogForm, Field, TextField } from "./ui";

export interface Users {
  /** Changes whenever users or roles do. */
  version: string;
  isEnabled: boolean;
  users: { name: string; roles: string[] }[];
  roles: { name: string; permissions: Permission[] }[];
}

export type UserChange =
  | { kind: "enable" | "disable" | "add-user" | "add-role" }
  | { kind: "user-roles" | "password" | "delete-user" | "grant" | "delete-role"; name: string }
  | { kind: "revoke"; name: string; permission: Permission };

interface DialogProps {
  now: Users;
  onClose: () => void;
}

export function UserDialog({ change, ...props }: DialogProps & { change: UserChange }): JSX.Element {
  switch (change.kind) {
    case "enable":
      return <Enable {...props} />;
    case "disable":
      return (
        <Confirm title="Disable authentication" submit="Disable authentication" method="auth/disable" request={{}} {...props}>
          Any client that can reach a member may then read and write all keys. Users and roles are kept.
        </Confirm>
      );
    case "add-user":
      return <AddUser {...props} />;
    case "add-role":
      return <AddRole {...props} />;
    case "user-roles":
      return <UserRoles name={change.name} {...props} />;
    case "password":
      return <Password name={change.name} {...props} />;
    case "grant":
      return <Grant name={change.name} {...props} />;
    case "delete-user":
      return (
        <Confirm title={`Delete ${change.name}`} submit="Delete" method="auth/user/delete" request={{ name: change.name }} {...props}>
          Clients that authenticate as this user are rejected from now on.
        </Confirm>
      );
    case "delete-role":
      return (
        <Confirm
          title={`Delete the role ${change.name}`}
          submit="Delete"
          method="auth/role/delete"
          request={{ role: change.name }}
          {...props}
        >
          Its users lose its permissions. Users with this role: {usersOf(props.now, change.name).join(", ") || "none"}.
        </Confirm>
      );
    case "revoke": {
      const { key, range_end } = change.permission;
      const request = { role: change.name, key: key ?? "", range_end: range_end ?? "" };
      return (
        <Confirm title="Revoke a permission" submit="Revoke" method="auth/role/revoke" request={request} {...props}>
          The role {change.name} loses the permission to {showPermission(change.permission)}. Users with this role:{" "}
          {usersOf(props.now, change.name).join(", ") || "none"}.
        </Confirm>
      );
    }
  }
}

function usersOf(now: Users, role: string): string[] {
  return now.users.filter((each) => each.roles.includes(role)).map((each) => each.name);
}

interface ConfirmProps extends DialogProps {
  title: string;
  submit: string;
  method: string;
  request: object;
  children: preact.ComponentChildren;
}

function Confirm({ title, submit, method, request, onClose, children }: ConfirmProps): JSX.Element {
  const action = useAction();
  const confirm = async (): Promise<void> => {
    await call(method, request);
    onClose();
  };
  return (
    <DialogForm title={title} submit={submit} danger action={action} onSubmit={confirm} onClose={onClose}>
      <p>{children}</p>
    </DialogForm>
  );
}

interface NewPassword {
  fields: JSX.Element;
  /** Returns the password. Throws if the two fields differ. */
  read: () => string;
}

/** Asks for a new password twice, because a typo in a hidden field would lock its user out. */
function useNewPassword(): NewPassword {
  const [password, setPassword] = useState("");
  const [repeated, setRepeated] = useState("");
  return {
    fields: (
      <>
        <TextField label="Password" type="password" autocomplete="new-password" required value={password} onInput={setPassword} />
        <TextField label="Repeat the password" type="password" autocomplete="new-password" required value={repeated} onInput={setRepeated} />
      </>
    ),
    read: () => {
      if (password !== repeated) throw new Error("The passwords do not match.");
      return password;
    },
  };
}

/** Enables authentication. That requires a user root with the role root, which is created here if necessary. */
function Enable({ now, onClose }: DialogProps): JSX.Element {
  const action = useAction();
  const password = useNewPassword();
  const root = now.users.find((each) => each.name === "root");
  const enable = async (): Promise<void> => {
    if (root === undefined) await call("auth/user/add", { name: "root", password: password.read() });
    if (!now.roles.some((role) => role.name === "root")) await call("auth/role/add", { name: "root" });
    if (!root?.roles.includes("root")) await call("auth/user/grant", { user: "root", role: "root" });
    await call("auth/enable");
    onClose();
  };
  return (
    <DialogForm title="Enable authentication" submit="Enable authentication" danger action={action} onSubmit={enable} onClose={onClose}>
      <p>
        Every client must then authenticate with a password or a certificate. Clients without credentials stop working. You sign in as
        root next.
      </p>
      {root !== undefined && <p>The user root exists. If you do not know its password, cancel and set a new one first.</p>}
      {root === undefined && (
        <>
          <p>There is no user root yet. Choose its password:</p>
          {password.fields}
        </>
      )}
    </DialogForm>
  );
}

function AddUser({ onClose }: DialogProps): JSX.Element {
  const action = useAction();
  const [name, setName] = useState("");
  const password = useNewPassword();
  const add = async (): Promise<void> => {
    await call("auth/user/add", { name, password: password.read() });
    onClose();
  };
  return (
    <DialogForm title="Add a user" submit="Add" action={action} onSubmit={add} onClose={onClose}>
      <TextField label="Name" value={name} onInput={setName} required />
      {password.fields}
      <p class="quiet">The user has no permissions until you grant it a role.</p>
    </DialogForm>
  );
}

function Password({ name, onClose }: DialogProps & { name: string }): JSX.Element {
  const action = useAction();
  const password = useNewPassword();
  const change = async (): Promise<void> => {
    await call("auth/user/changepw", { name, password: password.read() });
    onClose();
  };
  return (
    <DialogForm title={`Change the password of ${name}`} submit="Change password" action={action} onSubmit={change} onClose={onClose}>
      {password.fields}
    </DialogForm>
  );
}

function AddRole({ onClose }: DialogProps): JSX.Element {
  const action = useAction();
  const [name, setName] = useState("");
  const add = async (): Promise<void> => {
    await call("auth/role/add", { name });
    onClose();
  };
  return (
    <DialogForm title="Add a role" submit="Add" action={action} onSubmit={add} onClose={onClose}>
      <TextField label="Name" value={name} onInput={setName} required />
    </DialogForm>
  );
}

function UserRoles({ name, now, onClose }: DialogProps & { name: string }): JSX.Element {
  const action = useAction();
  // Only the boxes that were toggled are saved, so another administrator's concurrent change stays.
  const [before] = useState(now.users.find((each) => each.name === name)?.roles ?? []);
  const [chosen, setChosen] = useState(new Set(before));
  const all = [...new Set([...now.roles.map((role) => role.name), ...before])];
  const toggle = (role: string): void => {
    const next = new Set(chosen);
    if (!next.delete(role)) next.add(role);
    setChosen(next);
  };
  const save = async (): Promise<void> => {
    for (const role of all) {
      if (chosen.has(role) && !before.includes(role)) await call("auth/user/grant", { user: name, role });
      if (!chosen.has(role) && before.includes(role)) await call("auth/user/revoke", { name, role });
    }
    onClose();
  };
  return (
    <DialogForm title={`Roles of ${name}`} submit="Save" action={action} onSubmit={save} onClose={onClose}>
      {all.length === 0 && <p>There are no roles yet.</p>}
      {all.map((role) => (
        <label key={role} class="check">
          <input type="checkbox" checked={chosen.has(role)} disabled={now.isEnabled && name === "root" && role === "root"} onChange={() => toggle(role)} />
          <span class="break">{role}</span>
        </label>
      ))}
    </DialogForm>
  );
}

type Scope = "prefix" | "key" | "all";

function Grant({ name, onClose }: DialogProps & { name: string }): JSX.Element {
  const action = useAction();
  const [scope, setScope] = useState<Scope>("prefix");
  const [key, setKey] = useState("");
  const [permType, setPermType] = useState("READ");
  const grant = async (): Promise<void> => {
    const from = scope === "all" ? "\0" : readKey(key);
    const end = scope === "all" ? "\0" : scope === "key" ? "" : prefixEnd(from);
    await call("auth/role/grant", { name, perm: { permType, key: toBase64(from), range_end: toBase64(end) } });
    onClose();
  };
  return (
    <DialogForm title={`Grant a permission to ${name}`} submit="Grant" action={action} onSubmit={grant} onClose={onClose}>
      <Field label="Permission">
        {(id) => (
          <select id={id} value={permType} onChange={(event) => setPermType(event.currentTarget.value)}>
            <option value="READ">read</option>
            <option value="WRITE">write</option>
            <option value="READWRITE">read and write</option>
          </select>
        )}
      </Field>
      <Field label="Keys">
        {(id) => (
          <select id={id} value={scope} onChange={(event) => setScope(event.currentTarget.value as Scope)}>
            <option value="prefix">keys with a prefix</option>
            <option value="key">one key</option>
            <option value="all">all keys</option>
          </select>
        )}
      </Field>
      {scope !== "all" && (
        <TextField label={scope === "key" ? "Key" : "Prefix"} value={key} onInput={setKey} required mono />
      )}
    </DialogForm>
  );
}
