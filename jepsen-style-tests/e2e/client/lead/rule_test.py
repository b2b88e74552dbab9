"""Runs the table "How long a leader leads" of docs/reference/elections.md against every binding. Tier 2 runs the class Quick."""

import contextlib
import os
import pathlib
import resource
import select
import signal
import time

from e2e.client.lead.harness import eventually
from e2e.client.lead.scripted import BINDINGS, HEALTH_CHECK, LIBRARIES, RUN, SHORT_TTL_S, ServiceTest, for_each
from e2e.support.ctl import LONG_TTL_S
from e2e.support.pidfd import pidfd_open, pidfd_send_signal
from e2e.support.process_tree import CONTAINER, freeze, signal_all


class RuleTest(ServiceTest):
    variants = BINDINGS

    def check_handover_follows_the_work(self, leader):
        self.tell(leader, "wait")
        standby = self.service()
        self.await_queue(2)
        self.assert_leads(leader)
        leader.send("return")
        self.assertEqual(standby.read(), "leads")


class LongLease:
    """The lease outlasts the test, so only a release or a revocation removes a key."""

    @for_each()
    def test_the_end_of_the_work_releases_the_lease(self):
        leader = self.leader()
        leader.send("return")
        self.await_release(leader)

    @for_each()
    def test_a_shutdown_hands_over_when_the_work_has_ended(self):
        leader = self.leader(fast=True)
        signal_all(leader.tree(), signal.SIGTERM)
        self.check_handover_follows_the_work(leader)
        self.assertEqual(leader.status(), 128 + signal.SIGTERM if self.variant == "Java" else 0)

    @for_each()
    def test_a_step_down_hands_over_when_the_work_has_ended(self):
        leader = self.leader()
        self.step_down()
        self.check_handover_follows_the_work(leader)

    @for_each()
    def test_a_crash_with_fast_failover_hands_over_after_the_delay(self):
        leader = self.leader(fast=True, delay=1)
        victim = leader.guarded()[1] if self.variant == RUN else leader.process.pid
        with self.released_after(leader, 1):
            signal_all([victim], signal.SIGKILL)

    @for_each()
    def test_an_exception_with_fast_failover_hands_over_after_the_delay(self):
        leader = self.leader(fast=True, delay=1)
        with self.released_after(leader, 1):
            leader.send("raise")

    @for_each()
    def test_an_exception_without_fast_failover_releases_the_lease(self):
        leader = self.leader()
        leader.send("raise")
        self.await_release(leader)

    @for_each()
    def test_the_end_of_the_work_does_not_wait_for_the_failover_delay(self):
        leader = self.leader(fast=True, delay=LONG_TTL_S // 2)
        leader.send("return")
        self.await_release(leader)

    @for_each()
    def test_a_candidate_names_the_key_that_blocks_it(self):
        self.call("kv/put", key=f"{self.name}/last-run")
        standby = self.service()
        self.await_log(f'waiting for "{self.name}": the key "{self.name}/last-run" has no lease')
        self.call("kv/deleterange", key=f"{self.name}/last-run")
        self.assertEqual(standby.read(), "leads")

    def check_write_under_the_name_is_rejected(self):
        leader = self.leader()
        self.assertEqual((leader.ask("own"), len(self.queue())), ("failed", 1))
        self.tell(leader, "put")

    def check_watchdog_counts_from_the_election(self):
        first, standby = self.leader(), self.service(WATCHDOG_MS="300")
        self.await_queue(2)
        time.sleep(0.5)
        first.send("return")
        began = time.monotonic()
        self.assertEqual(standby.read(), "leads")
        self.tell(standby, "wait")
        self.assertGreaterEqual(time.monotonic() - began, 0.3)


class Quick(LongLease, RuleTest):
    variants = ("C++", "Python", "C", RUN)

    def fork_worker(self, service):
        service.process.send_signal(signal.SIGUSR1)
        return self.kill_at_the_end(int(service.read()))

    def kill_at_the_end(self, pid):
        """Returns a function that kills the process earlier."""
        process = pidfd_open(pid)
        self.addCleanup(os.close, process)

        def kill():
            with contextlib.suppress(ProcessLookupError):
                pidfd_send_signal(process, signal.SIGKILL)

        self.addCleanup(kill)
        return kill

    @for_each("C++", "Python", "C")
    def test_a_write_under_the_name_is_rejected(self):
        self.check_write_under_the_name_is_rejected()

    @for_each("C++", "Python", "C")
    def test_the_watchdog_option_counts_from_the_election(self):
        self.check_watchdog_counts_from_the_election()

    def check_fast_failover_waits_for_a_worker(self, binding, **variables):
        for crash in (lambda leader: leader.send("raise"), lambda leader: leader.process.kill()):
            self.name += "x"
            leader = self.recorded_leader(binding, **variables)
            kill_worker = self.fork_worker(leader)
            crash(leader)
            time.sleep(0.5)
            self.assert_leads(leader)
            kill_worker()
            self.await_release(leader)

    @for_each("Python", "C")
    def test_fast_failover_waits_for_a_worker_that_the_leader_forked(self):
        self.check_fast_failover_waits_for_a_worker(self.variant)

    @for_each("forkserver", "spawn")
    def test_fast_failover_waits_for_a_worker_of_multiprocessing(self):
        self.check_fast_failover_waits_for_a_worker("Python", START_METHOD=self.variant)

    @for_each("forkserver", "spawn")
    def test_fast_failover_ignores_a_worker_of_multiprocessing_that_the_standby_started(self):
        self.check_fast_failover_ignores_a_worker_of_the_standby("Python", START_METHOD=self.variant)

    @for_each("Python", "C")
    def test_fast_failover_waits_for_a_worker_of_an_earlier_term_only_while_it_lives(self):
        for worker_lives in (True, False):
            self.name += "x"
            leader, standby = self.recorded_leader(), self.service()
            self.await_queue(2)
            kill_worker = self.fork_worker(leader)
            leader.send("return")
            self.assertEqual(standby.read(), "leads")
            self.await_queue(2)
            if not worker_lives:
                kill_worker()
                eventually(lambda leader=leader: len([pid for pid in leader.tree() if pathlib.Path(f"/proc/{pid}/maps").read_text()]) == 2)
            standby.send("return")
            self.assertEqual(leader.read(), "leads")
            self.tell(leader, "put")
            if worker_lives:
                self.check_crash_waits_for_the_ttl(leader, standby)
            else:
                leader.process.kill()
                self.assertEqual(standby.read(), "leads")

    @for_each("C")
    def test_a_new_candidate_waits_for_the_ttl_only_if_a_worker_has_outlived_the_freed_one(self):
        for has_worker in (False, True):
            self.name += "x"
            leader, standby = self.recorded_leader(NEW_CANDIDATES="1"), self.service()
            if has_worker:
                self.fork_worker(leader)
            self.hand_over_and_back(leader, standby)
            if has_worker:
                self.check_crash_waits_for_the_ttl(leader, standby)
            else:
                leader.process.kill()
                self.assertEqual(standby.read(), "leads")

    @for_each("C")
    def test_the_ttl_applies_if_the_record_of_an_earlier_term_cannot_be_checked(self):
        leader, standby = self.recorded_leader(), self.service()
        self.fork_worker(leader)
        self.tell(leader, "disown")
        self.hand_over_and_back(leader, standby)
        self.check_crash_waits_for_the_ttl(leader, standby)

    def hand_over_and_back(self, leader, standby):
        for giver, taker in ((leader, standby), (standby, leader)):
            self.await_queue(2)
            giver.send("return")
            self.assertEqual(taker.read(), "leads")

    def check_crash_waits_for_the_ttl(self, leader, standby):
        self.await_queue(2)
        for pid in leader.tree():
            self.kill_at_the_end(pid)  # the helper would wait for the TTL
        leader.process.kill()
        self.await_log("waits for the TTL")
        self.assertEqual(select.select([standby.socket], [], [], 0.5)[0], [])

    @for_each("Python", "C")
    def test_the_ttl_applies_without_a_record(self):
        leader = self.leader(fast=True, CONCLAVE_FAILOVER_DIR=f"{self.folder}/missing/records")
        self.await_log("the TTL applies after a crash")
        self.check_crash_waits_for_the_ttl(leader, self.service())

    def elect_without_free_descriptors(self, **options):
        """Returns a leader that could not open its record, and its standby. The shortage has ended."""
        first, leader = self.leader(), self.service(fast=True, **options)
        self.await_queue(2)
        usual = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.prlimit(leader.process.pid, resource.RLIMIT_NOFILE, (3, usual[1]))
        first.send("return")
        self.assertEqual(leader.read(), "leads")
        resource.prlimit(leader.process.pid, resource.RLIMIT_NOFILE, usual)
        return leader, first

    @for_each("Python", "C")
    def test_the_ttl_applies_if_the_leader_could_not_open_its_record(self):
        self.check_crash_waits_for_the_ttl(*self.elect_without_free_descriptors())

    @for_each("Python", "C")
    def test_only_a_leader_that_could_not_open_its_record_gets_a_warning(self):
        self.recorded_leader(name=f"other-{self.name}", ttl=10)
        time.sleep(2)  # a ping is due after a tenth of the TTL
        self.assertNotIn("the TTL applies", self.log())
        self.elect_without_free_descriptors(ttl=10)
        self.await_log("the TTL applies after a crash in this term")

    @for_each("Python", "C")
    def test_the_ttl_applies_after_a_term_whose_workers_map_no_record(self):
        leader, standby = self.elect_without_free_descriptors()
        self.fork_worker(leader)
        self.hand_over_and_back(leader, standby)
        self.check_crash_waits_for_the_ttl(leader, standby)

    @for_each("Python", "C")
    def test_a_record_that_was_deleted_during_the_campaign_is_replaced(self):
        first, leader = self.leader(), self.service(fast=True)
        self.await_queue(2)
        (record,) = self.records.glob("**/leases1.*")
        record.unlink()
        first.send("return")
        self.assertEqual(leader.read(), "leads")
        kill_worker = self.fork_worker(leader)
        self.check_crash_waits_for_the_ttl(leader, first)
        kill_worker()
        self.assertEqual(first.read(), "leads")

    @for_each("Python", "C")
    def test_fast_failover_ignores_a_worker_that_the_standby_forked(self):
        self.check_fast_failover_ignores_a_worker_of_the_standby(self.variant)

    def check_fast_failover_ignores_a_worker_of_the_standby(self, binding, **variables):
        first, standby = self.leader(binding), self.service(binding, fast=True, **variables)
        self.await_queue(2)
        self.fork_worker(standby)
        first.send("return")
        self.assertEqual(standby.read(), "leads")
        standby.process.kill()
        self.assertEqual(first.read(), "leads")


class GoAndJava(LongLease, RuleTest):
    variants = ("Go", "Java")

    @for_each()
    def test_a_write_under_the_name_is_rejected(self):
        self.check_write_under_the_name_is_rejected()

    @for_each()
    def test_the_watchdog_option_counts_from_the_election(self):
        self.check_watchdog_counts_from_the_election()


class Slow(RuleTest):
    def check_expiry(self, event, renewed_for=0, **options):
        """Checks that the event ends the renewals of a leader whose work continues, and does not release its lease."""
        leader, began = self.leader(ttl=SHORT_TTL_S, **options), time.monotonic()
        with self.released_after(leader, renewed_for + SHORT_TTL_S / 3):
            event(leader)
        self.assertLess(time.monotonic() - began, renewed_for + 3 * SHORT_TTL_S)  # well below the default grace period
        return leader

    def check_renewals_after_sigterm(self, receivers):
        leader = self.leader(ttl=SHORT_TTL_S, fast=True)
        signal_all(leader.tree()[receivers], signal.SIGTERM)
        self.tell(leader, "wait")
        time.sleep(2 * SHORT_TTL_S)
        self.assert_leads(leader)
        self.tell(leader, "put")

    @for_each()
    def test_a_shutdown_keeps_renewing(self):
        self.check_renewals_after_sigterm(slice(1))

    @for_each()
    def test_a_shutdown_keeps_renewing_if_sigterm_reaches_the_helper_too(self):
        self.check_renewals_after_sigterm(slice(None))

    @for_each()
    def test_the_end_of_the_grace_period_ends_the_renewals(self):
        leader = self.check_expiry(lambda leader: leader.process.terminate(), renewed_for=SHORT_TTL_S, grace=SHORT_TTL_S)
        if self.variant == RUN:
            self.assertEqual((leader.status(), leader.read()), (5, ""))

    @for_each()
    def test_the_watchdog_hands_over_when_the_work_has_ended(self):
        leader = self.leader(flags=HEALTH_CHECK)
        self.tell(leader, "hang")
        self.check_handover_follows_the_work(leader)

    @for_each()
    def test_the_watchdog_ends_the_renewals(self):
        self.check_expiry(lambda leader: self.tell(leader, "hang", "wait"), flags=HEALTH_CHECK)

    @for_each(*LIBRARIES)  # SIGTERM ends the health checks of `elect run`
    def test_the_watchdog_ends_the_renewals_during_a_shutdown(self):
        self.check_expiry(lambda leader: (leader.process.terminate(), self.tell(leader, "wait", "hang")))

    @for_each()
    def test_a_step_down_keeps_renewing(self):
        leader = self.leader(ttl=SHORT_TTL_S)
        self.step_down()
        self.tell(leader, "wait")
        time.sleep(2 * SHORT_TTL_S)
        self.assert_leads(leader)
        self.tell(leader, "put")

    @for_each()
    def test_the_end_of_the_grace_period_ends_the_renewals_after_a_step_down(self):
        self.check_expiry(lambda _: self.step_down(), renewed_for=SHORT_TTL_S, grace=SHORT_TTL_S)

    @for_each()
    def test_a_forced_step_down_ends_the_renewals(self):
        self.check_expiry(lambda _: self.step_down("--force"))

    @for_each()
    def test_a_forced_step_down_cuts_the_grace_period_short(self):
        self.check_expiry(lambda leader: (self.step_down(), self.tell(leader, "wait"), self.step_down("--force")))

    @for_each()
    def test_a_crash_without_fast_failover_waits_for_the_ttl(self):
        self.sidecar()
        self.check_expiry(lambda leader: leader.process.kill())

    @for_each()
    def test_a_pause_waits_for_the_ttl(self):
        self.sidecar()
        self.check_expiry(lambda leader: freeze([leader.process.pid]), fast=True)

    @for_each()
    def test_a_leader_that_is_cut_off_must_stop_within_the_ttl(self):
        self.use_own_cluster()
        leader = self.leader(ttl=SHORT_TTL_S)
        freeze([self.member.pid])
        leader.socket.settimeout(SHORT_TTL_S)
        self.tell(leader, "wait")

    @for_each()
    def test_no_candidate_waits_behind_an_old_key_after_an_outage(self):
        ttl = 20  # the restarted member gives the old leases this time again
        self.use_own_cluster()
        del self.environment["ETCDCTL_COMMAND_TIMEOUT"]
        leader, standby = self.leader(ttl=ttl), self.service(ttl=ttl)
        self.await_queue(2)
        self.member.kill()
        self.tell(leader, "wait")
        leader.send("return")
        time.sleep(ttl * 2 / 3)
        if self.variant == RUN:
            self.assertEqual(leader.status(), 5)
            leader = self.service(ttl=ttl)
        self.member.start()
        self.member.wait_healthy()
        ready = select.select([leader.socket, standby.socket], [], [], ttl / 2)[0]
        self.assertEqual([service.read() for service in (leader, standby) if service.socket in ready], ["leads"])


class Containers(RuleTest):
    @for_each()
    def test_a_sidecar_revokes_after_the_death_and_the_delay_but_not_during_a_pause(self):
        self.sidecar(CONTAINER)
        leader = self.container(delay=1)
        freeze(leader.tree()[1:])
        time.sleep(1)
        self.assert_sidecar_spares(leader)
        with self.released_after(leader, 1):
            leader.kill_container()

    @for_each()
    def test_the_restarted_container_leads(self):
        leader = self.container()
        leader.kill_container()
        self.assert_leads(leader)
        self.assertEqual(self.service(fast=True, wrapper=CONTAINER).read(), "leads")

    @for_each(*LIBRARIES)
    def test_a_dead_helper_is_no_proof(self):
        self.sidecar(CONTAINER)
        leader = self.container()
        signal_all(leader.tree()[2:], signal.SIGKILL)
        self.assert_sidecar_spares(leader)
        leader.kill_container()
        self.await_release(leader)
