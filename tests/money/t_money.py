"""Runs the tests of prices, limits and bills in one process, so that they share a sandbox."""

import unittest

from harness import sandbox

MODULES = [
    "t_prices",
    "t_limits",
    "t_bills",
    "t_media",
    "t_agreement",
    "t_lengths",
    "t_unbounded",
    "t_guesses",
    "t_stated_bills",
    "t_true_bounds",
    "t_catalog",
    "t_fees",
    "t_tools",
    "t_free_failures",
    "t_attempt_lookups",
    "t_compaction",
]


def load_tests(loader, *_):
    return loader.loadTestsFromNames(MODULES)


if __name__ == "__main__":
    sandbox.start()
    unittest.main(verbosity=2)
