"""A workload takes a server `s` and a size. It prepares what it needs, and returns the Cost that s.timed() measures."""
