// Changes of the cluster's members. Each dialog says first what will follow.
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { call } from "./api";
import { meaningOf } from "./cluster";
import type { Cluster } from "./members";
import { isManaged, isReplica, isThere, isVoter, nameOf, quorumOf } from "./members";
import type { Member, MemberStatus } from "./messages";
import { useAction } from "./store";
import { Dialog, DialogForm, Notice, TextField, WithCommands } from "./ui";

interface Voters {
  all: number;
  answering: number;
}

function votersOf(now: Cluster, members = now.members): Voters {
  const voters = members.filter(isVoter);
  return { all: voters.length, answering: voters.filter((of) => isThere(now, of)).length };
}

function Meaning({ before, after }: { before: Voters; after: Voters }): JSX.Element {
  const isLost = after.answering < quorumOf(after.all);
  return (
    <>
      <dl class="pairs">
        <dt>Now</dt>
        <dd>{meaningOf(before.all)}</dd>
        <dt>Afterwards</dt>
        <dd>{after.all === 0 ? "There is no cluster." : meaningOf(after.all)}</dd>
      </dl>
      {isLost && (
        <Notice mood="bad" title="The cluster would lose its quorum">
          <p>
            Only {after.answering} of {after.all} voting members would be reachable, so all writes would fail.
          </p>
        </Notice>
      )}
    </>
  );
}

export function AddMember({ now, onClose }: { now: Cluster; onClose: () => void }): JSX.Element {
  const action = useAction();
  const [url, setUrl] = useState("http://");
  const [isLearner, setIsLearner] = useState(true);
  const [added, setAdded] = useState<{ member: Member; members: Member[] } | null>(null);
  const before = votersOf(now);
  const after = isLearner ? before : { all: before.all + 1, answering: before.answering };
  const add = async (): Promise<void> => {
    const peerURLs = url.split(",").map((text) => text.trim());
    setAdded(await call("cluster/member/add", { peerURLs, isLearner }));
  };
  if (added !== null) return <HowToStart {...added} onClose={onClose} />;
  return (
    <DialogForm title="Add a member" submit="Add member" action={action} onSubmit={add} onClose={onClose}>
      <TextField label="Peer URL" value={url} onInput={setUrl} hint="The address for other members, such as http://10.0.0.4:2380" required mono />
      <label class="check">
        <input type="checkbox" checked={isLearner} onChange={(event) => setIsLearner(event.currentTarget.checked)} />
        Add as a learner, which copies the data and does not vote until it is promoted
      </label>
      <Meaning before={before} after={after} />
      {!isLearner && <p>The new member cannot contribute to the quorum until it has started and caught up.</p>}
    </DialogForm>
  );
}

function HowToStart(props: { member: Member; members: Member[]; onClose: () => void }): JSX.Element {
  const { member, members } = props;
  const all = members.flatMap((each) => (each.peerURLs ?? []).map((url) => `${each.name || "NAME"}=${url}`));
  const own = (member.peerURLs ?? []).join(",");
  return (
    <Dialog title="Start the new member" onClose={props.onClose}>
      <p>Start it with an empty data directory, and replace NAME with a unique name and CLIENT_URL with its address for clients:</p>
      <pre class="mono wrap">
        {`conclave --name NAME --initial-cluster-state existing \\\n  --initial-cluster ${all.join(",")} \\\n` +
          `  --initial-advertise-peer-urls ${own} --listen-peer-urls ${own} \\\n` +
          "  --advertise-client-urls CLIENT_URL --listen-client-urls CLIENT_URL"}
      </pre>
      <div class="buttons end">
        <button type="button" class="primary" onClick={props.onClose}>
          Done
        </button>
      </div>
    </Dialog>
  );
}

/** Replaces AddMember in a cluster that admits its members itself. */
export function HowToJoin({ onClose }: { onClose: () => void }): JSX.Element {
  return (
    <Dialog title="Add a member" onClose={onClose}>
      <p>
        This cluster admits nodes by itself. Start the new node with an empty data directory, a unique name, and the same <code>--join</code> and
        certificates as the others.
      </p>
      <dl class="pairs">
        <dt>Spare</dt>
        <dd>The node waits until a voter must be replaced.</dd>
        <dt>Voter</dt>
        <dd>
          If the cluster has its target size, raise that with <code>conclavectl cluster resize</code>.
        </dd>
        <dt>Replica</dt>
        <dd>
          Add <code>--replica</code> to the node's flags.
        </dd>
      </dl>
      <div class="buttons end">
        <button type="button" class="primary" onClick={onClose}>
          Done
        </button>
      </div>
    </Dialog>
  );
}

interface OfMember {
  now: Cluster;
  of: MemberStatus;
  onClose: () => void;
}

function effectOfRemoval(now: Cluster, of: MemberStatus): string {
  if (!isManaged(now)) return "Its process exits, and it cannot rejoin with its current data. To use the machine again, add it as a new member.";
  const rejoins = "If its process is running, it sets its data aside and asks to join again. To remove it for good, stop it first.";
  if (isReplica(now, of)) return rejoins;
  const spares = (now.diagnosis.roster?.waiting ?? []).filter((node) => node.spare && !node.blocked).map((node) => node.name);
  const successor = spares.length === 0 ? "No spare is waiting." : `A spare can take its place: ${spares.join(", ")}.`;
  return `${rejoins} ${successor} To shrink the cluster, run \`conclavectl cluster resize\` instead.`;
}

export function RemoveMember({ now, of, onClose }: OfMember): JSX.Element {
  const action = useAction();
  const name = nameOf(of.member);
  const remove = async (): Promise<void> => {
    await call("cluster/member/remove", { ID: of.member.ID });
    onClose();
  };
  return (
    <DialogForm title={`Remove ${name}`} submit={`Remove ${name}`} danger action={action} onSubmit={remove} onClose={onClose}>
      <Meaning before={votersOf(now)} after={votersOf(now, now.members.filter((other) => other.member.ID !== of.member.ID))} />
      <p>
        <WithCommands text={effectOfRemoval(now, of)} />
        {of.member.ID === now.leader && " It is the leader, so another member takes over first."}
        {of.member.ID === now.own?.member.ID && " It serves this page, so continue in another member's console."}
      </p>
    </DialogForm>
  );
}

export function PromoteMember({ now, of, onClose }: OfMember): JSX.Element {
  const action = useAction();
  const before = votersOf(now);
  const after = { all: before.all + 1, answering: before.answering + (isThere(now, of) ? 1 : 0) };
  const promote = async (): Promise<void> => {
    await call("cluster/member/promote", { ID: of.member.ID });
    onClose();
  };
  return (
    <DialogForm title={`Promote ${nameOf(of.member)}`} submit="Promote" action={action} onSubmit={promote} onClose={onClose}>
      <Meaning before={before} after={after} />
      <p>The cluster rejects the promotion until the learner has caught up.</p>
    </DialogForm>
  );
}

export function MoveLeader({ of, onClose }: { of: MemberStatus; onClose: () => void }): JSX.Element {
  const action = useAction();
  const name = nameOf(of.member);
  const move = async (): Promise<void> => {
    await call("maintenance/transfer-leadership", { targetID: of.member.ID });
    onClose();
  };
  return (
    <DialogForm title={`Make ${name} the leader`} submit="Transfer leadership" action={action} onSubmit={move} onClose={onClose}>
      <p>Writes pause for a few milliseconds. No data or leases are lost.</p>
    </DialogForm>
  );
}
