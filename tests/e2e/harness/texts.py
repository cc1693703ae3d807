"""Adapts shipped files to the addresses and ports of a test."""
import re


def replaced(text, changes):
    """In one pass: after "port 1080" has become "port 25380", the change for "port 25" must not apply to it."""
    new = dict(changes)
    return re.sub("|".join(map(re.escape, new)), lambda m: new[m[0]], text)
