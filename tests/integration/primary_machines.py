"""Processes of `cairn run` and `cairn pair`, and proxies that can cut them off. Used by the tests of both commands."""

import asyncio
import base64
import contextlib
import http.client
import json
import os
import pathlib
import signal
import subprocess
import threading

from cluster import BINARY, PATIENCE_S, ROOT, Process, free_ports, wait_for
from production import PASSWORD

EXAMPLES = ROOT / "examples/pair"
PYTHON = "/usr/bin/python3"
# The tests may have been started by nohup or with `&`, and `cairn run` respects the signals that these ignore.
CAIRN = ["/usr/bin/env", "--default-signal", str(BINARY)]
# Like the two examples of this name, with all that a program in Python may depend on.
TICKETS_PY = """
import datetime, hashlib, os, random, sys, time, uuid
number, last = (input() or "0 0").split()
print("ready")
for line in sys.stdin:
    if line == "SAVE\\n":
        print(number, last)
        continue
    time.sleep(0.0001)
    facts = (time.monotonic(), random.random(), uuid.uuid4(), os.getpid(), hash(line), list({object(), object()}),
             datetime.datetime.now(), open("/dev/urandom", "rb").read(8), time.process_time())
    number, before, last = int(number) + 1, last, hashlib.md5(repr(facts).encode()).hexdigest()
    print(number, last, before, time.time(), line.strip())
"""


def compile_c(source, program, *flags):
    subprocess.run(["gcc", *flags, "-o", program, source], check=True)
    return str(program)


def ticket_programs(folder):
    """The same program in each language."""
    return {"c": [compile_c(EXAMPLES / "tickets.c", folder / "tickets", "-O2")],
            "python": [PYTHON, "-c", TICKETS_PY], "node": ["node", str(EXAMPLES / "tickets.js")]}


def children_of(pid):
    with contextlib.suppress(OSError):
        return [int(child) for child in pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split()]
    return []


class Machine(Process):
    """One process of cairn. As a context, it runs within it."""

    usual_statuses = range(256)  # it ends with its program or its lease

    def __init__(self, log, arguments, environment=None):
        super().__init__(log.stem, [*CAIRN, *arguments], log)
        self.environment = environment or {}

    def start(self):
        super().start()
        return self

    def __enter__(self):
        return self.start()

    def __exit__(self, kind, *_):
        self.kill()
        if kind is not None:
            print(f"--- {self.log.name}:\n{self.log_text()[-3000:]}")

    def wait_for(self, text):
        wait_for(lambda: text in self.log_text() or self.process.poll() is not None, repr(text), explain=self.log_text)
        assert text in self.log_text(), self.log_text()

    def has_child(self, pid):
        return self.process.poll() is None and pid in children_of(self.process.pid)

    def wait(self):
        return self.process.wait(PATIENCE_S)

    @contextlib.contextmanager
    def family(self, generations):
        """A function that signals this process, and its first child, and so on. It reaches no other process, even if
        one of these has ended meanwhile."""
        with contextlib.ExitStack() as stack:
            handles, pids = [], [self.process.pid] if self.process.poll() is None else []
            while pids and len(handles) < generations:
                with contextlib.suppress(ProcessLookupError):
                    handles.append(os.pidfd_open(pids[0]))
                    stack.callback(os.close, handles[-1])
                pids = children_of(pids[0])

            def send(number, first=0):
                if first == 0:
                    self.usual_statuses = (*self.usual_statuses, -number)
                for handle in handles[first:]:
                    with contextlib.suppress(ProcessLookupError):
                        signal.pidfd_send_signal(handle, number)
            yield send


class Copy(Machine):
    """A process of `cairn pair`. With `tls`, a client's context, it listens on https. Requests go as `login`, which
    at first is the copy's ETCDCTL_USER, or the root of a production cluster."""

    def __init__(self, folder, endpoints, name, program, *flags, port=None, environment=None, tls=None):
        self.port, self.tls = port or free_ports(1)[0], tls
        self.login = (environment or {}).get("ETCDCTL_USER", f"root:{PASSWORD}")
        url = f"{'https' if tls else 'http'}://127.0.0.1:{self.port}"
        super().__init__(folder / f"{name}-{self.port}.log",
                         ["pair", name, f"--endpoints={endpoints}", f"--listen-urls={url}", *flags, "--", *program],
                         environment)

    def call(self, method, path, body=None, headers=None, timeout_s=PATIENCE_S):
        """(status, text). The status is 0 if there is no answer."""
        connection = (http.client.HTTPSConnection("127.0.0.1", self.port, timeout=timeout_s, context=self.tls)
                      if self.tls else http.client.HTTPConnection("127.0.0.1", self.port, timeout=timeout_s))
        with contextlib.closing(connection):
            try:
                connection.request(method, path, body, headers or {})
                answer = connection.getresponse()
                return answer.status, answer.read().decode().removesuffix("\n")
            except (OSError, http.client.HTTPException) as error:
                return 0, repr(error)

    def ask(self, line, key=None, timeout_s=PATIENCE_S):
        headers = {"Idempotency-Key": key} if key else {}
        if self.login:
            headers["Authorization"] = f"Basic {base64.b64encode(self.login.encode()).decode()}"
        return self.call("POST", "/", line.encode(), headers, timeout_s)

    def status(self):
        status, text = self.call("GET", "/status", timeout_s=5)
        return json.loads(text) if status == 200 else {}

    def wait_for_role(self, role, requests=None):
        def reached():
            assert self.process.poll() is None, self.log_text()
            status = self.status()
            return status.get("role") == role and requests in (None, status["requests"])
        wait_for(reached, f"the role {role}", explain=self.log_text)
        return self


class Proxies:
    """Forwards ports on loopback, in a thread of its own."""

    def __init__(self):
        self.loop = asyncio.new_event_loop()
        self.tasks = set()
        threading.Thread(target=self.loop.run_forever, daemon=True).start()

    def add(self, target):
        proxy = Proxy(self, int(str(target).rpartition(":")[2]))
        start = asyncio.start_server(proxy.serve, "127.0.0.1", proxy.port)
        proxy.server = asyncio.run_coroutine_threadsafe(start, self.loop).result()
        return proxy


class Proxy:
    """While it is cut, bytes wait as they would in a network. Nobody is told."""

    def __init__(self, proxies, target):
        self.proxies, self.target, self.port = proxies, target, free_ports(1)[0]
        self.address = f"127.0.0.1:{self.port}"
        self.server = None
        self.open = asyncio.Event()
        self.open.set()

    def set_cut(self, cut):
        self.proxies.loop.call_soon_threadsafe(self.open.clear if cut else self.open.set)

    async def serve(self, reader, writer):
        self.proxies.tasks.add(asyncio.current_task())  # the loop itself does not keep it
        with contextlib.closing(writer), contextlib.suppress(OSError):
            await self.open.wait()
            far_reader, far_writer = await asyncio.open_connection("127.0.0.1", self.target)
            await asyncio.gather(self.pump(reader, far_writer), self.pump(far_reader, writer))
        self.proxies.tasks.remove(asyncio.current_task())

    async def pump(self, reader, writer):
        with contextlib.closing(writer):
            with contextlib.suppress(OSError):
                while data := await reader.read(1 << 16):
                    await self.open.wait()
                    writer.write(data)
            await self.open.wait()
