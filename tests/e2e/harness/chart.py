"""The Helm chart: rendered, and its pods as processes on this machine."""
import base64
import glob
import os
import re
import shutil
import subprocess

import yaml

from .admin import Admin
from .box import BIN, ROOT, Process, program, root_option, sanitizer_env
from .kube_secrets import serve_secrets
from .ports import free_port
from .smtp import Smtp, mail
from .stateful_set import StatefulSet
from .texts import replaced
from .wait import wait_until

CHART = f"{ROOT}/deploy/helm/postrider"
HELMS = sorted(glob.glob(f"{ROOT}/build/tools/helm-[0-9]"))  # versions 3 and 4
HELM = HELMS[0] if HELMS else None


def helm(*args, values=None, program=HELM):
    return subprocess.run([program, *args, "-f", "-"], input=yaml.safe_dump(values or {}), capture_output=True, text=True, timeout=60)


def render(values=None, *args, program=HELM, chart=CHART):
    r = helm("template", "mail", chart, "--namespace", "post", *args, values=values, program=program)
    assert r.returncode == 0, r.stderr
    return [d for d in yaml.load_all(r.stdout, yaml.CSafeLoader) if d]


def notes(values, folder):
    """`helm template` leaves the notes out, so a copy of the chart makes them an object."""
    chart = shutil.copytree(CHART, folder / "chart", dirs_exist_ok=True)
    text = (chart / "templates/NOTES.txt").read_text()
    (chart / "templates/notes.yaml").write_text('{{ define "notes" }}' + text + '{{ end }}notes: {{ include "notes" . | quote }}')
    r = helm("template", chart, "-s", "templates/notes.yaml", values=values)
    assert r.returncode == 0, r.stderr
    return yaml.safe_load(r.stdout)["notes"]


def pods(docs):
    """Name, labels, spec, names of claims of each kind of pod."""
    for d in docs:
        name = d["metadata"]["name"]
        if d["kind"] in ("StatefulSet", "Deployment"):
            claims = [c["metadata"]["name"] for c in d["spec"].get("volumeClaimTemplates", [])]
            yield name, d["spec"]["template"]["metadata"]["labels"], d["spec"]["template"]["spec"], claims
        elif d["kind"] in ("CronJob", "Job"):
            job = d["spec"]["jobTemplate"]["spec"] if d["kind"] == "CronJob" else d["spec"]
            yield name, job["template"]["metadata"]["labels"], job["template"]["spec"], []
        elif d["kind"] == "Pod":
            yield name, d["metadata"]["labels"], d["spec"], []


