"""Carries out the runs of one command on as many clusters at once as the machine carries, and as the service tolerates."""

import dataclasses
import io
import multiprocessing.connection
import signal
import sys
import time
from typing import Sequence

from chaos import crashes, merge
from chaos.campaign import Campaign, Seat
from chaos.capacity import WINDOW_S, Capacity
from chaos.display import Display, plain
from chaos.headline import counted
from chaos.history import History
from chaos.run import WORST_FIRST, Plan, Progress
from chaos.schedule import Schedule
from chaos.worker import Failed, Finished, Shares, State, Up, Worker

LOOK_EVERY_S = 0.1
CLUSTERS_MIN = 2  # of a campaign on any machine, because its longest round only waits
CLUSTERS_HELD = 2  # start beside the first one, so that their members are up when their programs may start
RETIRE_EVERY_S = 3.0
ALONE = "using one cluster at a time, because the programs may share {}; --jobs N overrides that"


class ClusterFailed(Exception):
    """The run on a cluster could not be carried out. The text says why, and may have several lines."""


@dataclasses.dataclass(eq=False)
class Job:
    """One run. A campaign plays its rounds after `schedule`, on any number of clusters. Without one, the run has a single cluster."""

    plan: Plan
    schedule: Schedule
    history: History
    campaign: Campaign | None = None
    began: float | None = None
    clusters: int = 0  # that were started
    parts: list[Finished] = dataclasses.field(default_factory=list)
    may_replay: bool = True  # the rounds of a cluster that its neighbours have slowed down

    def clock(self) -> float:
        return 0.0 if self.began is None else time.monotonic() - self.began

    @property
    def is_stopped(self) -> bool:
        return self.plan.fail_fast and any(part.result["verdict"] == "FAIL" for part in self.parts)


@dataclasses.dataclass(eq=False)
class _Cluster:
    job: Job
    worker: Worker
    seat: Seat | None
    history: History
    is_up: bool = False
    up_at: float = 0.0
    has_had_neighbours: bool = False


def _reason(message: Finished | Failed) -> str:
    if isinstance(message, Failed):
        return message.reason
    checks = sorted(message.result["properties"], key=lambda check: WORST_FIRST.index(check["verdict"]))
    return str(checks[0]["explanation"]) if checks else ""


