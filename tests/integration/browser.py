"""A headless Chromium, driven over the WebDriver protocol. It can reach nothing but 127.0.0.1."""

import base64
import contextlib
import json
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import urllib.error
import urllib.request

from cluster import PATIENCE_S, free_ports, wait_for

FLAGS = ["--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
         "--disable-component-update", "--disable-sync", "--disable-dev-shm-usage", "--no-proxy-server",
         "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
         *(["--no-sandbox"] if os.geteuid() == 0 else [])]


class Browser:
    """Use it as a context. Elements are named by CSS selectors."""

    def __enter__(self):
        self.folder = tempfile.mkdtemp(prefix="cairn-browser-")
        [port] = free_ports(1)
        self.url = f"http://127.0.0.1:{port}"
        self.driver = subprocess.Popen(["chromedriver", f"--port={port}"], stdout=subprocess.DEVNULL,
                                       stderr=subprocess.DEVNULL, start_new_session=True,
                                       env={"PATH": os.environ["PATH"], "HOME": self.folder, "TMPDIR": self.folder})
        options = {"binary": shutil.which("chromium"), "args": FLAGS, "prefs": {"credentials_enable_service": False}}
        wanted = {"acceptInsecureCerts": True, "goog:chromeOptions": options, "goog:loggingPrefs": {"browser": "ALL"}}
        try:
            wait_for(self.driver_is_ready, "chromedriver answers")
            self.url += "/session/" + self.call("/session", {"capabilities": {"alwaysMatch": wanted}})["sessionId"]
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        os.killpg(self.driver.pid, signal.SIGKILL)
        self.driver.wait()
        shutil.rmtree(self.folder, ignore_errors=True)

    def driver_is_ready(self):
        with contextlib.suppress(OSError):
            return self.call("/status")["ready"]

    def call(self, path, body=None):
        data = None if body is None else json.dumps(body).encode()
        try:
            with urllib.request.urlopen(self.url + path, data, timeout=PATIENCE_S) as answer:
                return json.load(answer)["value"]
        except urllib.error.HTTPError as error:
            raise AssertionError(f"{path}: {json.load(error)['value']['message']}") from None

    def open(self, url):
        self.call("/url", {"url": url})

    def run(self, script, *arguments):
        return self.call("/execute/sync", {"script": script, "args": arguments})

    def text(self, selector):
        """The text of all such elements that are shown."""
        return self.run("return [...document.querySelectorAll(arguments[0])].filter((e) => e.checkVisibility())"
                        ".map((e) => e.innerText).join('\\n')", selector)

    def wait_for_text(self, selector, text):
        def shown():
            with contextlib.suppress(AssertionError):  # the page may be loading again
                return text in self.text(selector)
        wait_for(shown, f"{selector} shows {text!r}", explain=lambda: f"{self.text('body')}\n{self.errors()}")

    def element(self, selector):
        [reference] = self.call("/element", {"using": "css selector", "value": selector}).values()
        return f"/element/{reference}"

    def type(self, selector, text):
        self.call(self.element(selector) + "/value", {"text": text})

    def fill(self, label, text):
        """Types into the dialog's field with this label, instead of what it has."""
        script = """return [...document.querySelectorAll("dialog[open] label")]
            .find((e) => e.textContent.startsWith(arguments[0]))?.control"""
        [reference] = wait_for(lambda: self.run(script, label), f"the dialog asks for {label!r}").values()
        self.call(f"/element/{reference}/clear", {})
        self.call(f"/element/{reference}/value", {"text": text})

    def click(self, selector):
        self.call(self.element(selector) + "/click", {})

    def choose(self, text, within="body"):
        """Clicks the first link or button with this text, once there is one."""
        script = """const found = [...document.querySelectorAll(`${arguments[1]} :is(a, button)`)]
            .find((e) => e.checkVisibility() && e.innerText === arguments[0]);
        found?.focus();
        found?.click();
        return Boolean(found)"""
        wait_for(lambda: self.run(script, text, within), f"{text!r} can be chosen",
                 explain=lambda: f"{self.text('body')}\n{self.errors()}")

    def press(self, keys):
        """Returns the text of what has the focus then."""
        strokes = [{"type": kind, "value": key} for key in keys for kind in ("keyDown", "keyUp")]
        self.call("/actions", {"actions": [{"type": "key", "id": "keyboard", "actions": strokes}]})
        return self.run("return document.activeElement.innerText")

    def check_layouts(self, name):
        """Nothing is cut off, on a dark phone or a light desktop. CAIRN_SCREENSHOTS names a folder for pictures."""
        backgrounds = set()
        for width, scheme in ((360, "dark"), (1280, "light")):
            self.emulate(width, scheme)
            wait_for(lambda: self.run("return [...document.querySelectorAll('html, .card:not(article *)')]"
                                      ".every((e) => e.scrollWidth <= e.clientWidth)"), f"{name} fits into {width}")
            backgrounds.add(self.run("return getComputedStyle(document.body).backgroundColor"))
            if folder := os.environ.get("CAIRN_SCREENSHOTS"):
                pathlib.Path(folder, f"{name}-{width}.png").write_bytes(base64.b64decode(self.call("/screenshot")))
        assert len(backgrounds) == 2, backgrounds

    def emulate(self, width, scheme, height=900):
        metrics = {"width": width, "height": height, "deviceScaleFactor": 1, "mobile": False}
        media = {"features": [{"name": "prefers-color-scheme", "value": scheme}]}
        self.call("/goog/cdp/execute", {"cmd": "Emulation.setDeviceMetricsOverride", "params": metrics})
        self.call("/goog/cdp/execute", {"cmd": "Emulation.setEmulatedMedia", "params": media})

    def block(self, *patterns):
        """Requests for these URLs fail from now on, and those for earlier patterns pass again."""
        self.call("/goog/cdp/execute", {"cmd": "Network.enable", "params": {}})
        self.call("/goog/cdp/execute", {"cmd": "Network.setBlockedURLs", "params": {"urls": patterns}})

    def errors(self):
        """Exceptions and violations of the page's policy since the last call."""
        return [entry["message"] for entry in self.call("/se/log", {"type": "browser"})
                if entry["level"] == "SEVERE" and entry.get("source") != "network"]
