// Users and logins for tests.
import type { Page } from "playwright-core";
import { base64, newCluster, post, signInWith } from "./browser";

export const PASSWORD = "secret";

/** Starts one member that checks passwords quickly. */
export function newMember(): Promise<void> {
  return newCluster({ size: 1, links: false, flags: ["--bcrypt-cost=4"] });
}

/** Adds a user with a role of the same name. */
export async function addUser(name: string): Promise<void> {
  await post("auth/user/add", { name, password: PASSWORD });
  await post("auth/role/add", { name });
  await post("auth/user/grant", { user: name, role: name });
}

export async function grant(role: string, permType: string, key: string, end = "", token = ""): Promise<void> {
  await post("auth/role/grant", { name: role, perm: { permType, key: base64(key), range_end: base64(end) } }, token);
}

/** Enables authentication, and returns root's token. */
export async function enableAuthentication(): Promise<string> {
  await addUser("root");
  await post("auth/enable", {});
  return (await post<{ token: string }>("auth/authenticate", { name: "root", password: PASSWORD })).token;
}

export async function signIn(page: Page, name: string): Promise<void> {
  await signInWith(page, name, PASSWORD);
}

export async function visit(page: Page, hash: string): Promise<void> {
  await page.evaluate((next) => (location.hash = next), hash);
}

/** Returns the stored value as text, or undefined if the key does not exist. */
export async function storedValue(key: string, token = ""): Promise<string | undefined> {
  const { kvs } = await post<{ kvs?: { value?: string }[] }>("kv/range", { key: base64(key) }, token);
  return kvs && Buffer.from(kvs[0]!.value ?? "", "base64").toString();
}
