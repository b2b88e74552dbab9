// Users, their roles, and the permissions of those roles.
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { call, user } from "./api";
import { groupPermissions } from "./config_grants";
import type { Permission } from "./messages";
import { showPermission, usePermissions } from "./permissions";
import { usePolling } from "./store";
import { Failure, Notice } from "./ui";
import type { UserChange, Users } from "./user_dialogs";
import { UserDialog } from "./user_dialogs";
import { plural } from "./words";

const READ_EVERY_MS = 2_000;

/** Returns all users and roles for root. Any other user may read only itself and its own roles. */
async function readUsers(isRoot: boolean, known: Users | null): Promise<Users> {
  const { enabled = false, authRevision } = await call<{ enabled?: boolean; authRevision?: string }>("auth/status");
  const version = `${isRoot} ${enabled} ${authRevision}`;
  if (known?.version === version) return known;
  const names = isRoot ? ((await call<{ users?: string[] }>("auth/user/list")).users ?? []) : [user.value?.name ?? ""];
  const users = await Promise.all(
    names.map(async (name) => ({ name, roles: (await call<{ roles?: string[] }>("auth/user/get", { name })).roles ?? [] })),
  );
  const roleNames = isRoot ? ((await call<{ roles?: string[] }>("auth/role/list")).roles ?? []) : users.flatMap((each) => each.roles);
  const roles = await Promise.all(
    roleNames.map(async (role) => ({ name: role, permissions: (await call<{ perm?: Permission[] }>("auth/role/get", { role })).perm ?? [] })),
  );
  return { version, isEnabled: enabled, users, roles };
}

export function UsersScreen(): JSX.Element {
  const [now, setNow] = useState<Users | null>(null);
  const [change, setChange] = useState<UserChange | null>(null);
  const may = usePermissions();
  const [error, setError] = useState("");
  const read = async (signal: AbortSignal): Promise<void> => {
    try {
      const users = await readUsers(may.isRoot, now);
      if (signal.aborted) return;
      setNow(users);
      setError("");
    } catch (reason) {
      if (!signal.aborted) setError(reason instanceof Error ? reason.message : String(reason));
    }
  };
  usePolling(read, READ_EVERY_MS, [may, change === null]);
  const button = (text: string, wanted: UserChange, label = text): JSX.Element | null =>
    may.canAdminister ? (
      <button type="button" aria-label={label} onClick={() => setChange(wanted)}>
        {text}
      </button>
    ) : null;
  return (
    <>
      <h1>{may.isRoot ? "Users and roles" : "Your roles and permissions"}</h1>
      <Failure text={error} />
      {now && (
        <>
          {now.isEnabled ? (
            <Notice mood="good" title="Authentication is enabled">
              <p>{may.isRoot ? "Each request is authorized by the roles of its user." : "Only a user with the role root can change users, passwords and roles."}</p>
              {button("Disable authentication…", { kind: "disable" })}
            </Notice>
          ) : (
            <Notice mood="warn" title="Authentication is disabled">
              <p>Any client that can reach a member may read and write all keys.</p>
              {button("Enable authentication…", { kind: "enable" })}
            </Notice>
          )}
          <section>
            <div class="bar">
              <h2>Users</h2>
              {button("Add a user", { kind: "add-user" })}
            </div>
            <UserTable now={now} button={button} />
          </section>
          <section>
            <div class="bar">
              <h2>Roles</h2>
              {button("Add a role", { kind: "add-role" })}
            </div>
            {now.roles.length === 0 && <p class="quiet">There are no roles. A role grants permissions to read and write keys.</p>}
            {now.roles.map((role) => (
              <RoleCard key={role.name} role={role} button={button} />
            ))}
          </section>
        </>
      )}
      {change && now && <UserDialog change={change} now={now} onClose={() => setChange(null)} />}
    </>
  );
}

type ChangeButton = (text: string, wanted: UserChange, label?: string) => JSX.Element | null;

function UserTable({ now, button }: { now: Users; button: ChangeButton }): JSX.Element {
  if (now.users.length === 0) return <p class="quiet">There are no users.</p>;
  return (
    <table class="cards">
      <thead>
        <tr>
          <th>Name</th>
          <th>Roles</th>
          <th>
            <span class="unseen">Changes</span>
          </th>
        </tr>
      </thead>
      <tbody>
        {now.users.map(({ name, roles }) => (
          <tr key={name}>
            <th scope="row" class="break">
              {name}
            </th>
            <td data-label="Roles" class="break">
              {roles.join(", ") || "none"}
            </td>
            <td class="buttons end">
              {button("Roles", { kind: "user-roles", name }, `Roles of ${name}`)}
              {button("Password", { kind: "password", name }, `Password of ${name}`)}
              {!(now.isEnabled && name === "root") && button("Delete", { kind: "delete-user", name }, `Delete ${name}`)}
            </td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}

function RoleCard({ role, button }: { role: Users["roles"][number]; button: ChangeButton }): JSX.Element {
  const isRoot = role.name === "root";
  const { grants, others } = groupPermissions(role.permissions);
  const list = (permissions: Permission[]): JSX.Element => (
    <ul>
      {permissions.map((permission) => (
        <li key={`${permission.key} ${permission.range_end}`}>
          <span class="break">{showPermission(permission)}</span>{" "}
          {button("Revoke", { kind: "revoke", name: role.name, permission }, `Revoke: ${showPermission(permission)}`)}
        </li>
      ))}
    </ul>
  );
  return (
    <div class="card">
      <div class="bar">
        <h3 class="break">{role.name}</h3>
        <div class="buttons">
          {!isRoot && button("Grant permission", { kind: "grant", name: role.name }, `Grant a permission to ${role.name}`)}
          {!isRoot && button("Delete", { kind: "delete-role", name: role.name }, `Delete the role ${role.name}`)}
        </div>
      </div>
      {isRoot && <p>Has all permissions, including those to manage members and users.</p>}
      {!isRoot && role.permissions.length === 0 && <p class="quiet">Has no permissions.</p>}
      {!isRoot &&
        grants.map(({ title, permissions }) => (
          <details key={title}>
            <summary class="break">
              {title} <small>{plural(permissions.length, "permission")}</small>
            </summary>
            {list(permissions)}
          </details>
        ))}
      {!isRoot && others.length > 0 && list(others)}
    </div>
  );
}
