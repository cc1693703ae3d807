"""kubernetes.md from top to bottom, as it is printed, on a real Kubernetes of one node (harness/kubernetes.py says what it lacks). The tests are
the steps of one story. Each queues mail that nobody takes yet; the last one wants all of it, once.

The image is built by the page's line, on a Debian from debootstrap under the name of debian:13-slim. That compiles Postrider. The result is kept in
build/kubernetes/image.tar; POSTRIDER_IMAGE names such a file to use instead, or a folder of programs to make one of. The previous
release is built from the history.

`-k runbook` runs only the accidents, `-k released` only the upgrades, and `-k test_git` only tenants and Secrets from Git."""
import base64
import itertools
import json
import os
import re
import subprocess
import threading
from contextlib import contextmanager

import pytest
import yaml

from harness import tls
from harness.admin import Admin
from harness.box import ROOT, VERSION, program
from harness.chart import HELMS
from harness.kubernetes import ADDRESS, KEPT, REGISTRY, ZONE, Node, debian, lacks
from harness.manual import block, blocks_of, inline, lines, shows, steps, text_of
from harness.released import RELEASES, unpack_sources
from harness.sink import Sink
from harness.smtp import Smtp, mail
from harness.wait import wait_until

pytestmark = [pytest.mark.soak, pytest.mark.deadline(3600), pytest.mark.skipif(bool(lacks()), reason=str(lacks()))]
PAGE = "kubernetes.md"
PREVIOUS = RELEASES[-1].name
IMAGE = f"{REGISTRY}/postrider:{VERSION}"
KUBECTL = "kubectl -n mail"
POSTRIDER = "kubectl postrider -n mail"


def printed(words):
    return [line.replace("REGISTRY", REGISTRY) for line in lines(PAGE, words)]


