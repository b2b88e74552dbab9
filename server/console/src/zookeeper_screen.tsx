// The ZooKeeper screen: one znode with its children, or the sessions. It changes nothing.
import type { JSX } from "preact";
import { readKey } from "./bytes";
import { usePermissions } from "./permissions";
import { goTo, route } from "./route";
import { useStore } from "./store";
import { Choice } from "./ui";
import { DATA_KEYS } from "./zookeeper_keys";
import { NodeView } from "./zookeeper_node";
import { SessionList, SingleSession } from "./zookeeper_sessions";

export function ZooKeeperScreen(): JSX.Element {
  const { params } = useStore(route);
  const path = params.get("path") ?? "/";
  const session = params.get("session");
  const view = session !== null || params.get("view") === "sessions" ? "sessions" : "nodes";
  const mayListSessions = usePermissions().canRead(DATA_KEYS);
  return (
    <>
      <div class="bar">
        <h1>ZooKeeper</h1>
        {mayListSessions && (
          <Choice
            label="Show"
            options={[
              ["nodes", "Nodes"],
              ["sessions", "Sessions"],
            ]}
            value={view}
            onChange={(chosen) => goTo("zookeeper", chosen === "nodes" ? {} : { view: chosen })}
          />
        )}
      </div>
      {view === "nodes" && <NodeView key={path} path={readKey(path)} />}
      {view === "sessions" && (session === null ? <SessionList /> : <SingleSession key={session} hex={session} />)}
    </>
  );
}
