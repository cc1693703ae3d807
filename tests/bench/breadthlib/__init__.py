"""Parts of breadth.py: table (the rows), workloads (what a row does), servers and measure (what is timed, and how),
clients and world (what talks to the server), runner and report."""
import os
import sys

from rig import ROOT

sys.path.append(os.path.join(ROOT, "tests", "e2e"))

KB, MB = 1000, 1_000_000
PATIENCE_S = 600