class Reader:
    """Has the page's my-values.yaml, and the sources in his folder."""

    def __init__(self, node, dovecot):
        self.node, self.run, self.until, self.dovecot = node, node.run, node.until, dovecot
        self.queued, self.unsure = {}, []  # id: recipient; failures
        self.run(f"ln -sfn {ROOT}/deploy deploy")
        self.first_values()
        self.set("backup.to", "/backups")
        self.set("backup.sharedClaim", "backups")
        self.set("fixedUser", False)
        self.set("podSecurityContext", {"runAsUser": 1000650000, "fsGroup": 1000650000})  # as OpenShift would choose them
        self.set("customers", yaml.safe_load(block(PAGE, "customers:"))["customers"])

    def first_values(self):
        self.values = yaml.safe_load(block(PAGE, "image: {repository").replace("REGISTRY", REGISTRY))
        self.set("scheduler.spreadNodes", False)
        self.set("config.queue.hold_time", "1m")  # for mail that was on its way when all pods ended
        for role in ("scheduler", "ingress", "deliverer"):  # to fit on two processors
            self.set(f"{role}.resources.requests.cpu", "100m")

    def set(self, path, value):
        *maps, last = path.split(".")
        at = self.values
        for name in maps:
            at = at.setdefault(name, {})
        at[last] = value
        self.node.write("home/my-values.yaml", self.values)

    def install(self):
        """Once."""
        if self.run("kubectl get namespace mail", check=False).returncode == 0:
            return
        namespace, *others = printed("create namespace")
        self.run(namespace)
        self.offer_dovecot()
        self.node.share("mail", "backups")
        for line in others:
            said = self.run(line)
        assert "Succeeded" in said.stdout

    def dkim_records(self):
        return re.findall(r"p=[\w+/]{40}", self.run(printed("get secret wiki-mail")[1]).stdout)

    def lose_volumes(self, *numbers):
        for line in printed("--wait=false"):
            self.run(re.sub(r"(\S+-)1\b", lambda name: " ".join(f"{name[1]}{n}" for n in numbers), line))

    def upgrade(self, more="", **kw):
        return self.run(f"{printed('--for=delete')[0]} {more}", **kw)

    def get(self, what):
        return json.loads(self.run(f"{KUBECTL} get {what} -o json").stdout)

    def pods(self, roles="scheduler,ingress,deliverer"):
        """Name: what is different after any restart."""
        return {p["metadata"]["name"]: (p["metadata"]["uid"], [c["restartCount"] for c in p["status"].get("containerStatuses", [])])
                for p in self.get(f"pods -l 'app.kubernetes.io/component in ({roles})'")["items"] if "deletionTimestamp" not in p["metadata"]}

    def smtp(self, port=25):
        address = self.get("service postrider-ingress")["spec"]["clusterIP"]
        return self.node.inside(lambda: Smtp((address, port), timeout=120))

    def send(self):
        with wait_until(self.smtp, 120, "the Service of the ingress", poll=1) as c:
            for _ in range(24):
                rcpt = f"r{len(self.queued)}@example.com"
                self.queued[c.message("s@src.example", rcpt, mail(rcpt, to=rcpt))] = rcpt

    @contextmanager
    def sending(self):
        """A message each second, and none may be refused."""
        address, done, before = self.get("service postrider-ingress")["spec"]["clusterIP"], threading.Event(), len(self.queued)

        def send():
            while not done.wait(1):
                rcpt = f"r{len(self.queued)}-{len(self.unsure)}@example.com"
                try:
                    with Smtp((address, 25), timeout=120) as c:
                        self.queued[c.message("s@src.example", rcpt, mail(rcpt, to=rcpt))] = rcpt
                except (OSError, AssertionError) as e:
                    self.unsure.append(f"{rcpt}: {e}")
        thread = threading.Thread(target=self.node.inside, args=(send,))
        thread.start()
        try:
            yield
        finally:
            done.set()
            thread.join()
        assert len(self.queued) > before and not self.unsure, self.unsure

    def cluster(self):
        token = base64.b64decode(self.get("secret postrider-keys")["data"]["admin.token"]).decode()
        address = self.get("pod postrider-scheduler-0")["status"].get("podIP")
        assert address
        return self.node.inside(lambda: Admin(f"{address}:7104", token=token).get("/api/v1/cluster"))

    def is_whole(self, schedulers):
        """So many are ready and are the members, each shard has all its replicas, and the queue has what was sent."""
        def whole():
            c = self.cluster()
            assert sorted(m["name"] for m in c["members"]) == [f"postrider-scheduler-{n}" for n in range(schedulers)], c["members"]
            assert c["shards"] and all(s["current"] == s["wanted"] and not s["moving"] for s in c["shards"]), c["shards"]
            assert set(self.run(f"{POSTRIDER} queue list --limit 10000 -o name").stdout.split()) == set(self.queued)
            return True
        self.until(f"{KUBECTL} rollout status statefulset/postrider-scheduler --timeout 20s", 600)
        wait_until(whole, 600, f"{schedulers} schedulers with all mail", poll=3)

    def may_evict(self, number):
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": f"postrider-scheduler-{number}"}}
        r = self.run(f"kubectl create --raw '/api/v1/namespaces/mail/pods/postrider-scheduler-{number}/eviction?dryRun=All' -f -",
                     stdin=json.dumps(eviction), check=False)
        assert r.returncode == 0 or "disruption budget" in r.stderr, r.stderr
        return r.returncode == 0

    def offer_dovecot(self):
        self.node.create({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "dovecot", "namespace": "mail"}, "spec": {"ports": [{"port": 24}]}},
                         {"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4", "endpoints": [{"addresses": [ADDRESS]}],
                          "ports": [{"name": "", "port": 24}],
                          "metadata": {"name": "dovecot", "namespace": "mail", "labels": {"kubernetes.io/service-name": "dovecot"}}})

    def take_all_mail(self):
        sent, self.queued, before = self.queued, {}, len(self.dovecot.all())
        full = dict(self.dovecot.rules)
        self.dovecot.rules.clear()
        wait_until(lambda: self.run(f"{POSTRIDER} queue flush") and len(self.dovecot.all()) >= before + len(sent), 300, "all mail", poll=5)
        self.is_whole(len(self.pods("scheduler")))
        assert sorted(rcpt for t in self.dovecot.all()[before:] for rcpt in t.rcpts) == sorted(sent.values())
        self.dovecot.rules.update(full)
        self.run("kubectl delete namespace mail")