class Pool:
    """`jobs_max` limits the number of clusters. Without it, the first cluster shows whether the service shares nothing, and can run on
    several. A context manager, at whose end all clusters are gone."""

    def __init__(self, jobs: Sequence[Job], jobs_max: int | None, display: Display):
        self._jobs = jobs
        self._capacity = Capacity()
        self._limit = jobs_max or 1
        self._is_parallel = self._limit > 1  # stays true if the limit is lowered later
        self._decides = jobs_max is None  # until the first service is up
        self._has_twin = jobs_max is not None  # the service is known to run on two clusters at once
        self._suspects: list[tuple[_Cluster, Finished | Failed]] = []  # clusters on which it has not started before that
        self._display = display
        self._clusters: list[_Cluster] = []
        self._reported = 0  # jobs
        self._retired_at = 0.0
        self._shown = 0  # the last second

    def __enter__(self) -> "Pool":
        signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))
        return self

    def __exit__(self, *_: object) -> None:
        self._abort(self._clusters)

    def finish(self, job: Job) -> Finished:
        """Blocks until the job is complete, while later ones may begin. Raises ClusterFailed if a run cannot be carried out."""
        while self._of(job) or self._wanted(job) or self._suspects:
            self._judge_suspects()
            self._capacity.measure()
            self._start_cluster()
            ready = multiprocessing.connection.wait([cluster.worker.connection for cluster in self._clusters], LOOK_EVERY_S)
            for cluster in [cluster for cluster in self._clusters if cluster.worker.connection in ready]:
                if cluster in self._clusters:
                    self._receive(cluster)
            for cluster in [cluster for cluster in self._clusters if cluster.worker.state is State.ASKING]:
                self._deal(cluster)
            if job.campaign is not None and int(job.clock()) != self._shown:
                self._shown = int(job.clock())
                self._display.second(job.clock(), self._progress(job, job.campaign))
        self._shown = 0
        self._reported += 1
        return job.parts[0] if job.campaign is None else self._combined(job, job.campaign)

    # ---- Clusters. ----

    def _of(self, job: Job) -> list[_Cluster]:
        return [cluster for cluster in self._clusters if cluster.job is job]

    def _wanted(self, job: Job) -> bool:
        """Returns true if the job has work for another cluster."""
        if job.campaign is None or job.is_stopped:
            return job.began is None
        if not self._is_parallel and job.parts:
            return False  # a service that keeps state outside the cluster cannot move to a new one
        return job.campaign.open_rounds() > sum(cluster.worker.state in (State.HELD, State.STARTING, State.ASKING) for cluster in self._of(job))

    def _start_cluster(self) -> None:
        job = next(filter(self._wanted, self._jobs), None)
        is_held = self._decides and job is not None and 0 < job.clusters <= CLUSTERS_HELD
        if job is None or self._suspects or (len(self._clusters) >= self._limit and not is_held):
            return
        starting = sum(cluster.worker.state is State.STARTING or time.monotonic() < cluster.up_at + WINDOW_S for cluster in self._clusters)
        least = CLUSTERS_MIN if job.campaign is not None else 1
        if len(self._clusters) >= least and not is_held and not self._capacity.has_room(len(self._clusters) - starting, starting):
            return
        job.began = job.began or time.monotonic()
        job.clusters += 1
        if job.campaign is None:
            display, own = Display(prefix=f"seed {job.plan.seed}: "), job.history
        else:
            display = Display(sys.stderr if job is self._jobs[0] and job.clusters == 1 else io.StringIO(), has_notes=False)
            own = job.history.of_cluster(job.clusters)
        seat = job.campaign.seat() if job.campaign is not None else None
        self._clusters.append(_Cluster(job, Worker(job.plan, job.schedule, display, own), seat, own))
        if not is_held:
            self._release(self._clusters[-1])

    def _release(self, released: _Cluster) -> None:
        released.worker.release(self._decides)
        for cluster in self._clusters if len(self._clusters) > 1 else ():
            cluster.has_had_neighbours = True

    def _abort(self, clusters: Sequence[_Cluster]) -> None:
        clusters = list(clusters)
        for cluster in clusters:
            cluster.worker.abort()
        for cluster in clusters:
            self._remove(cluster)
            if cluster.seat is not None:
                cluster.history.discard()

    def _remove(self, cluster: _Cluster) -> None:
        cluster.worker.close()
        self._clusters.remove(cluster)

    def _receive(self, cluster: _Cluster) -> None:
        message, job = cluster.worker.receive(), cluster.job
        if isinstance(message, Up):
            cluster.worker.state, cluster.up_at, cluster.is_up = State.WORKING, time.monotonic(), message.is_up
            self._has_twin |= message.is_up and not self._decides
            self._decide(message)
        elif isinstance(message, Shares):
            self._begin_alone(message.resource)
        elif isinstance(message, Progress):
            cluster.worker.state = State.ASKING
            if job.campaign is not None and cluster.seat is not None and (finished := job.campaign.finish_round(cluster.seat, message)):
                self._display.note(self._prefix(job) + finished.name + (" (its request did not come)" if message.has_missed else ""))
        else:
            self._remove(cluster)
            if self._may_share(cluster):
                self._suspects.append((cluster, message))
            else:
                self._take_result(cluster, message)

    def _may_share(self, cluster: _Cluster) -> bool:
        """Returns true if the service has not started there, and has never run on two clusters."""
        return self._is_parallel and not self._has_twin and not cluster.is_up

    def _judge_suspects(self) -> None:
        """A failed start is the service's own fault if it has started on another further cluster."""
        if not self._suspects or any(cluster.worker.state is State.STARTING for cluster in self._clusters):
            return
        if not self._has_twin:
            self._begin_alone(f"something, as they did not start on a second cluster ({plain(_reason(self._suspects[0][1]))})")
        while self._suspects:
            self._take_result(*self._suspects.pop(0))

    def _decide(self, up: Up) -> None:
        if self._decides and up.shared:
            self._display.line(ALONE.format(up.shared))
        elif self._decides and up.is_up:
            self._limit, self._is_parallel = self._capacity.default_jobs, True
        self._decides = False
        held = [cluster for cluster in self._clusters if cluster.worker.state is State.HELD]
        for cluster in held if self._is_parallel else ():
            self._release(cluster)
        self._abort([] if self._is_parallel else held)

    def _begin_alone(self, resource: str) -> None:
        """Discards all that parallel clusters have done for the runs that are not complete, because they may have disturbed each other."""
        if not self._is_parallel:
            return
        self._display.line("starting over, and " + ALONE.format(resource))
        self._limit, self._is_parallel = 1, False
        self._abort(self._clusters)
        for cluster, _ in self._suspects:
            if cluster.seat is not None:
                cluster.history.discard()
        self._suspects = []
        for job in self._jobs[self._reported :]:
            for part in job.parts if job.campaign is not None else ():
                part.history.discard()
            job.began, job.clusters, job.parts = None, 0, []
            job.campaign = job.campaign and job.campaign.afresh()

    def _deal(self, cluster: _Cluster) -> None:
        campaign, seat = cluster.job.campaign, cluster.seat
        if campaign is None or seat is None or self._may_share(cluster):
            cluster.worker.deal(None)
            return
        working = sum(other.worker.state is not State.ENDING for other in self._clusters)
        is_crowded = working > CLUSTERS_MIN and self._capacity.is_crowded() and time.monotonic() > self._retired_at + RETIRE_EVERY_S
        if seat.rounds and (is_crowded or working > self._limit):
            self._retired_at = time.monotonic()
            cluster.worker.deal(None)
        elif (dealt := campaign.deal(seat, self._is_parallel)) is not None or not campaign.is_learning or any(one.is_last for one in seat.rounds):
            cluster.worker.deal(dealt)

    def _take_result(self, cluster: _Cluster, part: Finished | Failed) -> None:
        if isinstance(part, Failed):
            raise ClusterFailed(part.reason)
        job, seat = cluster.job, cluster.seat
        if job.campaign is not None and seat is not None and part.result["verdict"] != "FAIL":
            was_slowed = seat.since_s is not None or any(check["verdict"] == "UNKNOWN" and check.get("misses") for check in part.result["properties"])
            if was_slowed and cluster.has_had_neighbours and self._is_parallel and job.may_replay:
                job.may_replay = False
                job.campaign.replay(seat)
                cluster.history.discard()
                self._limit = min(self._limit, max(CLUSTERS_MIN, len(self._clusters) // 2))
                self._display.line(f"repeating some rounds with at most {counted(self._limit, 'cluster')} at a time, because the machine was overloaded")
                return
            job.campaign.leave(seat)
        job.parts.append(part)
        failed = {check["name"] for check in part.result["properties"] if check["verdict"] == "FAIL"}
        if cluster.has_had_neighbours and (crashes.NAME in failed or (failed and not part.result["faults"])):
            self._display.line("several clusters ran at once; if your programs need a port or a file for themselves, give --jobs 1")
        if job.is_stopped:
            self._abort(self._of(job))

    # ---- Results. ----

    def _prefix(self, job: Job) -> str:
        return f"seed {job.plan.seed}: " if len(self._jobs) > 1 else ""

    def _progress(self, job: Job, campaign: Campaign) -> str:
        clusters = len(self._of(job))
        if campaign.is_learning:
            return "learning the requests"
        left_s = campaign.left_s(clusters)
        left = f"about {left_s:.0f} s left" if left_s >= 1 or campaign.played == campaign.planned() else "waiting for the service"
        return f"{campaign.played} of {campaign.planned()} rounds, {counted(clusters, 'cluster')}, {left}"

    def _combined(self, job: Job, campaign: Campaign) -> Finished:
        """After an early stop, the result is that of the cluster with the violation."""
        parts = [job.parts[position] for position in merge.ordered([part.result for part in job.parts])]
        if job.is_stopped:
            for other in parts[1:]:
                other.history.discard()
            parts = parts[:1]
            result = parts[0].result | {"title": f"{job.plan.title}, stopped after {job.clock():.0f} s"}
        else:
            title = f"{job.plan.title}, {counted(campaign.played, 'round')} on {counted(len(parts), 'cluster')} in {job.clock():.0f} s"
            result = merge.merged([part.result for part in parts], [campaign.verdict()]) | {"title": title}
        return Finished(result, parts[0].played, job.history.combined([(part.history, part.result) for part in parts]))
