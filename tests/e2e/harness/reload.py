"""Reloading the daemons."""
from .box import ROLES, SIGHUP
from .wait import wait_until


def hup(box, roles=ROLES):
    for r in roles:
        box.processes[r].signal(SIGHUP)


def reloads(box, role, result):
    return box.admin(role).metrics().sum("postrider_config_reloads_total", result=result)


def reload(box, extra, roles=ROLES):
    """Writes a configuration and waits until each role uses it."""
    before = {r: reloads(box, r, "ok") for r in roles}
    box.write_config(extra)
    hup(box, roles)
    for r in roles:
        wait_until(lambda: reloads(box, r, "ok") == before[r] + 1, 20, f"{r} reloaded:\n{box.log(r).tail(10)}")
