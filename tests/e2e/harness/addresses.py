"""Addresses that relay control must refuse."""

SENDERS = ["<>", "<u@ours.example>", "<s@far.example>", "<s@[192.0.2.1]>"]
FOREIGN = [
    "<u@victim.example>",
    "<u%victim.example@victim.example>",
    '<"u@ours.example"@victim.example>',
    "<@ours.example:u@victim.example>",
    "<u@victim.example.ours>",
    "<u@[192.0.2.7]>",
    "<u@[127.0.0.2]>",
    "<u%victim.example@[127.0.0.1]>",
    '<"u@victim.example"@ours.example>',
    "<u%victim.example@relayed.example>",
    "<victim.example!u@ours.example>",
    "<u@notours.example>",
    "<u@ours.example.victim.example>",
    "<ours.example!u@victim.example>",
    '<"ours.example!u"@victim.example>',
    "<u@sub.ours.example>",
    "<u@sub.example>",
    "<u@xsub.example>",
    "<u@a.relayed.example>",
    "<u@ours.example@victim.example>",
    "<u>",
    "<u@>",
    "<u%victim.example>",
    "<u@ours.example\x00.victim.example>",
]
