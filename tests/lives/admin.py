"""The operator who carries out one move. All that it does goes into the life's story."""

import contextlib
import random
import re
import shlex
import subprocess
import time

from local_cluster import PATIENCE_S
from process_ends import CRASHES

from .machines import empty, password_of
from .model import COMMAND, PROCESS, Violation, moment
from .plan import INTERRUPTED, ONCE, REPEATED


class Skip(Exception):
    """The step does not apply to the cluster as it is now. The last line counts these."""


class Refused(Skip):
    """A command has refused for a reason that the step foresaw."""


class Admin:
    def __init__(self, world, seed, manner=ONCE, label="", overlaps=False):
        self.world, self.site, self.manner, self.label, self.overlaps = world, world.site, manner, label, overlaps
        self.random = random.Random(seed)

    def tell(self, text):
        self.world.tell(f"{self.label:2}{text}")

    def require(self, condition, otherwise):
        if not condition:
            raise Skip(otherwise)

    def choose(self, candidates):
        self.require(candidates, "there is nothing to choose from")
        return self.random.choice(list(candidates))

    def take_some(self, candidates, most):
        """The other step of the round cannot take the same."""
        with self.world.lock:
            free = [each for each in candidates if each not in self.world.taken]
            self.require(free, "there is nothing to take")
            chosen = self.random.sample(free, min(most, len(free)))
            self.world.taken.update(chosen)
            return chosen

    def take(self, candidates):
        return self.take_some(candidates, 1)[0]

    def linger(self, choices_s=(0.2, 1, 3, 3, 6, 14)):
        """Lets a fault last. The choices lie on both sides of the product's timeouts."""
        seconds = self.choose(choices_s)
        self.tell(f"sleep {seconds}")
        time.sleep(seconds)

    @contextlib.contextmanager
    def at(self, site):
        before, self.site = self.site, site
        try:
            yield
        finally:
            self.site = before

    def run(self, words, kill_after_s=None):
        """One try. Returns the exit status and the output."""
        program = self.site.binary if words[0] == "cairn" else words[0]
        with subprocess.Popen([*self.site.network.within, program, *words[1:]], text=True,
                              env=self.site.environment(self.site.root), stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as process:
            try:
                said = process.communicate(timeout=kill_after_s or 2 * PATIENCE_S)[0]
            except subprocess.TimeoutExpired:
                process.kill()
                said = process.communicate()[0]
                if not kill_after_s:
                    raise Violation(COMMAND, f"`{shlex.join(words)}` hangs: {said[-1000:]}") from None
                self.world.count("interruptions")
        self.world.tell(f"{shlex.join(words)}: status {process.returncode}\n{said}", "outputs.txt")
        if -process.returncode in CRASHES:
            raise Violation(PROCESS, f"`{shlex.join(words)}` has crashed: {said[-2000:]}")
        return process.returncode, said

    def complete(self, words, again, done=None, refused=None, passing=None):
        outputs = []

        def obstacle():
            began = moment()
            status, said = self.run(words)
            outputs.append(said)
            if status == 0 or done and (again or len(outputs) > 1) and re.search(done, said):
                return None
            if refused and re.search(refused, said):
                raise Refused(said.strip())
            # The other step, or what is left of an interrupted try, may be in the way for a while.
            if not self.overlaps and self.manner != INTERRUPTED and not (passing and re.search(passing, said)):
                self.world.judge_error(began, f"`{shlex.join(words)}`: {said[-1000:]}", COMMAND)
            elif not self.world.excuse.covers(began):
                self.world.count("retries")
            return f"status {status}: {said[-1000:]}"
        self.tell(shlex.join(words))
        self.world.wait(COMMAND, f"`{shlex.join(words)}`", obstacle)
        return outputs[-1]

    def command(self, *words, **patterns):
        """Runs a command in the move's manner until it has succeeded, and returns its output.

        `patterns` match errors. `done` says that an earlier try has done the work, `passing` asks for a later try,
        and `refused` raises Refused.
        """
        words = list(map(str, words))
        if self.manner == INTERRUPTED:
            after_s = round(0.01 * 30 ** self.random.random(), 3)
            self.tell(f"timeout -s KILL {after_s} {shlex.join(words)}")
            self.run(words, after_s)
        said = self.complete(words, self.manner == INTERRUPTED, **patterns)
        if self.manner == REPEATED:
            self.complete(words, True, **patterns)
        return said

    def cairn(self, *words, **patterns):
        return self.command("cairn", *words, **patterns)

    def system(self, *words):
        self.tell(shlex.join(map(str, words)))
        subprocess.run(list(map(str, words)), check=True)

    def password_file(self, user):
        path = self.world.folder / f"{user}.secret"
        path.write_text(password_of(user))
        return path

    def start(self, *processes):
        for process in processes:
            self.tell(f"start {process.name}")
            self.world.tell(shlex.join(map(str, process.flags())), "outputs.txt")
            process.start()

    def kill(self, *processes):
        self.tell(f"kill -KILL {' '.join(process.name for process in processes)}")
        for process in processes:
            process.kill()

    def stop(self, process):
        self.tell(f"kill -TERM {process.name}")
        process.process.terminate()
        if not process.wait_or_kill(PATIENCE_S) or process.process.returncode != 0:
            raise Violation(PROCESS, f"SIGTERM gave the status {process.process.returncode}\n{process.log_end(20)}")

    def erase(self, *folders):
        for folder in folders:
            self.tell(f"rm -r {folder}/*")
            empty(folder)
