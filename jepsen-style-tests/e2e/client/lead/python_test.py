"""Tests the parts of the Python package that the C header lacks: exceptions, `run`, `start`, logs and asyncio."""

import asyncio
import contextlib
import errno
import os
import select
import signal
import socket
import subprocess
import sys
import threading
from unittest import mock

from cluster import HANG_LIMIT_S
from e2e import REPOSITORY
from e2e.client.lead.harness import ElectionTest, Program, eventually, exists
from e2e.support.ctl import LONG_TTL_S
from e2e.support.settings import CTL

sys.path.insert(0, f"{REPOSITORY}/client/python")
import conclave  # noqa: E402

FORKS = f"""
import concurrent.futures, conclave, os, sys, warnings
warnings.filterwarnings("ignore", "This process .* is multi-threaded")  # Python 3.12 and later say so at each fork
candidate = conclave.lead(sys.argv[1], ttl={LONG_TTL_S}, grace={LONG_TTL_S})
terms, pool = [], concurrent.futures.ThreadPoolExecutor()
candidate.start(lambda lead: (terms.append(lead), print("leads"), lead.wait(), pool.submit(print, "finished").result()))
input()
if os.fork() == 0:
    terms[0].reset_watchdog(0.001)
    sys.exit(print(candidate.is_leader))
os.wait()
print(terms[0].put("k", "v") and candidate.is_leader)
"""


