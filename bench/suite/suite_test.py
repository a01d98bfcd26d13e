#!/usr/bin/env python3
"""What could be wrong in the measurements without anyone seeing it."""

import argparse
import contextlib
import io
import json
import pathlib
import shutil
import sys
import tempfile
import unittest
from unittest import mock

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent.parent))

from bench import compare
from bench.suite import (against, etcd, loading, noise, page, processes, report, s3, secure, shapes, sharded, steady,
                         stores, tables, wide)
from bench.suite.context import Context
from bench.suite.errors import ShapeFailed, Skipped
from bench.suite.wide import rows


def result(rate=1000.0, ops=5000, doubt=""):
    latency = {"mean": 1, "p50": 10, "p90": 20, "p99": 30, "p99.9": 40, "max": 50}
    return json.dumps({"ops": ops, "seconds": 5, "ops_per_second": rate, "latency_us": latency, "errors": {},
                       "generator": {"cpu_us_per_op": 1, "doubt": doubt}})


def options(**changed):
    values = vars(compare.parser().parse_args([]))
    return argparse.Namespace(**{**values, **changed})


class Loading(unittest.TestCase):
    def test_figures(self):
        figures = loading.figures_of(result(), 0)
        self.assertEqual((figures["rate"], figures["p50_us"], figures["p99_us"], figures["p999_us"]),
                         (1000, 10, 30, 40))

    def test_a_refusal_is_no_figure(self):
        with self.assertRaisesRegex(ShapeFailed, "Unimplemented"):
            loading.figures_of('{"refused":"Unimplemented: no such method","errors":{}}', 3)

    def test_a_crash_is_no_figure(self):
        with self.assertRaises(ShapeFailed):
            loading.figures_of("", -11)
        with self.assertRaises(ShapeFailed):
            loading.figures_of(result(), 1)

    def test_a_load_draws_other_keys_than_its_warm_up_and_the_same_on_each_system(self):
        def seeds():
            context = Context(options(), processes.System("any", []))
            with mock.patch("bench.suite.context.Running") as running:
                for _ in range(2):
                    context.load(mock.Mock(client_flags=[]), ["range"])
            return [flag for call in running.call_args_list for flag in call.args[1] if flag.startswith("--seed")]
        self.assertEqual(len(set(seeds())), 2)
        self.assertEqual(seeds(), seeds())

    def test_only_a_lone_client_is_sent_to_the_leader(self):
        for shape, members in ("put-1x1", ["leader"]), ("range-1x1", ["leader"]), ("put-1000x1", None):
            context = mock.MagicMock(options=options())
            context.cluster().__enter__().leader.return_value = "leader"
            list(steady.measure(context, [shape]))
            self.assertEqual(context.load.call_args.kwargs.get("members"), members)

    def test_each_run_on_capped_members_leaves_its_start_out(self):
        context = mock.Mock(options=options(rounds=2, warmup=1.5))
        context.load.return_value = {"ops": 30, "seconds": 3}
        runner = sharded.Runner(mock.MagicMock(share=1, cluster=mock.Mock(SIZE=0, members=[])), ["put"])
        with mock.patch("builtins.print"):
            self.assertEqual(sharded.in_turns(context, one=runner)["one_rate"], 10)
        self.assertEqual([call.args[1] for call in context.load.call_args_list], [["put", "--warmup=1.5"]] * 2)