@pytest.fixture(scope="module")
def node():
    n = Node()
    yield n
    n.close()


def image_of(node, programs, name):
    """As the Dockerfile's last stage."""
    root = f"{node.dir}/root-{name.rpartition(':')[2]}"
    subprocess.run([f"{ROOT}/deploy/container/rootfs.sh", programs, root], check=True)
    with open(f"{ROOT}/deploy/container/Dockerfile", encoding="utf-8") as f:
        user, env = re.findall(r"^(?:USER|ENV) (.*)", f.read(), re.M)
    node.run(f"tar -c -C {root} . | podman import -c 'USER {user}' {' '.join(f'-c ENV={e}' for e in env.split())} - {name}")


@pytest.fixture(scope="module")
def image(node):
    if os.path.isdir(os.environ.get("POSTRIDER_IMAGE", "")):
        image_of(node, os.environ["POSTRIDER_IMAGE"], IMAGE)
    elif os.environ.get("POSTRIDER_IMAGE"):
        node.run(f"podman load -i {os.path.abspath(os.environ['POSTRIDER_IMAGE'])}")
    else:
        node.run(f"tar -c -C {debian()} --exclude './var/lib/apt/lists/*' . | podman import - docker.io/library/debian:13-slim")
        node.run(printed("podman push")[0], cwd=ROOT, online=True)
        node.run(f"rm -f {KEPT}/image.tar && podman save -o {KEPT}/image.tar {IMAGE}")


@pytest.fixture(scope="module")
def story(node, image):
    node.start()
    node.run(printed("podman push")[1])
    dovecot = node.inside(lambda: Sink(ADDRESS, 24, lmtp=True, rules={"eod": "452 4.2.2 mailbox full"}))
    yield Reader(node, dovecot)
    dovecot.close()


@pytest.fixture
def reader(story, request):
    """A step that fails ends the story."""
    if getattr(story, "failed", None):
        pytest.skip(f"{story.failed} has failed")
    failures = request.session.testsfailed
    yield story
    if request.session.testsfailed > failures:
        story.failed = request.node.name
        print(story.run(f"{KUBECTL} get pods,pvc; {POSTRIDER} cluster status; {KUBECTL} logs --prefix -l app.kubernetes.io/name=postrider", check=False).stdout)


@pytest.fixture
def installed(reader):
    reader.install()


def test_first_cluster(reader):
    page = "first-cluster.md"
    assert lines(page, "podman push") == lines(PAGE, "podman push")
    small = "".join(f",{role}.resources.requests.cpu=100m" for role in ("scheduler", "ingress", "deliverer"))
    for line, shown in (step for _, text in blocks_of(page) for step in steps(text)):
        said = reader.run(line.replace("REGISTRY", REGISTRY).replace("replicas=3", "replicas=3" + small) + " 2>&1").stdout
        assert shows(shown, said), f"{line}\n{said}"
    reader.run("kubectl delete namespace mail")


def test_begin(reader, installed):
    reader.send()
    reader.is_whole(3)
    assert {m["zone"] for m in reader.cluster()["members"]} == {ZONE}
    for line in (inline(PAGE, f"{POSTRIDER} status"), inline(PAGE, f"{KUBECTL} exec postrider-scheduler-0 -- postrider status")):
        assert reader.run(line).stderr == ""
    assert "good     listener" in reader.run(f"{POSTRIDER} doctor", check=False).stdout
    alias, = (line for line in lines("observing.md", "alias prod") if line.startswith("alias lab"))
    reader.run(f"kubectl config set-context lab --cluster test --user admin; shopt -s expand_aliases\n{alias}\nlab status")


def test_template_gives_what_is_installed(reader, installed):
    rendered = reader.run("helm -n mail template postrider deploy/helm/postrider -f my-values.yaml").stdout
    stored = reader.run("helm -n mail get manifest postrider; helm -n mail get hooks postrider").stdout
    first, second = (sorted(json.dumps(d, sort_keys=True) for d in yaml.safe_load_all(text) if d) for text in (rendered, stored))
    assert first == second
    assert not reader.get("role,rolebinding,serviceaccount -l app.kubernetes.io/component=keys")["items"]


