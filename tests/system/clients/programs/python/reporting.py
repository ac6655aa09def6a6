"""What the Python producers of fault_producers.py share."""

import os
import sys

from commands import say

TOPIC, PARTITIONS = os.environ["TOPIC"], 3


def report(value, error):
    if error:
        say("failed", value.decode(), repr(error))
    else:
        say("delivered", value.decode())


def next_call():
    """Waits for a line, and returns its partitions and values. The list is empty at the end."""
    say("ready")
    return [(int(value) % PARTITIONS, value) for value in sys.stdin.buffer.readline().split()]