class Report(unittest.TestCase):
    def test_median_is_of_each_figure(self):
        runs = [{"rate": 1, "p50_us": 30, "errors": {}}, {"rate": 5, "p50_us": 10}, {"rate": 3, "p50_us": 20}]
        self.assertEqual(report.median_of(runs), {"rate": 3, "p50_us": 20})

    def test_a_figure_that_one_run_lacks_has_no_median(self):
        self.assertEqual(report.median_of([{"rate": 1, "x": 2}, {"rate": 2}]), {"rate": 1.5})

    def test_ratio_is_ours_over_theirs_and_less_time_is_better(self):
        medians = {"s": {"etcd": {"rate": 100, "p50_us": 100}, "cairn": {"rate": 400, "p50_us": 50}}}
        rows = list(report.rows(medians, "etcd", "cairn"))
        self.assertEqual(rows, [("s", "rate /s", 100, 400, 4.0, "better"), ("s", "p50 us", 100, 50, 0.5, "better")])
        worse = {"s": {"etcd": {"rate": 400}, "cairn": {"rate": 100}}}
        self.assertEqual(next(report.rows(worse, "etcd", "cairn"))[4:], (0.25, "worse"))

    def test_what_one_system_lacks_is_shown_without_a_ratio(self):
        rows = list(report.rows({"s": {"etcd": {"rate": 100}}}, "etcd", "cairn"))
        self.assertEqual(rows, [("s", "rate /s", 100, None, None, "")])
        self.assertIn("| s | rate /s | 100 | - |  |", report.markdown(
            {"s": {"etcd": {"rate": 100}}}, "etcd", "cairn",
            {"cores": 1, "cpu": "c", "kernel": "k", "memory_gb": 1, "etcd": "e", "cairn": "c", "commit": "x",
             "date": "d", "load_before": "0", "file_system": "f"}, "./x bench", ["cairn failed"]))


class Usage(unittest.TestCase):
    def test_per_operation(self):
        used = processes.Usage(3.0, 0.75, 5000, 9000) - processes.Usage(1.0, 0.25, 1000, 2000)
        self.assertEqual(used.per_operation(1000),
                         {"cpu_us_per_op": 2000.0, "steady_cpu_us_per_op": 1500.0, "dirtied_bytes_per_op": 4.0,
                          "written_bytes_per_op": 7.0})

    def test_a_counted_load_pays_for_the_merges_after_it_and_not_for_those_before(self):
        work = []
        cluster = mock.Mock(settle=lambda: work.append(1), usage=lambda: processes.Usage(sum(work), 0, 0, 0),
                            peak_rss_bytes=lambda: 0)
        context = mock.Mock(options=options(keys=500))
        context.load.side_effect = lambda *_, **__: work.append(2) or {"ops": 1000}
        with mock.patch("os.sync"):
            self.assertEqual(steady.measure_counted(context, cluster, ["put"], 2)["cpu_us_per_op"], 3000)
        self.assertIn("--total=1000", context.load.call_args.args[1])

    def test_numbers_of_proc(self):
        text = "VmPeak:\t  99 kB\nVmHWM:\t   123 kB\nVmRSS:\t 45 kB\n"
        self.assertEqual(processes.first_number(text, "VmHWM:"), 123)
        self.assertEqual(processes.first_number("cancelled_write_bytes: 7\nwrite_bytes: 8\n", "write_bytes:"), 8)


class Plan(unittest.TestCase):
    def test_names(self):
        with self.assertRaisesRegex(ValueError, "no shape put-2x2"):
            shapes.chosen("put-64x8,put-2x2")
        self.assertEqual([s for _, wanted in shapes.chosen("restart,put-1x1") for s in wanted], ["put-1x1", "restart"])
        by_default = [s for _, wanted in shapes.chosen("") for s in wanted]
        self.assertNotIn("limited", by_default)
        self.assertNotIn("put-64x8-sustained", by_default)
        self.assertIn("put-64x8", by_default)
        self.assertEqual([s for _, wanted in shapes.chosen("all") for s in wanted], shapes.ALL)
        self.assertEqual(len(set(shapes.ALL)), len(shapes.ALL))

    def test_rounds_are_in_the_time(self):
        plan = shapes.chosen("put-1x1,restart")
        once = shapes.total_seconds(plan, options(rounds=1), 2)
        thrice = shapes.total_seconds(plan, options(rounds=3), 2)
        self.assertGreater(thrice, once)
        self.assertLess(thrice, 3 * once)

    def test_quick_gives_way_to_what_is_asked_for(self):
        chosen = compare.parser()
        chosen.set_defaults(**compare.QUICK)
        self.assertEqual(chosen.parse_args(["--seconds=7"]).seconds, 7)
        self.assertTrue(set(compare.QUICK) <= set(vars(chosen.parse_args([]))))

    def test_values_have_the_size_that_the_shape_says(self):
        self.assertIn("--value-size=1024", steady.arguments_of("put-64x8-1k", options()))
        self.assertEqual([a for a in steady.arguments_of("put-64x8-1k", options()) if a.startswith("--value-size")],
                         ["--value-size=1024"])
        self.assertIn("--value-size=128", steady.arguments_of("put-64x8", options()))