def test_a_tenant_submits(reader, installed):
    reader.run(KUBECTL + " create secret tls tls --cert {} --key {}".format(*tls.make(reader.node.home, "mail.example.com")))
    reader.set("ingress.tls.secretName", "tls")
    reader.set("ingress.submission", True)
    reader.upgrade()
    reader.run(printed("create namespace")[2])
    secret, = set(re.findall(r"pr_\w+", reader.run(printed("get secret wiki-mail")[0]).stdout))
    with wait_until(lambda: reader.smtp(587), 120, "port 587", poll=1) as c:
        c.starttls()
        c.ehlo()
        c.expect("AUTH PLAIN " + base64.b64encode(f"\0wiki\0{secret}".encode()).decode(), 235)
    reader.is_whole(3)


def test_submission_and_signatures(reader):
    with open(f"{ROOT}/deploy/helm/examples/dkim.yaml", encoding="utf-8") as f:
        text = f.read()
    for line in re.findall(r"^#   (.*)", text, re.M):
        reader.run(re.sub("^postrider", program("postrider"), line))
    reader.run(f"{program('postrider')} passwd set --file users anna@example.com", stdin="some words\n")
    reader.run(f"{KUBECTL} create secret generic users --from-file=users")
    signing = yaml.safe_load(text)
    reader.values["config"].update(signing.pop("config"))
    reader.values.update(signing)
    reader.set("ingress.usersSecret", "users")
    reader.upgrade()
    reader.run(printed("create namespace")[2])
    assert "2026-11._domainkey.example.com" in reader.run(inline(PAGE, f"{KUBECTL} exec postrider-scheduler-0 -- postrider dkim")).stdout
    with wait_until(lambda: reader.smtp(587), 120, "port 587", poll=1) as c:
        c.starttls()
        c.ehlo()
        c.expect("AUTH PLAIN " + base64.b64encode(b"\0anna@example.com\0some words").decode(), 235)
        reader.queued[c.message("anna@example.com", "signed@example.com", mail(sender="anna@example.com"))] = "signed@example.com"
    wait_until(lambda: any(b"DKIM-Signature:" in t.header for t in reader.dovecot.all(accepted=False)), 120, "a signature")


def test_settings_change_without_a_restart(reader):
    def announces():
        with reader.smtp() as c:
            return c.extensions["SIZE"] == [str(7 << 20)]
    before = reader.pods()
    reader.set("config.ingress.limits.message_size", "7MiB")
    reader.upgrade()
    wait_until(announces, 180, "the new size", poll=2)
    assert reader.pods() == before


def test_the_job_refuses_a_wrong_configuration(reader):
    before = reader.get("configmap postrider")["data"]
    r = reader.upgrade("--set config.ingress.trusted_networks={10.0.0.0/33}", check=False)
    assert r.returncode != 0 and reader.get("configmap postrider")["data"] == before
    assert "10.0.0.0/33" in r.stdout + r.stderr or reader.run("helm version --short").stdout.startswith("v3")
    assert "10.0.0.0/33" in reader.run(inline(PAGE, f"{KUBECTL} logs job/postrider-upgrade")).stdout


def test_a_scheduler_goes(reader):
    reader.run(f"{KUBECTL} delete pod postrider-scheduler-0")
    reader.send()
    reader.is_whole(3)


def test_from_three_to_six(reader):
    before = reader.pods()
    with reader.sending():
        for line in printed("scale statefulset"):
            reader.run(line)
    reader.send()
    reader.is_whole(6)
    assert before.items() < reader.pods().items() and all(m["leads"] > 0 for m in reader.cluster()["members"])


def test_from_six_to_three(reader):
    upgrade, wait = printed("--for=delete")
    before = reader.pods()
    with reader.sending():
        reader.run(upgrade + ("" if reader.run("helm version --short").stdout.startswith("v3") else " --force-conflicts"))
        reader.run(wait)
    assert len(reader.cluster()["members"]) == 3
    reader.is_whole(3)
    assert reader.pods().items() < before.items()


