"""A new sender's first 35 days, with the real programs on the driven clock. README.md explains the parts."""