class Measuring(unittest.TestCase):
    """compare.measure with made-up groups."""

    def measure(self, measure, rounds=3, each_round=True, page_rounds=0):
        group = shapes.Group(("a", "b"), measure, lambda *_: 0, each_round, True)
        chosen = options(rounds=rounds, page_rounds=page_rounds, plan=[(group, ["a", "b"])],
                         chosen_systems=[processes.System("etcd", []), processes.System("cairn", [])])
        with contextlib.redirect_stdout(io.StringIO()):
            return compare.measure(chosen)

    def test_systems_take_turns_and_who_is_first_changes(self):
        order = []

        def one(context, wanted):
            order.append(context.system.name)
            for shape in wanted:
                yield shape, {"rate": 1.0}
        results = self.measure(one)
        self.assertEqual(order, ["etcd", "cairn", "cairn", "etcd", "etcd", "cairn"])
        self.assertEqual({len(runs) for systems in results.runs.values() for runs in systems.values()}, {3})
        order.clear()
        self.measure(one, each_round=False)
        self.assertEqual(order, ["etcd", "cairn"])
        order.clear()
        self.measure(one, rounds=1, each_round=False, page_rounds=compare.parsed([], tables.FAILOVER).page_rounds)
        self.assertEqual(order, ["etcd", "cairn", "cairn", "etcd", "etcd", "cairn"])

    def test_one_that_fails_is_told_and_the_others_go_on(self):
        def one(context, wanted):
            yield wanted[0], {"rate": 1.0}
            if context.system.name == "cairn":
                raise ShapeFailed("no such method")
            yield wanted[1], {"rate": 2.0}
        results = self.measure(one, rounds=1)
        self.assertEqual(results.problems, ["b on cairn: no such method"])
        self.assertEqual(report.medians_of(results.runs),
                         {"a": {"etcd": {"rate": 1}, "cairn": {"rate": 1}}, "b": {"etcd": {"rate": 2}}})

    def test_what_cannot_be_measured_here_is_told(self):
        def one(context, wanted):
            del context, wanted
            raise Skipped("no cgroups")
            yield  # makes this a generator
        results = self.measure(one, rounds=1)
        self.assertEqual((results.problems, results.notes), ([], ["a, b: skipped: no cgroups"]))

    def test_doubts_of_the_generator_are_told(self):
        def one(context, wanted):
            del context
            for shape in wanted:
                yield shape, loading.figures_of(result(doubt="was the bottleneck"), 0)
        self.assertEqual(len(self.measure(one, rounds=1).notes), 4)