def test_a_member_without_a_pod_stops_evictions(reader):
    """The fourth scheduler comes back with its old volume. It is killed before it can leave, and scaling up again repairs that."""
    scale = printed("scale statefulset")[0].removesuffix("6")
    reader.run(scale + "4")
    reader.is_whole(4)
    wait_until(lambda: reader.may_evict(0), 120, "an eviction is allowed", poll=2)
    pod = reader.get("pod postrider-scheduler-3")["status"]["containerStatuses"][0]["containerID"].removeprefix("containerd://")
    reader.run(f"ctr -n k8s.io task kill --signal STOP {pod} && {scale}3 && {KUBECTL} wait --for=jsonpath={{.metadata.deletionTimestamp}} pod/postrider-scheduler-3")
    reader.run(f"ctr -n k8s.io task kill --signal KILL {pod} && {KUBECTL} wait --for=delete --timeout=2m pod/postrider-scheduler-3")
    wait_until(lambda: reader.get("pdb postrider-scheduler")["status"]["currentHealthy"] < 2, 120, "two are not ready", poll=2)
    assert not any(reader.may_evict(n) for n in range(3))
    reader.send()
    reader.run(scale + "4")
    reader.is_whole(4)
    reader.run(f"{scale}3 && {KUBECTL} wait --for=delete --timeout=10m pod/postrider-scheduler-3")
    reader.is_whole(3)


def test_runbook_a_volume_is_lost(reader, installed):
    reader.send()
    before = reader.get("pvc data-postrider-scheduler-1")["spec"]["volumeName"]
    reader.lose_volumes(1)
    reader.send()
    reader.is_whole(3)
    assert reader.get("pvc data-postrider-scheduler-1")["spec"]["volumeName"] != before


def test_larger_volumes(reader):
    patch, delete, upgrade = printed("patch pvc")
    before = reader.pods()
    reader.set("scheduler.storage.size", "50Gi")
    for line in (*(patch.replace("scheduler-0", f"scheduler-{n}") for n in range(3)), delete, upgrade):
        reader.run(line)
    reader.is_whole(3)
    assert reader.pods() == before
    claim, = reader.get("statefulset postrider-scheduler")["spec"]["volumeClaimTemplates"]
    assert claim["spec"]["resources"] == reader.get("pvc data-postrider-scheduler-2")["spec"]["resources"] == {"requests": {"storage": "50Gi"}}


def test_a_new_version(reader):
    before = reader.pods()
    reader.run(f"podman push {IMAGE} {IMAGE}-next")
    reader.set("image.tag", VERSION + "-next")
    reader.upgrade()
    reader.send()
    reader.run(printed("create namespace")[2])
    reader.is_whole(3)
    assert not [name for name, pod in reader.pods().items() if before.get(name) == pod]


def test_runbook_a_majority_of_the_volumes_is_gone(reader, installed):
    reader.send()
    reader.is_whole(3)
    records = reader.dkim_records()
    reader.lose_volumes(0, 1)
    reader.until(f"{KUBECTL} wait --for=jsonpath={{.status.phase}}=Running pod/postrider-scheduler-0 pod/postrider-scheduler-1")
    look, recover = printed("shard recover")
    reader.until(look)
    reader.run(recover)
    reader.is_whole(3)
    reader.send()
    assert reader.dkim_records() == records != []


def restore(reader):
    install, rollout, report, resume = printed("backup.restore=true")
    for line in (install, rollout):
        reader.run(line)
    assert "dest resume" in reader.run(report).stdout
    reader.run(resume)
    reader.upgrade()
    reader.is_whole(3)
    reader.send()


def test_runbook_the_last_volume_is_given_up(reader, installed):
    reader.send()
    reader.is_whole(3)
    records = reader.dkim_records()
    reader.lose_volumes(0, 1)
    reader.until(f"{KUBECTL} wait --for=jsonpath={{.status.phase}}=Running pod/postrider-scheduler-0 pod/postrider-scheduler-1")
    reader.run(inline(PAGE, f"{POSTRIDER} --pod postrider-scheduler-2 backup now"))
    for line in printed("delete pvc -l"):
        reader.run(line)
    restore(reader)
    assert reader.dkim_records() == records != []


