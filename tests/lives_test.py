#!/usr/bin/env python3
"""The rules and plans of `./x lives`, without a cluster. Each rule is shown a history that it must refuse."""

import contextlib
import unittest

from lives.model import HEALTHY_LAG_S, Excuse, HealthJudge, Model, Violation, allows, moment, permitted
from lives.plan import Move, Plan, Step, draw, schedule, shorten

STEPS = {"kill": Step(None), "join": Step(None, lock="machines"), "drain": Step(None, lock="disks machines"),
         "grant": Step(None, needs="users"), "restore": Step(None, alone=True, on_previous=False),
         "change_release": Step(None, weight=0), "finish_upgrade": Step(None, weight=0, alone=True)}


def write(model, value, key="k", answered=True):
    with contextlib.suppress(TimeoutError), model.writing(key, value):
        if not answered:
            raise TimeoutError


class Data(unittest.TestCase):
    def setUp(self):
        self.model = Model()
        write(self.model, "old")
        write(self.model, "new")

    def test_only_the_acknowledged_value_may_be_read(self):
        for value, text in ((None, "is missing"), ("old", "is stale"), ("other", "nobody wrote")):
            self.assertRaisesRegex(Violation, text, self.model.observe, "k", value)
        self.model.observe("k", "new")

    def test_an_unanswered_write_may_land_late_but_only_once(self):
        write(self.model, "late", answered=False)
        self.model.observe("k", "new")
        write(self.model, "newer")
        self.model.observe("k", "late")
        self.assertRaises(Violation, self.model.observe, "k", "newer")
        write(self.model, "newest")
        self.assertRaises(Violation, self.model.observe, "k", "late")

    def test_an_absent_key_does_not_use_up_an_unanswered_delete(self):
        write(self.model, None, answered=False)
        write(self.model, None)
        self.model.observe("k", None)
        write(self.model, "again")
        self.assertEqual(self.model.possible("k"), {None, "again"})

    def test_a_snapshot_has_one_state_from_while_it_was_taken(self):
        began = moment()
        write(self.model, "during")
        write(self.model, "unanswered", answered=False)
        snapshot = self.model.since(began)
        write(self.model, "after")
        self.assertEqual(snapshot.possible("k"), {"new", "during", "unanswered"})
        snapshot.observe("k", "new")
        self.assertEqual(snapshot.possible("k"), {"new"})


class Rights(unittest.TestCase):
    def test_a_grant_opens_only_what_it_names(self):
        for grant, opens in {"root": True, "store:*": True, "store:shop": True, "store:shop/a": True, "fs:*": False,
                             "store:sho": False, "store:shop/app/other": False}.items():
            write(grants := Model(), "read", ("ann", grant))
            self.assertIs(permitted(grants, "ann", "read", "store:shop/app/"), opens, grant)
            self.assertIs(permitted(grants, "ann", "write", "store:shop/app/"), False)
            self.assertIs(permitted(grants, "bob", "read", "store:shop/app/"), False)

    def test_only_an_older_backup_may_undo_a_revocation(self):
        write(grants := Model(), "readwrite", ("ann", "fs:home"))
        before = moment()
        write(grants, None, ("ann", "fs:home"))
        self.assertIsNone(permitted(grants.since(before), "ann", "write", "fs:home/"))
        self.assertIs(permitted(grants.since(moment()), "ann", "write", "fs:home/"), False)

    def test_a_deny_of_any_action_wins(self):
        policy = [("Allow", "Put*", "*"), ("Deny", "PutObjectTagging", "a/*")]
        self.assertTrue(allows(policy, ["PutObject", "PutObjectTagging"], "b/x"))
        self.assertFalse(allows(policy, ["PutObject", "PutObjectTagging"], "a/x"))
        self.assertFalse(allows(policy, ["GetObject"], "b/x"))


class Health(unittest.TestCase):
    def test_an_excuse_ends_with_its_fault(self):
        excuse, before = Excuse(), moment()
        self.assertFalse(excuse.covers(before))
        excuse.begin()
        excuse.end()
        after = moment()
        excuse.end()
        self.assertTrue(excuse.covers(before))
        self.assertFalse(excuse.covers(after))

    def test_healthy_may_hide_a_trouble_only_for_the_stated_time(self):
        judge = HealthJudge()
        for healthy, trouble in ((False, "a"), (False, "a"), (True, "a"), (True, "b")):
            for _ in range(HEALTHY_LAG_S):
                judge.observe(healthy, [trouble])
        self.assertRaisesRegex(Violation, "although b", judge.observe, True, ["b"])


class Plans(unittest.TestCase):
    def test_a_seed_or_a_file_gives_the_same_plan(self):
        self.assertEqual(Plan.from_json(draw(1, STEPS, 9).to_json()), draw(1, STEPS, 9))
        self.assertNotEqual(draw(1, STEPS, 9).rounds, draw(2, STEPS, 9).rounds)

    def test_steps_overlap_where_they_may(self):
        pairs = set()
        for seed in range(50):
            plan = draw(seed, STEPS, 12)
            pairs |= {" ".join(sorted(move.step for move in moves)) for moves in plan.rounds if len(moves) > 1}
            self.assertTrue(plan.shape.users or all(move.step != "grant" for move in plan.moves()))
        self.assertEqual(pairs, {"kill kill", "join kill", "drain kill", "grant kill", "grant grant", "grant join",
                                 "drain grant"})

    def test_every_upgrade_is_finished_even_in_a_shortened_life(self):
        for seed in range(20):
            plan = draw(seed, STEPS, 12, upgrades=True)
            names = [move.step for move in plan.moves()]
            self.assertNotIn("restore", names[:names.index("finish_upgrade")])
            self.assertEqual([move.step for move in shorten(plan, lambda _: True, 9).moves()], ["finish_upgrade"])

    def test_shortening_keeps_just_the_moves_that_matter(self):
        plan = draw(1, STEPS, 12)
        culprits = [plan.moves()[at] for at in (2, 7, -1)]
        self.assertEqual(shorten(plan, lambda each: set(culprits) <= set(each.moves()), 100).moves(), culprits)

    def test_shortening_stops_after_its_tries(self):
        plan, tried = draw(1, STEPS, 12), []
        self.assertEqual(shorten(plan, tried.append, 3), plan)
        self.assertEqual(len(tried), 3)


class Schedule(unittest.TestCase):
    def played(self, seconds, missed, runs_in=None):
        """Each life takes a second. Every tenth plan has a restore, which all seeds but `runs_in` skip."""
        plans = (Plan(seed, None, [[Move("kill" if seed % 10 else "restore", 0)]]) for seed in range(1, 1000))
        seeds = []
        for plan in schedule(plans, seconds, lambda: [] if runs_in in seeds else missed, lambda: len(seeds)):
            seeds.append(plan.seed)
        return seeds

    def test_without_time_there_is_one_life(self):
        self.assertEqual(self.played(0, ["restore"]), [1])

    def test_a_run_that_misses_nothing_ends_on_time(self):
        self.assertEqual(self.played(6, []), [1, 2, 3, 4, 5, 6])

    def test_a_run_goes_on_until_the_missed_step_has_run(self):
        self.assertEqual(self.played(6, ["restore"], runs_in=20), [1, 2, 3, 4, 5, 6, 10, 20])

    def test_the_search_for_a_step_that_never_runs_ends(self):
        self.assertEqual(self.played(6, ["restore"]), [1, 2, 3, 4, 5, 6, 10, 20, 30])


if __name__ == "__main__":
    unittest.main()