class PythonTest(ElectionTest):
    def candidate(self, **options):
        with mock.patch.dict(os.environ, self.environment, clear=True):
            return conclave.lead(self.name, **{"ttl": LONG_TTL_S, "timeout": HANG_LIMIT_S} | options)

    def test_an_exception_resigns_and_the_old_term_stays_lost(self):
        candidate = self.candidate()
        with self.assertRaises(KeyError), candidate as old:
            raise KeyError
        self.assertFalse(exists(old.child_pid))
        with candidate as lead:
            self.assertRaises(conclave.Lost, old.put, "k", "v")
            self.assertRaisesRegex(RuntimeError, "already in use", candidate.__enter__)
            self.assertRaises(TypeError, lead.put, "k", 5)
            self.assertGreater(lead.put("é\0", "ü"), lead.token)
            self.assertEqual(self.values("é\0"), ["ü".encode()])

    def test_a_campaign_outlasts_a_shortage_of_descriptors(self):
        attempts = [OSError(errno.EMFILE, "too many open files"), socket.socketpair()]
        with mock.patch("_socket.socketpair", side_effect=attempts), self.assertLogs("conclave"), self.candidate() as lead:
            self.assertTrue(lead.holds)

    def test_a_record_that_cannot_be_checked_counts_as_mapped(self):
        (self.folder / "record").touch()
        forks = conclave._term.Forks()
        forks.track(self.folder / "record")
        with mock.patch("fcntl.fcntl", side_effect=PermissionError(errno.EACCES, "after setuid")):
            self.assertTrue(forks.are_alive())
        self.assertFalse(forks.are_alive())

    def test_keyboard_interrupt_leaves_the_queue(self):
        def interrupt():
            self.await_queue(2)
            os.kill(os.getpid(), signal.SIGINT)

        self.addCleanup(signal.signal, signal.SIGINT, signal.signal(signal.SIGINT, signal.default_int_handler))
        with self.candidate():
            threading.Thread(target=interrupt).start()
            self.assertRaises(KeyboardInterrupt, self.candidate().__enter__)
            self.await_queue(1)

    def test_run_campaigns_again_until_it_is_cancelled(self):
        candidate, tokens = self.candidate(), []

        def work(lead):
            tokens.append(lead.token)
            if len(tokens) == 1:
                lead.put("", "an empty key is rejected")
            (lead.request_stop if len(tokens) == 2 else candidate.cancel)()
            self.assertTrue(lead.wait(HANG_LIMIT_S))

        with self.assertLogs("conclave"), mock.patch("conclave._candidate.RETRY_DELAY", 0):
            candidate.run(work)
        self.assertEqual((len(set(tokens)), self.queue()), (3, []))

    def test_asyncio_tasks_share_a_term_and_cancellation_resigns(self):
        async def serve(elected):
            async with self.candidate() as lead:
                elected.set_result(lead)
                await lead.wait()

        async def main():
            elected = asyncio.Future()
            leader = asyncio.create_task(serve(elected))
            lead = await elected
            standby = asyncio.create_task(serve(None))
            self.assertEqual(len(set(await asyncio.gather(*(lead.put(f"k{n}", str(n)) for n in range(80))))), 80)
            await lead.delete("k1")
            self.assertEqual((await lead.get("k1"), await lead.get("k2"), await lead.wait(0.001)), (None, b"2", False))
            self.await_queue(2)
            for task, left in ((standby, 1), (leader, 0)):
                task.cancel()
                await asyncio.wait([task])
                self.assertTrue(task.cancelled())
                self.await_queue(left)

        asyncio.run(asyncio.wait_for(main(), HANG_LIMIT_S))

    def test_a_standby_is_renewed_only_once_its_event_loop_has_taken_the_leadership(self):
        self.script_children()

        async def serve():
            async with self.candidate(endpoints="scripted") as lead:
                await lead.wait()

        async def main():
            standby = asyncio.create_task(serve())
            await asyncio.sleep(0)
            child = self.next_child()  # the event loop is blocked from here on
            child.send("ready 3")
            self.assertEqual(child.ask("ping"), "pong")
            child.grant()
            child.send("ping")
            self.assertEqual(select.select([child.socket], [], [], 0.3)[0], [])
            self.assertEqual(await asyncio.to_thread(child.read), "pong")
            child.close()
            await standby

        asyncio.run(main())

    def test_a_service_that_has_missed_a_term_gets_more_time_for_the_next(self):
        self.script_children()

        async def serve():
            async with self.candidate(endpoints="scripted") as lead:
                await lead.wait()

        async def main():
            standby = asyncio.create_task(serve())
            missed = await asyncio.to_thread(self.next_child)
            missed.send("ready 3")
            missed.grant(stop_in=-2, deadline_in=-1)
            self.assertEqual(await asyncio.to_thread(missed.read), "resign")
            missed.close()
            child = await asyncio.to_thread(self.next_child)  # the event loop is blocked from here on
            child.send("ready 3")
            child.grant()
            self.assertEqual(child.ask("ping"), "pong")
            standby.cancel()
            child.close()
            await asyncio.wait([standby])

        with self.assertLogs("conclave") as logs, mock.patch.multiple("conclave._candidate", RETRY_DELAY=0, FIRST_EXTRA_TIME=HANG_LIMIT_S):
            asyncio.run(main())
        self.assertIn("missed a term", logs.output[0])

    def test_an_exit_with_status_0_is_no_crash(self):
        with self.assertRaises(SystemExit), self.candidate(fast_failover=True, failover_delay=LONG_TTL_S / 2):
            sys.exit()
        self.assertEqual(self.queue(), [])

    def test_start_without_work_needs_no_watchdog_and_obeys_a_step_down(self):
        candidate = self.candidate(watchdog=LONG_TTL_S, grace=LONG_TTL_S).start()
        self.addCleanup(candidate.stop)
        eventually(lambda: candidate.is_leader)
        with self.assertLogs("conclave") as logs:
            self.assertIn("has stepped down", self.ctl("elect", "--step-down", self.name))
            eventually(lambda: logs.output)

    def test_logs_why_each_term_ended(self):
        step_down = [CTL, "elect", "--step-down", self.name]
        events = {
            "INFO.*the work has ended": None,
            "INFO.*the service is shutting down": lambda: candidate.cancel(),
            "WARNING.*the work raised KeyError": lambda: {}["absent"],
            "WARNING.*the watchdog expired": lambda: lead.reset_watchdog(0.001),
            "WARNING.*its key was deleted": lambda: self.call("kv/deleterange", key=lead.fence.split("@")[0]),
            "WARNING.*a step-down was requested": lambda: self.closing(Program(step_down, self.environment)),
            "WARNING.*conclavectl exited": lambda: os.kill(lead.child_pid, signal.SIGKILL),  # last, because its key stays
        }
        for cause, event in events.items():
            with self.subTest(cause):
                candidate = self.candidate()
                with self.assertLogs("conclave") as logs, contextlib.suppress(KeyError), candidate as lead:
                    if event:
                        event()
                        lead.wait(HANG_LIMIT_S)
                self.assertRegex("|".join(logs.output), f"^{cause}[^|]*$")

    def test_start_campaigns_in_the_background_until_stop(self):
        first, second = (self.candidate(value=value, grace=HANG_LIMIT_S) for value in ("é 1", "2"))
        self.assertEqual((first.is_leader, first.leader()), (False, None))
        tokens = []

        def work(lead):
            tokens.append(lead.token)
            assert len(tokens) > 1, "the first term fails"
            lead.wait()
            lead.put(self.name, "finished")

        with self.assertLogs("conclave", "ERROR"), mock.patch("conclave._candidate.RETRY_DELAY", 0):
            self.addCleanup(first.start(work).stop)
            eventually(lambda: len(tokens) == 2)
        self.assertRaisesRegex(RuntimeError, "already started", first.start)
        self.addCleanup(second.start().stop)
        self.await_queue(2)
        self.assertEqual((first.is_leader, second.is_leader, second.leader()), (True, False, ("é 1", tokens[1])))
        first.stop()
        self.assertEqual((first.is_leader, self.values(self.name), self.queue()), (False, [b"finished"], [b"2"]))
        eventually(lambda: second.is_leader)

    def test_a_failed_lookup_does_not_mean_that_there_is_no_leader(self):
        self.assertRaisesRegex(conclave.Error, "cannot read the leader", self.candidate(env={"ETCDCTL_COMMAND_TIMEOUT": "soon"}).leader)

    def test_only_the_process_that_called_start_leads_and_resigns_at_its_exit(self):
        service = self.closing(Program([sys.executable, "-Suc", FORKS, self.name], self.environment, stderr=subprocess.STDOUT))
        self.assertEqual(service.read(), "leads")
        self.assertIn("no effect in a forked process", service.ask(""))
        self.assertEqual((list(iter(service.read, "")), self.queue()), (["False", "True", "finished"], []))

    def test_rejects_invalid_options(self):
        for options in ({"ttl": -1}, {"ttl": float("nan")}, {"timeout": 0}, {"failover_delay": float("inf")}):
            self.assertRaises(ValueError, self.candidate, **options)
        self.assertRaisesRegex(conclave.Error, "fast-failover", self.candidate(failover_delay=1).__enter__)