class Release:
    """Release `mail` in the namespace `post`. Each scheduler has an address of its own, 127.0.1.1 and up. Volumes are laid out as the kubelet
    does it: a ConfigMap's files are links through `..data`, which is exchanged when the ConfigMap changes."""

    FULL = "mail-postrider"
    SCHEDULERS = ["mail-postrider-scheduler-" + n for n in "012345"]

    def __init__(self, directory, values, chart=CHART, image=BIN, secret=None):
        """image: the folder of the programs that new pods run. secret: the release's Secret, if it is there already."""
        self.dir, self.chart, self.image = str(directory), chart, image
        hosts = [f"127.0.1.{i + 1}" for i in range(len(self.SCHEDULERS))]
        self.hosts = dict(zip(self.SCHEDULERS, hosts))
        self.bus, self.sink = self._five_ports(hosts), free_port()
        self.ports = {7104: self.bus + 3, 7105: free_port(), 7106: free_port(), 2525: free_port(), 2625: free_port()}
        self.set = StatefulSet(self.dir, "post", f"{self.FULL}-scheduler")
        self.maps, self.pods, self.versions = {}, {}, 0
        self.mounted = {}  # the files of each Secret of secretMounts
        self.secrets = serve_secrets(self.set)
        if secret:
            self.secrets[f"{self.FULL}-keys"] = secret
        self.apply(values)
        code, said = self.make_secret()
        assert code == 0, said

    @property
    def secret(self):
        return {k: base64.b64decode(v) for k, v in self.secrets[f"{self.FULL}-keys"]["data"].items()}

    def make_secret(self):
        """The first hook: exit code and what was said."""
        (container,) = self.specs[f"{self.FULL}-keys"]["containers"]
        words = [word.replace("kubernetes.default.svc", self.set.host) for word in container["command"][1:]]
        r = subprocess.run([program("postrider"), *words, "--dir", self.set.account], capture_output=True, text=True, timeout=100,
                           env=sanitizer_env(self.dir, "keys"), check=False)
        return r.returncode, r.stdout + r.stderr

    @staticmethod
    def _five_ports(hosts):
        """The first of five free ones in a row: control, bulk, replication, admin, join."""
        run = [free_port(hosts)]
        while len(run) < 5:
            port = free_port(hosts)
            run = run + [port] if port == run[-1] + 1 else [port]
        return run[0]

    # ---- what Helm and the API server do

    def render(self, values):
        docs = render(values, chart=self.chart)
        maps = {d["metadata"]["name"]: d["data"] for d in docs if d["kind"] == "ConfigMap"}
        return maps, {name: spec for name, _, spec, _ in pods(docs)}

    def apply(self, values):
        """The ConfigMap changes for pods that run; pods are started and ended by the test. Returns the specs of pods."""
        self.maps, self.specs = self.render(values)
        self.values, self.set.replicas = values, values["scheduler"]["replicas"]
        for pod in self.pods:
            self._write_config(pod, "config", self.maps[self.FULL])
        return self.specs

    def check_upgrade(self, values):
        """The hook before an upgrade: exit code and what was said."""
        maps, specs = self.render(values)
        spec = specs[f"{self.FULL}-upgrade"]
        self._lay_out("upgrade", spec)
        self._write_config("upgrade", "next", maps[f"{self.FULL}-next"])
        return self._run("upgrade", spec.get("initContainers", []) + spec["containers"])

    def helm_test(self):
        return self.run_once("test")

    def run_once(self, name):
        """A pod that ends: exit code and what was said."""
        spec = self.specs[f"{self.FULL}-{name}"]
        self._lay_out(name, spec)
        if name == "customers":
            self._write_config(name, name, self.maps[f"{self.FULL}-{name}"])
        return self._run(name, spec.get("initContainers", []) + spec["containers"])

    def prepare(self, pod):
        """What runs in a scheduler's pod before the scheduler."""
        spec = self.specs[f"{self.FULL}-scheduler"]
        self._lay_out(pod, spec)
        return self._run(pod, spec["initContainers"])

    def _run(self, pod, containers):
        """Runs the commands one after the other."""
        said = ""
        self._write_config(pod, "config", self.maps[self.FULL])
        for c in containers:
            if c.get("restartPolicy") == "Always":
                continue  # the sink, which start_sink stands for
            env = {e["name"]: self._localise(pod, e["value"]) for e in c["env"] if "value" in e} | self._value_from(pod, c)
            argv = [program(c["command"][0])] + [self._localise(pod, a) for a in c["command"][1:]]
            r = subprocess.run(argv, capture_output=True, text=True, timeout=100, env={**sanitizer_env(self.dir, pod), **env})
            said += r.stdout + r.stderr
            if r.returncode != 0:
                break
        return r.returncode, said

    # ---- what the kubelet does

    def _value_from(self, pod, container):
        """The variables that have the pod's name, or an entry of a Secret."""
        sources = {e["name"]: e.get("valueFrom", {}) for e in container["env"]}
        refs = {name: source["secretKeyRef"] for name, source in sources.items() if "secretKeyRef" in source}
        entries = {name: self.secrets.get(ref["name"], {"data": {}})["data"].get(ref["key"]) for name, ref in refs.items()}
        return ({name: base64.b64decode(entry).decode() for name, entry in entries.items() if entry}
                | {name: pod for name, source in sources.items() if source.get("fieldRef") == {"fieldPath": "metadata.name"}})

    def _lay_out(self, pod, spec):
        root = os.path.join(self.dir, pod)
        for folder in ("data", "run"):
            os.makedirs(os.path.join(root, folder), exist_ok=True)
        secret, sources = self.secret, [s["secret"] for s in next(v for v in spec["volumes"] if v["name"] == "keys")["projected"]["sources"]]
        for item in (i for s in sources for i in s["items"] if i["key"] in secret or not s.get("optional")):
            path = os.path.join(root, "keys", item["path"])
            os.makedirs(os.path.dirname(path), exist_ok=True)
            if not os.path.exists(path):
                with open(path, "wb") as f:
                    f.write(secret[item["key"]])
                os.chmod(path, 0o440)
        for volume in (v for v in spec["volumes"] if v["name"].startswith("secret-")):
            source, folder = volume.get("secret", {"optional": True}), os.path.join(root, volume["name"].removeprefix("secret-"))
            files = self.mounted.get(source.get("secretName"), {}) if source.get("optional") else self.mounted[source["secretName"]]
            os.makedirs(folder, exist_ok=True)
            for item in source.get("items", [{"key": name, "path": name} for name in files]):
                with open(os.open(os.path.join(folder, item["path"]), os.O_WRONLY | os.O_CREAT, 0o640), "wb") as f:
                    f.write(files[item["key"]])
        return root

    def _localise(self, pod, text):
        """Replaces the cluster's addresses and folders by those of this machine."""
        root, service = os.path.join(self.dir, pod), f"{self.FULL}-scheduler.post.svc"
        if pod in self.hosts:  # from the environment of the pod
            env = {e["name"]: e.get("value") for e in self.specs[f"{self.FULL}-scheduler"]["containers"][0]["env"]}
            text = text.replace("${env:POSTRIDER_ADDRESS:-}", re.sub(r"\$\(\w+\)", pod, env["POSTRIDER_ADDRESS"]))
        text = text.replace(f"- tcp://{service}:7101", "\n  ".join(f"- tcp://{host}:7101" for host in self.hosts.values()))
        text = text.replace("stateful_set: https://kubernetes.default.svc", f"service_account: {self.set.account}\n  stateful_set: https://{self.set.host}")
        assert "kubernetes.default" not in text
        text = text.replace(f"{self.FULL}-private:25", "127.0.0.1:2625")
        text = replaced(text, (("/backup", f"{self.dir}/volume"), (f"{self.FULL}-ingress:25", f"127.0.0.1:{self.ports[2525]}"), ("/etc/postrider/", f"{root}/"), ("/var/lib/postrider", f"{root}/data"), ("/run/postrider", f"{root}/run"),
                               (f"[{self.FULL}-test.post.svc.cluster.local]:2500", f"[127.0.0.1]:{self.sink}"), ("[::]", self.hosts.get(pod, "127.0.0.1")),
                               (":7101", f":{self.bus}"), *((f":{a}", f":{b}") for a, b in self.ports.items())))
        text = re.sub(rf"({self.FULL}-scheduler-\d)\.{self.FULL}-scheduler\.post\.svc", lambda m: self.hosts[m[1]], text)
        text = text.replace(service, self.hosts[self.SCHEDULERS[0]])
        if pod in self.hosts:  # by the name of the machine
            text = text.replace("  replace_after:", f"  node: {pod}\n  replace_after:", 1)
        return text

    def _write_config(self, pod, volume, data):
        folder = os.path.join(self.dir, pod, volume)
        self.versions += 1
        version = f"..v{self.versions}"
        os.makedirs(os.path.join(folder, version))
        for name, text in data.items():
            with open(os.path.join(folder, version, name), "w", encoding="utf-8") as f:
                f.write(self._localise(pod, text))
            if not os.path.lexists(os.path.join(folder, name)):
                os.symlink(f"..data/{name}", os.path.join(folder, name))
        os.symlink(version, os.path.join(folder, "..new"))
        os.rename(os.path.join(folder, "..new"), os.path.join(folder, "..data"))

    def start(self, *names):
        """A pod by its name, or by that of its Deployment."""
        for name in names:
            role = next(r for r in ("scheduler", "ingress", "deliverer") if r in name)
            spec = self.specs[f"{self.FULL}-{role}"]
            root = self._lay_out(name, spec)
            self._write_config(name, "config", self.maps[self.FULL])
            command = spec["containers"][0]["command"]
            argv = [os.path.join(self.image, command[0])] + [self._localise(name, a) for a in command[1:]]
            env = [f"{k}={v}" for k, v in self._value_from(name, spec["containers"][0]).items()]
            env += [f"{e['name']}={e['value']}" for e in spec["containers"][0]["env"] if e["name"] == "POSTRIDER_ROLLBACK_TO"]
            self.pods[name] = Process(name, ["env", *env, *argv, *root_option()], self.dir)
            self.pods[name].start()
            assert os.path.isdir(root)

    def replace(self, name):
        """As a rolling update does. Only a scheduler's data outlasts its pod."""
        assert self.pods[name].stop() == 0, self.pods[name].log.tail()
        for volume in ("keys", "config", "run", *([] if name in self.hosts else ["data"])):
            shutil.rmtree(os.path.join(self.dir, name, volume))
        self.start(name)
        self.wait_ready(name)

    def send(self, n=1):
        """Sends mail and waits until the sink has it."""
        def delivered():
            counts = [self.admin(p).metrics() for p in self.pods if "scheduler" in p and self.pods[p].running()]
            return sum(m.sum("postrider_queue_dequeued_total", reason="delivered") for m in counts)
        before = delivered()
        with Smtp(("127.0.0.1", self.ports[2525])) as c:
            for _ in range(n):
                c.message("s@src.example", "test@helm-test.invalid", mail())
        wait_until(lambda: delivered() == before + n, 60, self.logs)

    def is_whole(self, names):
        c = self.admin(names[0]).get("/api/v1/cluster")
        return sorted(m["name"] for m in c["members"]) == names and c["shards"] and all(s["current"] == s["wanted"] and not s["moving"] for s in c["shards"])

    def start_sink(self):
        self.catcher = Process("sink", [program("postrider"), "sink", "run", "--listen", f"127.0.0.1:{self.sink}", "--http",
                                        f"{self.dir}/s"], self.dir)
        self.catcher.start()

    # ---- looking at it

    def logs(self):
        return "\n".join(p.log.tail() for p in self.pods.values())

    def admin(self, pod):
        port = 7105 if "ingress" in pod else 7106 if "deliverer" in pod else 7104
        return Admin(f"{self.hosts.get(pod, '127.0.0.1')}:{self.ports[port]}", token=self.secret["admin.token"].decode())

    def wait_ready(self, *names):
        for name in names or self.pods:
            wait_until(lambda: self.admin(name).status_of("/readyz") == 200, 60, self.logs)

    def postrider(self, *words, pod=SCHEDULERS[0]):
        """kubectl exec POD -- postrider ..."""
        env = self._value_from(pod, self.specs[f"{self.FULL}-scheduler"]["containers"][0])
        return subprocess.run([program("postrider"), *words, "-c", f"{self.dir}/{pod}/config/postrider.yaml"], capture_output=True, text=True,
                              timeout=100, env={**sanitizer_env(self.dir, "postrider"), **env})

    def stop(self):
        """Stops the processes in order; every exit code must be 0."""
        self.set.replicas = 0
        for name in sorted(self.pods):
            assert self.pods[name].stop() == 0, self.pods[name].log.tail()

    def kill(self):
        for p in [*self.pods.values(), *([self.catcher] if hasattr(self, "catcher") else [])]:
            p.kill()
        self.set.close()
