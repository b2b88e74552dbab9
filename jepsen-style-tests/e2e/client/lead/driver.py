"""Calls the Python package as bindings_test.py commands. driver.c does the same with the header.

The arguments are the election's name and OPTION=VALUE. Times are milliseconds, and keys and values are x and hexadecimal digits.
"""

import concurrent.futures
import os
import signal
import socket
import sys

import conclave

STATUSES = {
    conclave.Timeout: "timeout",
    conclave.Cancelled: "cancelled",
    conclave.Lost: "lost",
    conclave.Rejected: "rejected",
    conclave.OutcomeUnknown: "unknown",
}


def data(word):
    return bytes.fromhex(word[1:])


class Driver:
    def __init__(self, name, options):
        for option in {"ttl", "timeout", "failover_delay"} & set(options):
            options[option] = int(options[option]) / 1000
        if "env" in options:
            options["env"] = dict([options["env"].split("=")])
        self.candidate = conclave.lead(name, **options)
        signal.signal(signal.SIGTERM, lambda *_: self.candidate.cancel())

    def campaign(self):
        self.lead = self.candidate.__enter__()
        return f"ok {self.lead.token} {self.lead.child_pid} {self.lead.fence}"

    def resign(self):
        self.candidate.__exit__()

    def state(self):
        return f"{'holds' if self.lead.holds else 'over'} {'stop' if self.lead.should_stop else 'work'}"

    def times(self):
        return f"{self.lead.deadline * 1000:.0f} {self.lead.time_left * 1000:.0f}"

    def wait(self, limit=None):
        return "stop" if self.lead.wait(limit and int(limit) / 1000) else "work"

    def watchdog(self, limit):
        self.lead.reset_watchdog(int(limit) / 1000)

    def spin(self):
        """Resets the watchdog without a pause until the next renewal."""
        deadline = self.lead.deadline
        while self.lead.deadline == deadline:
            self.lead.reset_watchdog(1)

    def put(self, key, value):
        self.lead.put(data(key), data(value))

    def fill(self, size):
        self.lead.put("filled", b"%" * int(size))

    def delete(self, key):
        self.lead.delete(data(key))

    def get(self, key):
        value = self.lead.get(data(key))
        return "absent" if value is None else f"x{value.hex()}"

    def threads(self):
        def round_trip(key):
            return self.lead.put(key, key) and self.lead.get(key) == key

        with concurrent.futures.ThreadPoolExecutor(70) as pool:
            assert all(pool.map(round_trip, (b"thread-%d" % number for number in range(70))))

    def fork(self):
        """The new process takes the commands until `exit`."""
        if pid := os.fork():
            os.waitpid(pid, 0)

    def exit(self):
        sys.exit()

    def noise(self):
        for descriptor in range(3):
            try:
                os.write(descriptor, b"resign\r\n")
            except OSError:
                pass


def main():
    signal.signal(signal.SIGPIPE, signal.SIG_DFL)
    socket.setdefaulttimeout(0.001)
    options = dict(argument.split("=", 1) for argument in sys.argv[2:])
    with open(os.dup(0)) as commands, open(os.dup(1), "w") as answers:
        if options.pop("close_streams", None):
            os.closerange(0, 3)
        if options.pop("ignore_children", None):
            signal.signal(signal.SIGCHLD, signal.SIG_IGN)
        driver = Driver(sys.argv[1], options)
        for command, *words in map(str.split, commands):
            try:
                answer = getattr(driver, command)(*words) or "ok"
            except conclave.Error as error:
                answer = f"{STATUSES.get(type(error), 'error')} {error}"
            print(answer, file=answers, flush=True)


if __name__ == "__main__":
    main()
