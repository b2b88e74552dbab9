// The warnings above every screen: the data may be out of date, or updates do not arrive over a WebSocket.
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { signInWanted, silentSince } from "./api";
import { cluster, consoleOf, refusal } from "./cluster";
import type { Cluster } from "./members";
import { nameOf, ownName } from "./members";
import { linkTo } from "./route";
import { useStore } from "./store";
import { Sign } from "./ui";
import { delivery } from "./watching";
import { showSpan } from "./words";

const STALE = "This page may show stale data.";

export function Banners({ isClusterScreen }: { isClusterScreen: boolean }): JSX.Element | null {
  const since = useStore(silentSince);
  const now = useStore(cluster);
  const refused = useStore(refusal);
  const isSignedOut = useStore(signInWanted) !== "";
  const how = useStore(delivery);
  if (since !== 0) {
    return (
      <Warning now={now} title={`${ownName(now)} does not answer`}>
        <Elapsed since={since} />. {STALE} It reconnects automatically.
      </Warning>
    );
  }
  if (now === null || isSignedOut) return null;
  if (refused !== "") {
    return (
      <Warning now={now} title={`${ownName(now)} does not report its status`}>
        . {refused} {STALE}
      </Warning>
    );
  }
  // The Cluster screen explains the problem itself, and has no watches.
  if (isClusterScreen) return null;
  if (now.staleness !== "") {
    return (
      <Warning now={now} title={now.staleness}>
        . {STALE} <a href={linkTo("cluster")}>What to do</a>
      </Warning>
    );
  }
  if (how === "socket") return null;
  return (
    <div class="banner info" role="status">
      <Sign mood="info" />
      {how === "stream"
        ? "WebSockets do not work on this connection. The page stays current by HTTP streaming."
        : "WebSockets and HTTP streaming do not work on this connection. The page polls every 2 seconds, and cannot list single changes."}
    </div>
  );
}

function Warning(props: { now: Cluster | null; title: string; children: (JSX.Element | string)[] }): JSX.Element {
  return (
    <div class="banner" role="alert">
      <Sign mood="bad" />
      <div>
        <strong>{props.title}</strong>
        {props.children} {props.now && <OtherConsoles now={props.now} />}
      </div>
    </div>
  );
}

/** Links to the current screen on the other members. */
export function OtherConsoles({ now }: { now: Cluster }): JSX.Element | null {
  const others = now.members.filter((of) => of !== now.own && consoleOf(of.member));
  if (others.length === 0) return null;
  return (
    <span class="consoles">
      Other members:{" "}
      {others.map(({ member }) => (
        <a key={member.ID} href={consoleOf(member) + location.hash}>
          {nameOf(member)}
        </a>
      ))}
    </span>
  );
}

function Elapsed({ since }: { since: number }): JSX.Element {
  const [, render] = useState({});
  useEffect(() => {
    const timer = window.setInterval(() => render({}), 1_000);
    return () => window.clearInterval(timer);
  }, []);
  return <span aria-hidden="true"> ({showSpan(Date.now() - since)})</span>;
}
