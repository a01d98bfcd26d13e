"""The steps that the tests of the console share. Enter `browser` as a context first."""

import http.client
import json
import re

import needs
from browser import Browser
from cluster import PATIENCE_S, wait_for
from s3_client import Key

needs.program("chromium", "chromium")
needs.program("chromium-driver", "chromedriver")

MARKUP = "<img src=x onerror=alert(1)> &amp; 100% ü#?"
TAB, ENTER, ESCAPE = "\ue004", "\ue007", "\ue00c"
VERSIONING = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
browser = Browser()


def log_in(member, user, place):
    """In a fresh tab, with the password `secret`."""
    browser.open(member.client_url() + "/version")
    browser.run("sessionStorage.clear()")
    browser.open(f"{member.client_url()}/#/{place}")
    answer_login(user)


def answer_login(user):
    browser.wait_for_text("#login", "Log in")
    browser.press(f"{user}{TAB}secret{ENTER}")
    browser.wait_for_text("#me", user)


def post(member, path, body="", method="POST", **headers):
    link = http.client.HTTPConnection(member.client, timeout=PATIENCE_S)
    try:
        link.request(method, f"/status/{path}", body, {"client-api-version": "console", **headers})
        answer = link.getresponse()
        return answer.status, json.load(answer)
    finally:
        link.close()


def upload(*files, folder=None):
    browser.choose("Upload")
    browser.fill("Files", "\n".join(map(str, files)))
    if folder:
        browser.fill("Folder", folder)
    browser.choose("Upload", within="dialog")


def confirm(verb, within="body"):
    browser.choose(verb, within)
    assert browser.run("return document.activeElement.innerText") == "Cancel"
    browser.press(TAB + ENTER)


def wait_for_no_dialog():
    wait_for(lambda: not browser.text("dialog"), "the dialog closes", explain=lambda: browser.text("dialog"))


def shown_key():
    browser.wait_for_text("dialog", "not shown again")
    return Key(*re.findall("=(.*)", browser.run("return document.activeElement.value")))
