# The part of ./x that formats and checks the sources.

# lint_quickly chooses them, and run_tidy checks them.
files_to_tidy=""

sources() { git ls-files --cached --others --exclude-standard -- '*.h' '*.cc'; }

cmd_fmt() {
  lint_packages
  sources | xargs -r clang-format-14 -i
}

# changed_sources PATTERN...: the files that differ from the main branch elsewhere, or, on the main branch itself, those
# that its last four hours of commits have changed.
changed_sources() {
  base=$(git merge-base HEAD origin/main 2>/dev/null || true)
  if [ -z "$base" ] || [ "$base" = "$(git rev-parse HEAD)" ]; then
    base=$(git rev-list -1 --before="$(($(git log -1 --format=%ct) - 4 * 3600))" HEAD)
    [ -n "$base" ] || base=$(git rev-parse HEAD)
  fi
  { git diff --name-only --diff-filter=d "$base" -- "$@"
    git ls-files --others --exclude-standard -- "$@"; } | sort -u
}

# The quick checks. It only prepares the slow one, run_tidy.
lint_quickly() {
  lint_packages
  packages "$BUILD_PACKAGES"
  say "lint: format"
  sources | xargs -r clang-format-14 --dry-run -Werror
  say "lint: scripts"
  shellcheck -s sh --external-sources --check-sourced x
  shellcheck -s sh .ci/run packaging/*mounts packaging/cairn-generator packaging/*mount.*cairn \
    packaging/debian/*.post* packaging/debian/*.pre*
  shellcheck -s sh packaging/chart/scripts/s*.sh packaging/chart/scripts/apply.sh
  shellcheck -s bash packaging/chart/scripts/restore.sh
  say "lint: Python"
  git ls-files --cached --others --exclude-standard -- '*.py' | xargs flake8
  mypy --no-error-summary bench packaging tools examples/python/cairn_raft.py
  say "lint: layers"
  python3 -B tests/layering_test.py
  python3 -B tests/system_use_test.py
  say "lint: file lengths"
  python3 tests/file_length_test.py
  if [ "$1" = --all ]; then
    files_to_tidy=$(git ls-files -- 'src/*.cc' 'sim/*.cc')
  else
    files_to_tidy=$(changed_sources '*.cc' | grep -E '^(src|sim)/' || true)
  fi
  # Generated headers must be there; nothing else needs to be built.
  [ -z "$files_to_tidy" ] || build clang cairn_proto_sources
}

run_tidy() {
  [ -n "$files_to_tidy" ] || return 0
  say "lint: clang-tidy on $(echo "$files_to_tidy" | wc -l) files"
  # shellcheck disable=SC2086
  $gently python3 -B tools/tidy.py --jobs "$(jobs)" build/clang $files_to_tidy
}

cmd_lint() {
  lint_quickly "${1:-}"
  run_tidy
}
