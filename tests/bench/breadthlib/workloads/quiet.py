"""A server with little or nothing to do."""
import time

from .. import KB
from ..clients import Session, message, readers

IDLE_S, TRICKLE_S = 3, 4


def idle(s, _):
    s.settle()
    return s.timed(IDLE_S, lambda: time.sleep(IDLE_S), settle=False, with_idle=True)


def trickle(s, rate):
    everyone = readers(rate * TRICKLE_S)

    def send():
        with Session() as session:
            began = time.monotonic()
            for i, to in enumerate(everyone):
                time.sleep(max(0, began + i / rate - time.monotonic()))
                session.pipeline([to], message(to, 6 * KB))

    s.measure_idle(1.5)
    return s.timed(len(everyone), send, mail=len(everyone))
