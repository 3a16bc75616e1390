#!/usr/bin/python3 -B
"""Stories of a sheet and its folders, judged by the model in meaning.py.

PAYONCE_SEEDS=1-50 selects the random stories, and PAYONCE_RELEASE=COMMIT tries an earlier release.
PAYONCE_SHRINK=no prints a failing story as it is.
"""

import itertools
import os
import pathlib
import sys
import unittest

TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path[1:1] = [str(TESTS / "instance"), str(TESTS / "lib")]

import home  # noqa: E402
from painter import Painter  # noqa: E402
from story import CUP, FULL, JUG, MUG, NAMES, SIGN, Story, invent, shrink  # noqa: E402
from harness.testcase import TestCase  # noqa: E402


class Stories(TestCase):
    numbers = itertools.count()

    @classmethod
    def setUpClass(cls):
        release = os.environ.get("PAYONCE_RELEASE")
        cls.user, cls.painter = home.Home(is_prepared=not release), Painter()
        cls.addClassCleanup(cls.user.close)
        cls.user.environment |= cls.painter.variables() | ({"PATH": home.released_path(release)} if release else {})
        cls.user.verb("budget", "--limit", "none")
        cls.user.start("payonce", "console")  # It keeps the database running.

    def failure(self, steps):
        """The steps up to the failure and a report, or None."""
        story = Story(self.user, self.painter, f"story{next(self.numbers)}")
        try:
            story.play(steps)
        except AssertionError as error:
            return story.done, "\n".join([str(error), str(story.done), *story.log, story.said])
        return None

    def tell(self, *steps):
        if failure := self.failure(steps):
            if os.environ.get("PAYONCE_SHRINK") != "no":
                failure = self.failure(shrink(failure[0], self.failure)) or failure
            self.fail(failure[1])

    def test_an_archived_folder_keeps_its_pictures(self):
        self.tell(NAMES, FULL, ("archive",), ("note", 0, 0), FULL, ("visit", 0), FULL, ("short",))

    def test_a_repeated_take_after_an_edit(self):
        self.tell(NAMES, FULL, ("take", 0), ("edit", 0, CUP), ("repeat",), FULL)

    def test_a_take_of_a_row_that_has_moved(self):
        self.tell(("add", 1, CUP), FULL, ("add", 0, JUG), ("take", 1))

    def test_equal_rows_with_new_signatures(self):
        self.tell(NAMES, SIGN, ("add", 1, MUG), ("add", 2, MUG), FULL, ("delete", 0), SIGN, FULL)

    def test_equal_rows_with_a_successor(self):
        self.tell(NAMES, ("add", 1, MUG), ("add", 2, MUG), FULL, ("delete", 0), ("successor",), FULL)

    def test_a_note_with_new_signatures(self):
        self.tell(NAMES, SIGN, ("add", 1, CUP), FULL, ("note", 0, 0), SIGN, FULL)

    def test_a_retouched_picture(self):
        self.tell(("add", 1, CUP), FULL, ("retouch", 0), ("take", 1), ("purge",), ("retouch", 1), ("add", 0, JUG), FULL,
                  ("take", 1), ("go_back", 0, 0))

    def test_seeds(self):
        first, _, last = os.environ.get("PAYONCE_SEEDS", "1-2").partition("-")
        for seed in range(int(first), int(last or first) + 1):
            with self.subTest(seed=seed):
                self.tell(*invent(seed, starts=7))


unittest.main(warnings="ignore")