class Page(unittest.TestCase):
    TABLE = page.Table("t", peer="etcd", rows=[
        page.Row("**puts a second**", "a", "rate"), page.Row("p99, ms", "a", "p99_us", page.MS)])

    @staticmethod
    def runs(*our_p99):
        """etcd has one slow round."""
        return {"a": {"etcd": [{"rate": rate, "p99_us": 1234} for rate in (10_049, 1000, 11_000)],
                      "cairn": [{"rate": rate, **({"p99_us": p99} if p99 else {})}
                                for rate, p99 in zip((70_000, 74_321, 88_000), our_p99)]}}

    FACTS = {"cores": 2, "cpu": "Z80", "kernel": "6.1.0-9", "memory_gb": 8, "file_system": "ext4", "commit": "abc",
             "etcd": "etcd Version: 3.5.16", "cairn": "cairn 0.3.0", "date": "2001-02-03 04:05 UTC"}

    def test_a_table_has_medians_and_ranges_and_shows_a_failed_round(self):
        self.assertEqual(page.text_of(self.TABLE, self.runs(1, None, 1), 3, self.FACTS).splitlines()[2:],
                         ["| **puts a second** | 10,000 (1,000–11,000) | 74,300 (70,000–88,000) | 7.4 (7–74) |",
                          "| p99, ms | 1.23 (1.23–1.23) | failed |  |", "",
                          "*Cairn 0.3.0 (abc) and etcd 3.5.16, 2001-02-03.", "2 x Z80, 8 GB, Linux 6.1, ext4.*"])

    def test_columns_and_a_peer_that_a_shape_measures_itself(self):
        runs = {"a": {"cairn": [{"x_rate": 1, "y_rate": 2, "etcd_x_rate": 4}]}}
        grid = page.Table("t", [page.Row("rate", "a", "{}_rate")], columns={"X": "x", "Y": "y"})
        self.assertEqual(page.text_of(grid, runs, 1, self.FACTS).splitlines()[:3:2],
                         ["| | X | Y |", "| rate | 1 (1–1) | 2 (2–2) |"])
        beside = page.Table("t", [page.Row("rate", "a", "x_rate")], peer="etcd")
        self.assertIn("| rate | 4 (4–4) | 1 (1–1) | 0.25 ", page.text_of(beside, runs, 1, self.FACTS))

    def test_only_its_own_place_is_rewritten(self):
        other = "words\n<!-- table u -->\nkept\n<!-- end -->\n"
        self.assertEqual(page.with_table(f"<!-- table t -->\nold\n<!-- end -->\n{other}", "t", "new"),
                         f"<!-- table t -->\nnew\n<!-- end -->\n{other}")
        self.assertRaises(ValueError, page.with_table, f"<!-- table t -->\n{other}", "t", "new")

    def test_the_headline_names_where_the_peer_wins(self):
        def headline(*our_p99):
            return page.headline_of(self.TABLE, page.Headline("keys", "a", "etcd"), self.runs(*our_p99), 3)
        self.assertEqual(headline(1000, 2468, 3000),
                         "| keys | puts a second | 7.4 (7–74) | puts, p99 | 2 (0.81–2.4) |")
        self.assertIn("in no row", headline(1, 1, 3000))
        self.assertIsNone(headline(1, None, 1))

    def test_each_table_has_its_places_and_its_shapes(self):
        text = (compare.ROOT / page.PAGE).read_text(encoding="utf-8")
        self.assertEqual(text.count("<!-- table "), len(compare.TABLES))
        for table, mode in compare.TABLES.values():
            page.split_at(text, table.name)
            if headline := tables.HEADLINES.get(table.name):
                self.assertIn(headline.shape, [row.shape for row in table.rows])
                self.assertIn(headline.peer, [*table.systems, *map(str.lower, table.columns)])
            chosen = compare.parsed([], table)
            with contextlib.ExitStack() as chosen.stack, mock.patch.object(etcd, "command"), \
                    mock.patch.object(s3, "minio"):
                plan, _ = mode.prepare(chosen)
            self.assertEqual({shape for _, wanted in plan for shape in wanted}, {row.shape for row in table.rows})

    def test_a_table_and_its_headline_reach_their_files(self):
        with tempfile.TemporaryDirectory() as folder:
            root = pathlib.Path(folder)
            (root / page.PAGE).parent.mkdir(parents=True)
            shutil.copy(compare.ROOT / page.PAGE, root / page.PAGE)
            (root / page.README).write_text("<!-- table headlines -->\n<!-- end -->\n")
            for line in "| a | 1 |", "| b | 2 |", "| a | 3 |":
                page.write(root, tables.ETCD, "new rows", line)
            self.assertIn("<!-- table etcd -->\nnew rows\n<!-- end -->", (root / page.PAGE).read_text(encoding="utf-8"))
            self.assertIn(":|\n| a | 3 |\n| b | 2 |\n<!--", (root / page.README).read_text(encoding="utf-8"))

    def test_other_sizes_do_not_reach_the_page(self):
        for arguments, expected in (([], True), (["--disk=/a"], True), (["--quick"], False), (["--keys=9"], False)):
            self.assertEqual(compare.has_own_sizes(compare.parsed(arguments, tables.ETCD), tables.ETCD), expected)

    def test_an_old_etcd_is_told_from_a_recent_one(self):
        for version, expected in (("3.4.23", False), ("3.5.0", True), ("3.10.1", True), ("4.0.0", True)):
            with mock.patch.object(report, "first_line", return_value=f"etcd Version: {version}"):
                self.assertEqual(etcd.is_recent(pathlib.Path("etcd")), expected)


