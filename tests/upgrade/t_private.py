#!/usr/bin/python3 -B
"""The cases of private.py for the last release."""

import unittest

import private


class LastRelease(private.Instances, private.Runs, private.PrivateBatches):
    release, is_shared = "acbd1b4a", True


unittest.main(warnings="ignore")