def test_runbook_only_the_backup_and_the_secret_are_left(reader, installed):
    reader.send()
    records = reader.dkim_records()
    for line in printed("backup list"):
        reader.run(line)
    theirs = [name for name in ("tls", "users", "dkim") if reader.run(f"{KUBECTL} get secret {name} -o yaml >{name}.yaml", check=False).returncode == 0]
    reader.run("kubectl delete namespace mail && kubectl create namespace mail")
    reader.offer_dovecot()
    reader.node.share("mail", "backups")
    reader.run(inline(PAGE, f"{KUBECTL} create -f") + "".join(f" -f {name}.yaml" for name in theirs))
    restore(reader)
    assert reader.dkim_records() == records != []


def test_uninstall_and_install_again(reader):
    reader.run("helm -n mail uninstall postrider --wait --cascade foreground")
    assert not reader.pods()
    for line in printed("create namespace")[1:]:
        reader.run(line)
    reader.is_whole(3)


def test_all_mail_of_the_runbooks_arrives_once(reader):
    reader.take_all_mail()


def unpack_release(reader):
    unpack_sources(PREVIOUS, f"{reader.node.home}/{PREVIOUS}", "deploy")


@pytest.mark.parametrize("helm", HELMS, ids=[os.path.basename(h) for h in HELMS])
def test_released_keeps_its_size_and_secret_with_each_helm(reader, helm):
    """No pod runs: there is no such image."""
    namespace = os.path.basename(helm)
    kubectl, helm = f"kubectl -n {namespace}", f"{helm} -n {namespace}"

    def look():
        return reader.run(kubectl + " get secret/postrider-keys statefulset/postrider-scheduler -o jsonpath='{..data} {..spec.replicas}'").stdout
    unpack_release(reader)
    reader.run(f"{helm} install postrider {PREVIOUS}/deploy/helm/postrider --create-namespace --no-hooks --set scheduler.autoscaling.enabled=true")
    reader.run(f"{kubectl} create secret generic postrider-keys --from-literal admin.token=in-place-of-the-job")
    reader.run(f"{kubectl} scale statefulset postrider-scheduler --replicas 5")
    before = look()
    reader.run(f"{helm} upgrade postrider deploy/helm/postrider --reuse-values --no-hooks")
    assert look() == before
    reader.run(f"{kubectl} scale statefulset postrider-scheduler --replicas 3 && {helm} rollback postrider 1 --no-hooks")
    reader.run(f"kubectl delete namespace {namespace} --wait=false")


def install_release(reader, bus_keys):
    """With its chart and its programs. Returns the line that upgrades with them."""
    version = PREVIOUS
    unpack_release(reader)
    if not os.path.exists(f"{reader.node.home}/{version}/bin"):
        subprocess.run([f"{ROOT}/tests/released/build.sh", version, f"{KEPT}/{version}"], check=True)
        # The image has a fifth program, which the chart does not run.
        reader.run(f"cp -r {KEPT}/{version}/bin {version}/bin && cd {version}/bin && ln -f postrider postrider-node")
        image_of(reader.node, f"{reader.node.home}/{version}/bin", f"{REGISTRY}/postrider:{version}")
        reader.run(f"podman push {REGISTRY}/postrider:{version}")
    namespace, install, rollout, _ = printed("create namespace")
    reader.first_values()
    reader.set("config.written_for", version)
    reader.set("backup.enabled", not bus_keys)
    reader.run(namespace + (f" && {version}/deploy/helm/make-keys.sh postrider | {KUBECTL} create -f -" if bus_keys else ""))
    install = install.replace("deploy/", f"{version}/deploy/") + f" --set image.tag={version} && {rollout}"
    reader.run(install)
    reader.offer_dovecot()
    reader.send()
    return install.replace(" install ", " upgrade ")


def upgrade_release(reader):
    before = reader.get("secret postrider-keys")["data"]
    with reader.sending():
        reader.upgrade()
        reader.run(printed("create namespace")[2])
    assert reader.get("secret postrider-keys")["data"] == before
    reader.is_whole(3)


