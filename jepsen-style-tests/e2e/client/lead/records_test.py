"""Tests when a lease record proves the death of a leader. Tier 2 runs the class Quick. rule_test.py kills and pauses containers."""

import pathlib
import shutil
import sys
import uuid

from e2e.client.lead.scripted import RUN, ServiceTest, for_each
from e2e.support import old_kernel
from e2e.support.process_tree import CONTAINER, freeze, kill_together
from e2e.support.settings import CTL

PIDFD_OPEN = 434
WITHOUT_PIDFD = (
    sys.executable,
    "-c",
    f"import os, runpy, sys; runpy.run_path({old_kernel.__file__!r})['forbid_newer_calls']({PIDFD_OPEN}); os.execv(sys.argv[1], sys.argv[1:])",
)


class Quick(ServiceTest):
    variants = ("C++", "Python", "C")

    def check_revoked_only_after_death(self, leader):
        self.sidecar()
        self.assert_sidecar_spares(leader)
        leader.close()
        self.await_release(leader)

    def check_rejected_record(self, leader):
        self.sidecar().expect("it is a copy, or from another machine or boot; the TTL applies")
        self.assert_sidecar_spares(leader)

    def test_a_sidecar_revokes_after_the_delay(self):
        sidecar, leader = self.sidecar(), self.recorded_leader(delay=1)
        with self.released_after(leader, 1):
            leader.close()
        sidecar.expect(f"revoked lease {leader.lease:x}")
        self.assertFalse(leader.record.exists())

    @for_each()
    def test_a_restarted_service_revokes_after_the_delay(self):
        leader = self.recorded_leader(delay=1)
        leader.close()
        with self.released_after(leader, 1):
            restarted = self.service(fast=True)
        self.assertEqual(restarted.read(), "leads")

    def test_a_pause_is_no_proof(self):
        leader = self.recorded_leader()
        freeze(leader.tree())
        self.check_revoked_only_after_death(leader)

    @for_each("Python", "C")
    def test_closed_descriptors_and_a_dead_helper_are_no_proof(self):
        leader = self.recorded_leader()
        kill_together(leader.tree()[1:])
        self.tell(leader, "wait", "close")
        self.check_revoked_only_after_death(leader)

    def test_the_proof_waits_for_a_forked_process(self):
        leader = self.recorded_leader()
        before = leader.tree()
        self.tell(leader, "fork")
        kill_together(before)
        self.check_revoked_only_after_death(leader)  # the fork exits at the end of its input

    def test_a_copied_record_is_no_proof(self):
        leader = self.recorded_leader()
        freeze(leader.tree())  # or its own helper could remove the copy
        shutil.copy(leader.record, self.records / "copy")
        (self.records / "copy").replace(leader.record)
        self.check_rejected_record(leader)

    def test_a_record_with_another_boot_id_is_no_proof(self):
        leader = self.recorded_leader()
        leader.close()
        boot = pathlib.Path("/proc/sys/kernel/random/boot_id").read_text().strip()
        leader.record.rename(str(leader.record).replace(boot, str(uuid.uuid4())))
        self.check_rejected_record(leader)

    def test_elect_run_keeps_the_ttl_unless_it_is_the_first_process(self):
        self.sidecar()
        leader = self.leader(RUN, fast=True)
        self.await_log("conclavectl is not its first process")
        leader.close()
        self.assert_sidecar_spares(leader)

    @for_each("C++", "Python", RUN)
    def test_a_kernel_without_pidfd_open_keeps_the_ttl(self):
        self.sidecar()
        leader = self.leader(fast=True, wrapper=WITHOUT_PIDFD)
        self.await_log("pidfd_open")
        leader.close()
        self.assert_sidecar_spares(leader)


def container_with(mount):
    return (*CONTAINER, "sh", "-ec", f'mount {mount}; exec "$@"', "sh")


class Mounts(ServiceTest):
    @for_each("C++", "Python", RUN)
    def test_an_unsupported_file_system_gets_a_warning_and_no_record(self):
        wrapper = container_with(f"-t ramfs none {self.records}")
        leader = self.leader(fast=True, wrapper=wrapper)
        self.await_log("it is no folder on tmpfs, ext4, XFS or Btrfs")
        self.assertEqual(list(pathlib.Path(f"/proc/{leader.process.pid}/root{self.records}").iterdir()), [])
        self.assertEqual(self.spawn(*wrapper, CTL, "elect", "--sidecar").status(), 1)

    def test_containers_that_share_dev_shm_need_no_setting(self):
        del self.environment["CONCLAVE_FAILOVER_DIR"]
        wrapper = container_with(f"--bind {self.records} /dev/shm")
        self.sidecar(wrapper)
        leader = self.recorded_leader(wrapper=wrapper)
        self.assertEqual(leader.record.parent.stat().st_mode & 0o777, 0o700)
        leader.kill_container()
        self.await_release(leader)
