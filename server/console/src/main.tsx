// The frame around all screens: where one goes, who has signed in, and whether the member is there.
import { render } from "preact";
import type { JSX } from "preact";
import { useEffect } from "preact/hooks";
import { signInWanted, silentSince, user } from "./api";
import { Banners } from "./banners";
import { refreshCluster } from "./cluster";
import { ClusterScreen } from "./cluster_screen";
import { ConfigScreen } from "./config_screen";
import { DoctorScreen } from "./doctor_screen";
import { SignOutButton, UnsavedEdits } from "./drafts_view";
import { KeysScreen } from "./keys_screen";
import { permissions, refreshPermissions } from "./permissions";
import { LeasesScreen } from "./leases_screen";
import { QueuesScreen } from "./queues_screen";
import { linkTo, route } from "./route";
import { isScreenOffered, ScreenAccess } from "./screen_access";
import { hasTree, loadSettings, readOnly, settingsKnown } from "./settings";
import { SignIn } from "./sign_in";
import { usePolling, useStore } from "./store";
import { UsageScreen } from "./usage_screen";
import { UsersScreen } from "./users_screen";
import { ZooKeeperScreen } from "./zookeeper_screen";

const ASK_EVERY_MS = 2_000;
const ASK_SILENT_EVERY_MS = 500;
const ANSWERS_MS = 150;

const SCREENS: Record<string, { title: string; show: () => JSX.Element }> = {
  cluster: { title: "Cluster", show: () => <ClusterScreen /> },
  doctor: { title: "Doctor", show: () => <DoctorScreen /> },
  keys: { title: "Keys", show: () => <KeysScreen /> },
  usage: { title: "Usage", show: () => <UsageScreen /> },
  leases: { title: "Leases", show: () => <LeasesScreen /> },
  queues: { title: "Elections", show: () => <QueuesScreen /> },
  zookeeper: { title: "ZooKeeper", show: () => <ZooKeeperScreen /> },
  config: { title: "Configuration", show: () => <ConfigScreen /> },
  users: { title: "Users", show: () => <UsersScreen /> },
};

function Frame(): JSX.Element {
  const { screen } = useStore(route);
  const wanted = useStore(signInWanted);
  const isSilent = useStore(silentSince) !== 0;
  const caller = useStore(user);
  const may = useStore(permissions);
  useStore(readOnly);
  const showsTree = useStore(hasTree);
  usePolling(refreshPermissions, ASK_EVERY_MS, [isSilent, caller]);
  usePolling(refreshCluster, isSilent ? ASK_SILENT_EVERY_MS : ASK_EVERY_MS, [isSilent, caller]);
  useEffect(() => {
    // A member that was unreachable may have restarted with another version or other flags.
    if (!isSilent) void loadSettings().catch(() => undefined);
  }, [isSilent]);
  const shownName = Object.hasOwn(SCREENS, screen) ? screen : "cluster";
  const shown = SCREENS[shownName]!;
  const offered = Object.entries(SCREENS).filter(([name]) => isScreenOffered(name, may) && (name !== "zookeeper" || showsTree));
  useEffect(() => {
    document.title = `${shown.title} · Conclave`;
  }, [shown]);
  useEffect(() => {
    // On a phone, the tabs are wider than the page.
    const tab = document.querySelector<HTMLElement>("nav [aria-current]");
    tab?.parentElement?.scrollTo({ left: tab.offsetLeft - tab.offsetWidth });
  }, [shown, offered.length]);
  return (
    <>
      <header>
        <a class="brand" href={linkTo("cluster")}>
          <img src="icon.svg" alt="" width="24" height="24" />
          Conclave
        </a>
        <nav aria-label="Screens">
          {offered.map(([name, each]) => (
            <a key={name} href={linkTo(name)} {...(each === shown ? { "aria-current": "page" } : {})}>
              {each.title}
            </a>
          ))}
        </nav>
        <Caller />
      </header>
      <Banners isClusterScreen={shownName === "cluster"} />
      <main class={shownName === "keys" && !wanted && isScreenOffered("keys", may) ? "whole" : ""}>
        {wanted ? <SignIn /> : <ScreenAccess screen={shownName}>{shown.show()}</ScreenAccess>}
      </main>
    </>
  );
}

function Caller(): JSX.Element {
  const caller = useStore(user);
  const isKnown = useStore(settingsKnown);
  return (
    <div class="caller">
      <UnsavedEdits />
      {isKnown && readOnly.value && <span class="tag">read-only</span>}
      {caller && (
        <>
          <span class="break">{caller.name}</span>
          <SignOutButton />
        </>
      )}
    </div>
  );
}

// To paint a frame without them takes longer than the first answers do, unless the member is far away or busy.
const answers = Promise.allSettled([refreshCluster(), refreshPermissions(), loadSettings()]);
const patience = new Promise((done) => window.setTimeout(done, ANSWERS_MS));
void Promise.race([answers, patience]).then(() => render(<Frame />, document.body));