def test_released_with_bus_keys_takes_the_step_upgrades_and_grows(reader):
    upgrade_in_place = install_release(reader, bus_keys=True)
    refused = reader.run("helm -n mail upgrade postrider deploy/helm/postrider -f my-values.yaml", check=False)
    assert refused.returncode != 0 and "keys.joinSecrets: true" in refused.stdout + refused.stderr
    reader.set("keys.joinSecrets", True)
    with reader.sending():
        reader.run(upgrade_in_place)
    upgrade_release(reader)
    with reader.sending():
        for line in printed("scale statefulset"):
            reader.run(line)
    reader.is_whole(6)
    reader.send()
    reader.take_all_mail()


def test_released_goes_back_upgrades_and_restores_from_its_cron_job(reader):
    install_release(reader, bus_keys=False)
    upgrade_release(reader)
    with reader.sending():
        reader.run("helm -n mail rollback postrider 1 && " + printed("create namespace")[2])
    reader.is_whole(3)
    del reader.values["config"]["written_for"]
    reader.set("customers", yaml.safe_load(block(PAGE, "customers:"))["customers"])
    reader.upgrade("--wait --timeout 10m")
    reader.is_whole(3)
    records = reader.dkim_records()

    reader.lose_volumes(0, 1)
    for line in re.sub(r"\|\n", "|", "\n".join(printed("create job last") + printed("delete pvc -l"))).splitlines():
        reader.run(line)
    install, rollout, _, resume = printed("backup.restore=true")
    for line in (f"{install} {inline(PAGE, '--set scheduler.replicas')}", rollout, inline(PAGE, f"{POSTRIDER} secrets import"), resume):
        reader.run(line)
    reader.upgrade()
    reader.is_whole(3)
    assert reader.dkim_records() == records != []
    assert reader.run(f"{POSTRIDER} status", check=False).stdout.count("master_key_missing") == 0
    reader.take_all_mail()


