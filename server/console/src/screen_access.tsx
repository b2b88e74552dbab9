// Decides which screens are of use to the signed-in user.
import type { JSX } from "preact";
import { includesConfigs } from "./config_access";
import type { Permissions } from "./permissions";
import { permissions } from "./permissions";
import { linkTo } from "./route";
import { useStore } from "./store";
import { Notice } from "./ui";
import { DATA_KEYS } from "./zookeeper_keys";

/** Returns false if the screen would show nothing but "permission denied". */
export function isScreenOffered(screen: string, may: Permissions | null): boolean {
  if (may === null || screen === "cluster" || screen === "doctor" || screen === "users") return true;
  if (screen === "config") return includesConfigs(may.readable);
  if (screen === "zookeeper") return may.readableIn(DATA_KEYS).length > 0;
  return may.readable.length > 0;
}

/** Shows the screen once the permissions are known, or explains why it is not available. Cluster and Doctor never wait. */
export function ScreenAccess({ screen, children }: { screen: string; children: JSX.Element }): JSX.Element | null {
  const may = useStore(permissions);
  if (may === null && screen !== "cluster" && screen !== "doctor") return null;
  if (isScreenOffered(screen, may)) return children;
  return (
    <Notice mood="info" title="Your roles do not allow you to read the keys that this screen shows">
      <a href={linkTo("users")}>See your permissions</a>
    </Notice>
  );
}
