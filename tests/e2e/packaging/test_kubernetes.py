"""kubernetes.md from top to bottom, as it is printed, on a real Kubernetes of one node (harness/kubernetes.py says what it lacks). The tests are
the steps of one story. Each queues mail that nobody takes yet; the last one wants all of it, once.

The image is built by the page's line, on a Debian from debootstrap under the name of debian:12-slim. That compiles Postrider. The result is kept in
build/kubernetes/image.tar; POSTRIDER_IMAGE names such a file to use instead. The upgrade of a release of 0.2.0 needs POSTRIDER_OLD_IMAGE, a
file with an earlier version as localhost:5000/postrider:old."""
import base64
import json
import os
import re
import threading
from contextlib import contextmanager

import pytest
import yaml

from harness import tls
from harness.admin import Admin
from harness.box import ROOT, VERSION, program
from harness.kubernetes import ADDRESS, KEPT, REGISTRY, ZONE, Node, debian, lacks
from harness.manual import block, lines, text_of
from harness.sink import Sink
from harness.smtp import Smtp, mail
from harness.wait import wait_until

pytestmark = [pytest.mark.soak, pytest.mark.deadline(3600), pytest.mark.skipif(bool(lacks()), reason=str(lacks()))]
PAGE = "kubernetes.md"
IMAGE = f"{REGISTRY}/postrider:{VERSION}"
KUBECTL = "kubectl -n mail"
POSTRIDER = "kubectl postrider -n mail"


def printed(words):
    return [line.replace("REGISTRY", REGISTRY) for line in lines(PAGE, words)]


def inline(begin):
    """The one command within the text that begins so."""
    found, = {" ".join(c.split()) for c in re.findall(f"`({re.escape(begin)}[^`]*)`", text_of(PAGE))}
    return found


class Reader:
    """Has the page's my-values.yaml, and the sources in his folder."""

    def __init__(self, node, dovecot):
        self.node, self.run, self.until, self.dovecot = node, node.run, node.until, dovecot
        self.queued, self.unsure = {}, []  # id: recipient; failures
        self.run(f"ln -sfn {ROOT}/deploy deploy")
        self.first_values()

    def first_values(self):
        self.values = yaml.safe_load(block(PAGE, "image: {repository").replace("REGISTRY", REGISTRY))
        self.set("scheduler.spreadNodes", False)
        self.set("backup.enabled", True)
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


@pytest.fixture(scope="module")
def image(node):
    if os.environ.get("POSTRIDER_IMAGE"):
        node.run(f"podman load -i {os.path.abspath(os.environ['POSTRIDER_IMAGE'])}")
    else:
        node.run(f"tar -c -C {debian()} --exclude './var/lib/apt/lists/*' . | podman import - docker.io/library/debian:12-slim")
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


def test_begin(reader):
    for line in printed("create namespace"):
        said = reader.run(line)
    assert "Succeeded" in said.stdout
    reader.offer_dovecot()
    reader.send()
    reader.is_whole(3)
    assert {m["zone"] for m in reader.cluster()["members"]} == {ZONE}
    for line in (inline("kubectl postrider"), inline(f"{KUBECTL} exec postrider-scheduler-0 -- postrider status")):
        assert reader.run(line).stderr == ""
    alias, = (line for line in lines("observing.md", "alias prod") if line.startswith("alias lab"))
    reader.run(f"kubectl config set-context lab --cluster test --user admin; shopt -s expand_aliases\n{alias}\nlab status")