class Git:
    """A release of one pod for each role in the namespace `git`, with the page's tenant. Its other Secrets are in the release."""

    KUBECTL, HELM = "kubectl -n git", "helm -n git"

    def __init__(self, reader):
        self.reader, self.run = reader, reader.run
        self.own = self.run(re.search("`(echo pr_.*?)`", text_of("tenants.md"))[1].replace("wiki/app", "wiki/own")).stdout.strip()
        reader.first_values()
        for role in ("scheduler", "ingress", "deliverer"):
            reader.set(f"{role}.replicas", 1)
        reader.set("scheduler.shards", 1)
        reader.set("customers", yaml.safe_load(block(PAGE, "customers:"))["customers"])
        self.wiki, = reader.values["customers"]["tenants"]
        self.wiki["rate"] = "100/min"
        self.wiki["credentials"].append({"label": "own", "secretRef": {"name": "ours", "key": "own"}})
        self.files = {"own": self.own}
        reader.set("extraObjects", [{"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "ours"}, "stringData": self.files}])
        reader.set("secretMounts", {"ours": "ours"})
        self.add_key("first")
        self.run("kubectl create namespace git")

    def add_key(self, name):
        self.files[name] = name * 10
        self.reader.set("config.feedback.keys", [{"secret": f"file:/etc/postrider/ours/{name}"}])

    def upgrade(self, **kw):
        return self.run(f"{self.HELM} upgrade --install postrider deploy/helm/postrider -f my-values.yaml", **kw)

    def sync(self):
        """In the order of Argo CD, which also runs the hooks of an upgrade at first, and waits for each."""
        def wave(d):
            notes = d["metadata"].get("annotations", {})
            events = notes.get("helm.sh/hook", "")
            return "post-" in events, "pre-" not in events, int(notes.get("helm.sh/hook-weight", 0))
        text = self.run(f"{self.HELM} template postrider deploy/helm/postrider -f my-values.yaml --skip-tests").stdout
        for _, objects in itertools.groupby(sorted(filter(None, yaml.safe_load_all(text)), key=wave), wave):
            objects = list(objects)
            self.run(f"{self.KUBECTL} apply -f -", stdin=yaml.safe_dump_all(objects))
            for job in (d["metadata"]["name"] for d in objects if d["kind"] == "Job"):
                self.run(f"{self.KUBECTL} wait --for=condition=complete --timeout 5m job/{job} || {{ {self.KUBECTL} logs job/{job}; false; }}")

    def made(self):
        return self.run(printed("get secret wiki-mail")[0].replace("-n mail", "-n git")).stdout

    def rate_for(self, secret):
        """None: the secret is refused."""
        address = self.run(f"{self.KUBECTL} get pod postrider-scheduler-0 -o jsonpath='{{.status.podIP}}'").stdout
        status, body, _ = self.reader.node.inside(lambda: Admin(f"{address}:7104", token=secret).request("GET", "/api/v2/tenants/wiki"))
        assert status in (200, 401), body
        return json.loads(body)["rate"] if status == 200 else None


def test_git_a_first_sync_brings_its_secrets(reader):
    git = Git(reader)
    git.sync()
    assert git.rate_for(git.made()) == git.rate_for(git.own) == "100/min"
    reader.run("kubectl delete namespace git")


def test_git_each_revision_applies_its_tenants(reader):
    git = Git(reader)
    git.upgrade()
    made = git.made()
    assert git.rate_for(made) == git.rate_for(git.own) == "100/min"

    git.wiki["rate"], git.files["own"] = "1/min", git.own[:20] + "0123456789" * 4
    git.add_key("second")
    git.upgrade()
    assert git.rate_for(made) == git.rate_for(git.files["own"]) == "1/min" and git.rate_for(git.own) is None
    reader.run(f"{git.HELM} rollback postrider 1")
    assert git.rate_for(made) == git.rate_for(git.own) == "100/min" and git.rate_for(git.files["own"]) is None

    reader.set("customers.tenants", [])
    assert git.upgrade(check=False).returncode != 0 and git.rate_for(made) == "100/min"
    said = reader.run(inline(PAGE, f"{KUBECTL} logs job/postrider-customers").replace("-n mail", "-n git")).stdout
    assert "wiki/app" in said and "customers.allowDelete" in said
    reader.set("customers.allowDelete", True)
    git.upgrade()
    assert git.rate_for(made) is None
    reader.run("kubectl delete namespace git")


def test_the_demo(reader):
    for line in printed("create namespace"):
        said = reader.run(line.replace("-n mail", "-n demo").replace("namespace mail", "namespace demo").replace(
            "my-values.yaml", f"deploy/helm/examples/demo.yaml --set image.repository={REGISTRY}/postrider"))
    assert "Succeeded" in said.stdout
    reader.run("kubectl delete namespace demo")


def test_rendered_and_applied(reader):
    """Twice, as after each commit."""
    reader.first_values()
    reader.set("scheduler.autoscaling.enabled", True)
    namespace, apply = printed("--skip-tests")
    for line in (namespace, apply):
        reader.run(line)
    reader.run("kubectl -n postrider wait --for=condition=Available --timeout 10m deployment --all && kubectl postrider -n postrider wait quorum-plus-one")

    def look():
        found = json.loads(reader.run("kubectl -n postrider get secret,statefulset,deployment -o json").stdout)["items"]
        return {(item["kind"], item["metadata"]["name"]): item.get("spec", item.get("data")) for item in found}

    before = look()
    reader.run(apply)
    assert look() == before
    reader.run("kubectl delete namespace postrider")


def test_kustomize(reader):
    """With the image in an overlay."""
    reader.node.write("home/overlay/kustomization.yaml", {"resources": ["../kustomize/one-node"],
                                                          "images": [{"name": "postrider", "newName": f"{REGISTRY}/postrider"}]})
    reader.run(printed("--skip-tests")[0])
    reader.run(f"cp -r deploy/kustomize . && {inline(PAGE, 'kubectl apply -k')} --dry-run=server && kubectl apply -k overlay")
    reader.run("kubectl -n postrider wait --for=condition=Available --timeout 10m deployment --all && kubectl postrider -n postrider status")
