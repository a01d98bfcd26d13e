#!/usr/bin/env python3
"""The profile of the packages, on a tiny project with the same scripts."""

import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parent.parent
PROJECT = """cmake_minimum_required(VERSION 3.25)
project(tiny CXX)
include(cmake/profile.cmake)
add_executable(tiny joined.cc)
target_include_directories(tiny PRIVATE ${PROJECT_SOURCE_DIR})
target_compile_options(tiny PRIVATE -O2 -g1 -Werror -ffunction-sections)
"""
SOURCE = """volatile int sum;
[[gnu::noipa]] static void Kept(int i) { sum = sum + i % 3; }
[[gnu::noipa]] static void Edited(int i) { sum = sum ^ i; }
[[gnu::noipa]] static void Idle() { sum = 0; }
int main(int argc, char**) {
  for (int i = 0; i < 10000; ++i) Kept(i), Edited(i);
  if (argc > 1) Idle();
}
"""


def run(*command):
    return subprocess.check_output(command, text=True, env={"PATH": os.environ["PATH"], "CCACHE_DISABLE": "1"})


def build(root, step):
    """Returns the sections of the object. Their names say which functions GCC takes for hot."""
    run("cmake", "-GNinja", "-S", root, "-B", root / step, f"-DCAIRN_PROFILE={step}", "-DCMAKE_CXX_COMPILER=g++")
    run("ninja", "-C", root / step)
    run(root / step / "tiny")
    return run("objdump", "-h", root / step / "CMakeFiles/tiny.dir/joined.cc.o")


class Profile(unittest.TestCase):
    def test_it_serves_other_checkouts_and_later_sources_but_no_other_compiler(self):
        def store(root, compiler):
            run(sys.executable, root / "packaging/pgo.py", "store", root / "packaging/profile.tar.xz",
                first / "generate", compiler)
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        first, second = folder / "first", folder / "another/place"
        files = {"CMakeLists.txt": PROJECT, "src/tiny.cc": SOURCE, "joined.cc": "#include <src/tiny.cc>\n",
                 **{name: (ROOT / name).read_text() for name in ("cmake/profile.cmake", "packaging/pgo.py")}}
        for name, text in files.items():
            (first / name).parent.mkdir(parents=True, exist_ok=True)
            (first / name).write_text(text)
        build(first, "generate")
        store(first, "g++")
        shutil.copytree(first, second, ignore=shutil.ignore_patterns("generate"))
        for root in first, second:
            sections = build(root, "use")
            for name in ".text.hot._ZL4Kept", ".text.hot._ZL6Edited", ".text._ZL4Idle":
                self.assertIn(name, sections)
        self.assertEqual((first / "use/tiny").read_bytes(), (second / "use/tiny").read_bytes())

        (second / "src/tiny.cc").write_text("\n\n" + SOURCE.replace("sum = sum ^ i", "if (i & 1) sum = i"))
        sections = build(second, "use")
        self.assertIn(".text.hot._ZL4Kept", sections)
        self.assertNotIn(".text.unlikely._ZL6Edited", sections)

        store(second, "echo")
        self.assertNotIn(".text.hot", build(second, "use"))


if __name__ == "__main__":
    unittest.main()