class Against(unittest.TestCase):
    @staticmethod
    def judge(new, old, control):
        def runs(figures):
            return [{against.FIGURE: figure} for figure in figures]
        return against.judge({"put-64x8": {against.NEW: runs(new), against.OLD: runs(old),
                                           against.CONTROL: runs(control)}})

    def test_a_rise_beyond_the_control_is_told(self):
        (verdict,) = self.judge([10.4, 20.8, 52], [10, 20, 40], [10, 20, 40])
        self.assertAlmostEqual(verdict.new.median, 1.04)
        self.assertAlmostEqual(verdict.new.highest, 1.3)
        self.assertEqual(verdict.medians, {against.NEW: 20.8, against.OLD: 20, against.CONTROL: 20})
        self.assertTrue(verdict.failed)
        self.assertIn("COSTS MORE", against.table([verdict]))

    def test_what_the_control_is_off_by_is_allowed_beside(self):
        for control in ([10.2, 20.4], [9.8, 19.6]):
            (verdict,) = self.judge([10.4, 20.8], [10, 20], control)
            self.assertFalse(verdict.failed)
            self.assertNotIn("COSTS MORE", against.table([verdict]))

    def test_a_shape_that_failed_in_a_round_is_not_judged(self):
        self.assertEqual(self.judge([10, 10], [10, 10], [10]), [])
        self.assertEqual(self.judge([], [], []), [])

    def test_three_take_turns_in_changing_order(self):
        order = []

        def one(context, wanted):
            order.append(context.system.name)
            yield wanted[0], {"rate": 1.0}
        group = shapes.Group(("a",), one, lambda *_: 0, True, True)
        three = [processes.System(name, []) for name in "noc"]
        with contextlib.redirect_stdout(io.StringIO()):
            compare.measure(options(rounds=6, plan=[(group, ["a"])], chosen_systems=three))
        rounds = ["".join(order[at:at + 3]) for at in range(0, 18, 3)]
        self.assertEqual(len(set(rounds)), 6)
        self.assertEqual({"".join(sorted(each)) for each in rounds}, {"cno"})


class Stores(unittest.TestCase):
    def test_goals_of_the_measured_shapes_are_judged(self):
        loaded = {"one_rate": 1000, "many_rate": 940, "rate_ratio": 0.94, "one_syncs": 9, "many_syncs": 9,
                  "syncs_ratio": 1}
        verdicts = stores.judge({stores.IDLE: {"cairn": []}, stores.LOADED: {"cairn": [loaded]},
                                 stores.RESTART: {"cairn": [{"first_s": 2.1, "all_s": 30}]}})
        self.assertEqual([v.line.figure for v in verdicts if v.failed], ["first_s", "rate_ratio"])
        self.assertEqual(stores.table(verdicts).count("MISSED"), 2)

    def test_a_missed_bound_fails_and_a_missed_aim_does_not(self):
        figures = {line.figure: 1 for line in stores.LINES} | {"puts_1_kept": 0.8, "reads_50_p50_ratio": 2.1}
        verdicts = stores.judge({stores.NEIGHBOUR: {"cairn": [figures]}})
        self.assertEqual([v.line.figure for v in verdicts if v.failed], ["reads_50_p50_ratio", "quiet_errors"])
        self.assertEqual(stores.table(verdicts).count("not reached"), 2)

    def test_an_unknown_shape_is_refused(self):
        self.assertRaisesRegex(ValueError, "stores-idle", stores.chosen, "put-64x8")


