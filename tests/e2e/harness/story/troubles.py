"""What can go wrong during the month. Each seed draws one row of TROUBLES."""

from ..clock import DAY

HOUR = 3600


class Trouble:
    """By default it begins shortly before the day's mail is submitted, and excuses no delay."""

    name = ""
    notifies = False  # the operator may be told of anything meanwhile
    unreachable = False  # the providers that it delays accept no connection
    recovery = 0  # seconds after its end by which the mail that it delays must have arrived

    def __init__(self, plan, dice, mail_at):
        self.begins, self.ends = mail_at - 600, mail_at + dice.randint(1, 5) * HOUR

    @staticmethod
    def fits(plan):
        return True

    def delays(self, provider):
        return False

    def begin(self, world):
        raise NotImplementedError

    def end(self, world):
        raise NotImplementedError

    def lasts_at(self, time):
        return self.begins <= time <= self.ends + self.recovery

    def __str__(self):
        return f"{self.name} on day {self.begins // DAY}"


class ProviderDown(Trouble):
    name = "provider-down"
    unreachable = True
    recovery = 7 * HOUR  # the longest interval of queue.retry with its jitter, and the clock's next stop

    def __init__(self, plan, dice, mail_at):
        super().__init__(plan, dice, mail_at)
        self.provider = dice.choice(["google", "other"])

    def delays(self, provider):
        return provider == self.provider

    def begin(self, world):
        world.receivers[self.provider].down()

    def end(self, world):
        world.receivers[self.provider].up()


class ProviderDefers(ProviderDown):
    name = "provider-defers"
    unreachable = False

    def begin(self, world):
        world.receivers[self.provider].rules["rcpt"] = "451 4.3.0 Temporary system problem"

    def end(self, world):
        world.receivers[self.provider].rules["rcpt"] = world.at_rcpt


class AllCrash(Trouble):
    """Every process is killed after the day's mail, so a budget that was forgotten would be spent twice."""

    name = "all-crash"

    def __init__(self, plan, dice, mail_at):
        super().__init__(plan, dice, mail_at)
        self.begins = mail_at + HOUR // 2

    def begin(self, world):
        world.switch_off(world.machines)

    def end(self, world):
        world.switch_on(world.machines)


class MachineCrash(Trouble):
    name = "machine-crash"
    notifies = True

    def __init__(self, plan, dice, mail_at):
        super().__init__(plan, dice, mail_at)
        self.machine = dice.randrange(plan.nodes)

    @staticmethod
    def fits(plan):
        return plan.nodes >= 3

    def begin(self, world):
        world.switch_off([world.machines[self.machine]])

    def end(self, world):
        world.switch_on([world.machines[self.machine]])


TROUBLES = {trouble.name: trouble for trouble in (ProviderDown, ProviderDefers, AllCrash, MachineCrash)}