def test_submission_and_signatures(reader):
    with open(f"{ROOT}/deploy/helm/examples/dkim.yaml", encoding="utf-8") as f:
        text = f.read()
    for line in re.findall(r"^#   (.*)", text, re.M):
        reader.run(re.sub("^postrider", program("postrider"), line))
    reader.run(f"{program('postrider')} passwd set --file users anna@example.com", stdin="some words\n")
    reader.run(f"{KUBECTL} create secret generic users --from-file=users")
    reader.run(KUBECTL + " create secret tls tls --cert {} --key {}".format(*tls.make(reader.node.home, "mail.example.com")))
    signing = yaml.safe_load(text)
    reader.values["config"].update(signing.pop("config"))
    reader.values.update(signing)
    reader.set("ingress.tls.secretName", "tls")
    reader.set("ingress.usersSecret", "users")
    reader.upgrade()
    reader.run(printed("create namespace")[2])
    assert "2026-11._domainkey.example.com" in reader.run(inline(f"{KUBECTL} exec postrider-scheduler-0 -- postrider dkim")).stdout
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
    assert "10.0.0.0/33" in reader.run(inline(f"{KUBECTL} logs job")).stdout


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


def test_a_volume_is_lost(reader):
    before = reader.get("pvc data-postrider-scheduler-1")["spec"]["volumeName"]
    for line in printed("--wait=false"):
        reader.run(line)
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


def test_a_majority_of_the_volumes_is_gone(reader):
    reader.send()
    for line in printed("--wait=false"):
        reader.run(re.sub(r"\S+-1\b", lambda name: f"{name[0]} {name[0][:-1]}0", line))
    *_, restore = steps = re.sub(r"\|\n", "|", "\n".join(printed("create job last"))).splitlines()
    for line in steps:
        reader.run(line)
    reader.is_whole(1)
    reader.run(restore.partition(" --set")[0])
    reader.is_whole(3)
    reader.send()


def test_uninstall_and_install_again(reader):
    reader.run("helm -n mail uninstall postrider --wait --cascade foreground")
    assert not reader.pods()
    for line in printed("create namespace")[1:]:
        reader.run(line)
    reader.is_whole(3)


def test_all_mail_arrives_once(reader):
    reader.take_all_mail()


@pytest.mark.skipif(not os.environ.get("POSTRIDER_OLD_IMAGE"), reason="needs POSTRIDER_OLD_IMAGE")
def test_a_release_of_0_2_0_upgrades_and_grows(reader):
    with open(f"{ROOT}/tests/released/0.2.0/release.json", encoding="utf-8") as f:
        commit = json.load(f)["commit"]
    reader.run(f"mkdir old && git -C {ROOT} archive {commit} deploy | tar -x -C old")
    reader.run(f"podman load -i {os.path.abspath(os.environ['POSTRIDER_OLD_IMAGE'])} && podman push {REGISTRY}/postrider:old")
    namespace, install, rollout, _ = printed("create namespace")
    reader.first_values()
    reader.run(f"{namespace} && old/deploy/helm/make-keys.sh postrider | {KUBECTL} create -f -")
    reader.run(install.replace("deploy/", "old/deploy/") + f" --set image.tag=old && {rollout}")
    reader.offer_dovecot()
    reader.send()
    with reader.sending():
        reader.upgrade()
        reader.run(rollout)
        for line in printed("scale statefulset"):
            reader.run(line)
    reader.is_whole(6)
    reader.send()
    reader.take_all_mail()


def test_the_demo(reader):
    for line in printed("create namespace"):
        said = reader.run(line.replace("-n mail", "-n demo").replace("namespace mail", "namespace demo").replace(
            "my-values.yaml", f"deploy/helm/examples/demo.yaml --set image.repository={REGISTRY}/postrider"))
    assert "Succeeded" in said.stdout
    reader.run("kubectl delete namespace demo")


def test_without_helm(reader):
    """With the image in an overlay."""
    reader.node.write("home/overlay/kustomization.yaml", {"resources": ["../kustomize/one-node"],
                                                          "images": [{"name": "postrider", "newName": f"{REGISTRY}/postrider"}]})
    for line in printed("make-keys.sh"):
        reader.run(line)
    reader.run(f"cp -r deploy/kustomize . && {inline('kubectl apply -k')} --dry-run=server && kubectl apply -k overlay")
    reader.run("kubectl -n postrider wait --for=condition=Available --timeout 10m deployment --all && kubectl postrider -n postrider status")
