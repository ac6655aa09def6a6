#!/usr/bin/python3
"""Runs the suite in tests/bench/suites/groups.py. --help lists its workloads and options."""
import os
import sys

if __name__ == "__main__":
    compare = os.path.join(os.path.dirname(os.path.abspath(__file__)), "compare")
    os.execv(compare, [compare, "groups", *sys.argv[1:]])
