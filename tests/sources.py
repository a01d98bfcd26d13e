"""Runs a rule over all C++ files of the tree."""

import pathlib
import re

ROOT = pathlib.Path(__file__).resolve().parent.parent
FOLDERS = ["include", "src", "sim", "tests", "bench", "fuzz", "examples"]
INCLUDE = re.compile(r'^\s*#\s*include\s*([<"])([^>"]+)[>"]', re.MULTILINE)


def is_test(path):
    return re.search(r"(_test|_bench|_harness)\.(cc|h)$|/testing/|(^|/)test_\w+\.(cc|h)$", path) is not None


def includes_of(text):
    """(line, opening quote, header) of each include."""
    return [(text.count("\n", 0, match.start(1)) + 1, *match.groups()) for match in INCLUDE.finditer(text)]


def check_all(name, check_file, bad_examples, good_examples):
    """Prints the problems, and returns an exit status. check_file(path, text) returns a list of (line, problem).

    The rule is first tried on examples of (path, text). So a rule that finds nothing fails.
    """
    failures = [f"the bad example {path} {text!r} was not found" for path, text in bad_examples
                if not check_file(path, text)]
    failures += [f"the good example {path} {text!r} was refused: {why}" for path, text in good_examples
                 for _, why in check_file(path, text)]
    files = sorted(str(path.relative_to(ROOT)) for folder in FOLDERS for pattern in ("*.h", "*.cc")
                   for path in (ROOT / folder).rglob(pattern))
    if not any(path.startswith("src/raft/") for path in files):
        failures.append("no source was looked at")
    for path in files:
        text = (ROOT / path).read_text(encoding="utf-8")
        failures += [f"{path}:{line}: {why}" for line, why in check_file(path, text)]
    for failure in failures:
        print(failure)
    print(f"{name}: {len(files)} files, {len(failures)} problems")
    return 1 if failures else 0