class Secure(unittest.TestCase):
    @staticmethod
    def runs(**rates):
        """Everything at 1,000/s but these: (shape, system) by a name."""
        systems = (secure.ETCD, secure.BOTH, secure.TLS, secure.PLAIN)
        runs = {shape: {system: [{"rate": 1000}] * 3 for system in systems} for shape in secure.SHAPES}
        for (shape, system), each in rates.values():
            runs[shape][system] = [{"rate": rate} for rate in each]
        return runs

    def test_each_goal_is_judged_by_the_median_ratio(self):
        verdicts = secure.judge(self.runs(put=((secure.PUT, secure.ETCD), [100, 200, 500]),
                                          tls=((secure.RANGES, secure.TLS), [700, 740, 990])))
        missed = [verdict.goal.what for verdict in verdicts if verdict.failed]
        self.assertEqual(missed, ["range: Cairn / etcd, both with TLS and users", "range: with TLS / without"])
        self.assertEqual(len(verdicts), len(secure.GOALS))
        self.assertEqual(secure.table(verdicts).count("MISSED"), 2)

    def test_what_failed_in_a_round_is_not_judged(self):
        verdicts = secure.judge(self.runs(put=(("put-64x8-logins", secure.BOTH), [100, 200])))
        self.assertEqual(len(verdicts), len(secure.GOALS) - 1)

    @unittest.skipUnless(shutil.which("openssl"), "it makes a certificate")
    def test_members_with_tls_have_no_plain_address(self):
        with tempfile.TemporaryDirectory() as folder:
            cluster = processes.Cluster(processes.System("cairn", ["cairn"], tls=True), pathlib.Path(folder))
        self.assertNotIn("http://", " ".join(cluster.members[0].command))
        self.assertRegex(cluster.endpoints(), r"^https://127.0.0.1:\d+,")
        self.assertEqual(len(cluster.client_flags), 1)


class Wide(unittest.TestCase):
    def measure(self, work, peer=lambda site: "peer", seed=7, **changed):
        """The results of one made-up row, which gets the name of its system."""
        group = rows.Group("g", "G", {"cairn": lambda site: "cairn", "peer": peer}, 0)
        group.add("row", "a row", work)
        with tempfile.TemporaryDirectory() as folder, mock.patch.object(wide, "GROUPS", [group]), \
                mock.patch("os.sync"), mock.patch.object(rows, "cpu_of_descendants", return_value=0), \
                contextlib.redirect_stdout(io.StringIO()), contextlib.redirect_stderr(io.StringIO()):
            chosen = options(**{**wide.MODE.defaults, "seconds": 0, "seed": seed, "disk": folder, **changed})
            chosen.plan, chosen.chosen_systems = wide.prepare(chosen)
            results = compare.measure(chosen)
        return results, wide.table.lines_of(group.rows, results.runs)[0]

    @staticmethod
    def takes(times):
        def work(system, trial):
            trial.count, trial.wall_s = 1, times[system][trial.number]
        return work

    def test_a_line_has_both_medians_and_their_ratio(self):
        _, line = self.measure(self.takes({"cairn": [9, 0.002, 0.003], "peer": [0.0005, 0.0006, 0.0001]}))
        self.assertEqual(line.cells(), ["peer", "500 us", "3 ms", "6", ""])

    def test_the_worst_ratio_comes_first_and_an_aim_is_for_the_first_peer(self):
        made = [rows.Row(name, name, None, peers, aim, 1) for name, peers, aim in (
            ("alone", [], 0.5), ("good", ["p"], 0.5), ("bad", ["p", "q"], 1), ("not-chosen", ["p"], None))]
        runs = {"alone": {"wall_s": 0.6}, "good": {"wall_s": 5, "p_wall_s": 10},
                "bad": {"wall_s": 3, "p_wall_s": 2, "q_wall_s": 0.25}}
        lines = wide.table.lines_of(made, {name: {"cairn": [figures]} for name, figures in runs.items()})
        self.assertEqual([(line.row.name, line.peer, line.ratio, line.aim) for line in lines],
                         [("bad", "q", 12, ""), ("bad", "p", 1.5, "1, missed"), ("good", "p", 0.5, "0.5"),
                          ("alone", "", None, "500 ms, missed")])
        self.assertEqual([line.split()[0] for line in wide.table.text(lines).splitlines()],
                         ["row", "bad", "bad", "good", "alone"])

    def test_inputs_follow_from_the_seed_and_are_the_same_for_each_system(self):
        def inputs(seed):
            drawn = {"cairn": [], "peer": []}

            def work(system, trial):
                trial.count = 1
                drawn[system].append((trial.random.random(), next(trial.site.seeds)))
            self.measure(work, seed=seed)
            self.assertEqual(drawn["cairn"], drawn["peer"])
            self.assertEqual(len({number for number, _ in drawn["cairn"]}), 3)
            return drawn["cairn"]
        self.assertEqual(inputs(1), inputs(1))
        self.assertFalse(set(inputs(1)) & set(inputs(2)))
        self.assertGreater(len({compare.parsed(["--wide"]).seed for _ in range(3)}), 1)

    def test_a_wrong_answer_of_either_system_fails_the_row(self):
        for liar in "cairn", "peer":
            def work(system, trial):
                with trial.timed():
                    rows.expect("the sum", 4 + (system == liar), 4)
            results, line = self.measure(work)
            self.assertEqual(results.problems,
                             [f"g-row on cairn: with {liar}: a wrong answer: the sum is 5, and not 4"])
            self.assertEqual(line.cells()[1:4], ["failed", "failed", ""])

    def test_a_missing_peer_is_told_and_cairn_is_still_measured(self):
        results, line = self.measure(self.takes({"cairn": [2] * 3}), peer=lambda site: rows.need("no-such-peer"))
        self.assertEqual((results.problems, results.notes),
                         ([], ["g-row on cairn: peer is skipped: it needs no-such-peer"]))
        self.assertEqual(line.cells()[1:4], ["skipped", "2 s", ""])

    def test_cairn_alone_starts_no_peer(self):
        results, line = self.measure(self.takes({"cairn": [2] * 3}), peer=self.fail, systems="cairn")
        self.assertEqual((results.problems, line.figure("cairn")), ([], 2))

    def test_groups_rows_and_patterns_are_chosen(self):
        self.assertEqual(wide.chosen("apply,s3-put-2*,sqlite-scan"),
                         {"apply-first", "apply-again", "s3-put-256m", "sqlite-scan"})
        self.assertEqual(len(wide.chosen("")), len(wide.ROWS))
        self.assertRaisesRegex(ValueError, "no group or row sqlite-nothing", wide.chosen, "s3,sqlite-nothing")

    def test_each_peer_of_a_row_is_a_system_of_its_group(self):
        for group in wide.GROUPS:
            self.assertEqual({"cairn", *(peer for row in group.rows for peer in row.peers)}, set(group.systems))

    def test_the_page_gets_one_round_with_its_seed(self):
        self.assertEqual(compare.parsed([], wide.TABLE).page_rounds, 1)
        runs = {"sqlite-writers": {"cairn": [{"wall_s": 0.0002, "PostgreSQL_wall_s": 0.0001}]}}
        self.assertEqual(page.text_of(wide.TABLE, runs, 1, {**Page.FACTS, "seed": 7}).splitlines()[2:6],
                         ["| SQLite: a commit, four writers | PostgreSQL | 100 us | 200 us | 2 | 1, missed |",
                          "", "*Cairn 0.3.0 (abc), 2001-02-03, with the seed 7.", "etcd 3.5.16."])


class Beside(unittest.TestCase):
    def test_a_disturbance_that_fails_is_noticed(self):
        def once():
            raise ShapeFailed("no such method")
        with noise.Disturbance(once, 0.01) as beside:
            beside.thread.join(10)
        self.assertIn("no such method", str(beside.failure))
        self.assertEqual(beside.count, 0)


if __name__ == "__main__":
    unittest.main(verbosity=2)
