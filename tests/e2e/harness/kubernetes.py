"""A real Kubernetes of one node that is thrown away: etcd, API server, controllers, scheduler, kubelet, kube-proxy, CoreDNS, containerd and a
registry, in namespaces and cgroups of their own (kubernetes_node.sh). Its network leads nowhere. Every namespace enforces `restricted`.

Unlike a cluster for real use: volumes are folders, made in advance, so a claim may ask for more but nothing grows; no load balancer; the network
plugin ignores policies; no process is shielded from the kernel's OOM killer."""
import json
import os
import secrets
import shutil
import signal
import subprocess
import tempfile
from concurrent.futures import ThreadPoolExecutor

from . import netns
from .box import ROOT
from .wait import wait_until

KEPT = f"{ROOT}/build/kubernetes"
ADDRESS = "10.244.0.1"
REGISTRY = "localhost:5000"
PLUGINS = "/usr/lib/cni"
VOLUMES = 80
ZONE = "here"
HERE = {"required": {"nodeSelectorTerms": [{"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": ["node"]}]}]}}
FROM_KUBERNETES = ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubelet", "kube-proxy", "kubectl", "helm", "coredns")
FROM_DEBIAN = ("containerd", "runc", f"{PLUGINS}/bridge", "docker-registry", "podman", "catatonit", "debootstrap", "iptables", "jq")


def lacks():
    """Why there can be no such cluster here."""
    missing = [p for p in FROM_KUBERNETES + FROM_DEBIAN if not shutil.which(p)]
    if missing:
        return f"needs {', '.join(missing)} on the PATH: tests/README.md says which packages have them"
    return "needs root" if os.geteuid() != 0 else "needs cgroups of version 1" if not os.path.isdir("/sys/fs/cgroup/memory") else None


def debian():
    """What stands in for the image debian:13-slim, which is made in the same way."""
    if not os.path.exists(f"{KEPT}/trixie"):
        shutil.rmtree(f"{KEPT}/unfinished", ignore_errors=True)
        subprocess.run(["debootstrap", "--variant=minbase", "trixie", f"{KEPT}/unfinished", "http://deb.debian.org/debian"], check=True,
                       capture_output=True)
        os.rename(f"{KEPT}/unfinished", f"{KEPT}/trixie")
    return f"{KEPT}/trixie"


def our_cgroups():
    """The folder of this process in each hierarchy."""
    with open("/proc/self/cgroup", encoding="utf-8") as f:
        ours = [line.rstrip("\n").split(":", 2)[1:] for line in f]
    tops = [(f"/sys/fs/cgroup/{names.removeprefix('name=') or 'unified'}", path) for names, path in ours]
    return [top + path for top, path in tops if os.path.isdir(top)]


class Node:
    """The namespaces, with podman. `start` makes a cluster of them."""

    def __init__(self):
        self.dir = tempfile.mkdtemp(prefix="postrider-kubernetes-", dir="/var/tmp")
        self.cgroups, self.unshare, self.init, self.daemons = [], None, None, {}
        self.home = f"{self.dir}/home"
        self.env = {"PATH": f"{ROOT}/deploy:{os.environ['PATH']}", "HOME": self.home, "LANG": "C.UTF-8", "KUBECONFIG": f"{self.dir}/kubeconfig",
                    "BUILDAH_ISOLATION": "chroot", "TMPDIR": self.home}
        try:
            os.mkdir(self.home)
            self.configure_podman()
            self.enter()
        except BaseException:
            self.close()
            raise

    def write(self, name, content):
        os.makedirs(os.path.dirname(f"{self.dir}/{name}"), exist_ok=True)
        with open(f"{self.dir}/{name}", "w", encoding="utf-8") as f:
            f.write(content if isinstance(content, str) else json.dumps(content))
        return f"{self.dir}/{name}"

    def configure_podman(self):
        self.env["CONTAINERS_CONF"] = self.write("containers.conf", '[containers]\nnetns = "host"\ndefault_ulimits = ["nofile=4096:4096", "nproc=4096:4096"]\n'
                                                 '[engine]\ncgroup_manager = "cgroupfs"\nevents_logger = "none"\nlock_type = "file"\nruntime = "runc"\n')
        self.env["CONTAINERS_REGISTRIES_CONF"] = self.write("registries.conf", f'[[registry]]\nlocation = "{REGISTRY}"\ninsecure = true\n')

    def enter(self):
        for parent in our_cgroups():
            group = f"{parent}/{os.path.basename(self.dir)}"
            os.mkdir(group)
            self.cgroups.append(group)
            for name in ("cpuset.cpus", "cpuset.mems"):
                if os.path.exists(f"{group}/{name}"):
                    shutil.copyfile(f"{parent}/{name}", f"{group}/{name}")
            if os.path.exists(f"{group}/cpu.shares"):  # `nice` does not reach across groups: weigh as much as four processes like this one
                with open(f"{group}/cpu.shares", "w", encoding="utf-8") as f:
                    f.write(str(int(4 * 1024 / 1.25 ** os.nice(0))))
        with open(f"{self.dir}/node.log", "wb") as out:
            self.unshare = subprocess.Popen(self.in_cgroups("setpriv", "--pdeathsig", "KILL", "unshare", "--net", "--mount", "--pid", "--uts", "--ipc", "--cgroup",
                                                            "--mount-proc", "--kill-child", f"{os.path.dirname(__file__)}/kubernetes_node.sh", self.dir),
                                            stdin=subprocess.DEVNULL, stdout=out, stderr=out)
        wait_until(lambda: os.path.exists(f"{self.dir}/up") or self.unshare.poll() is not None, 60, "the namespaces")
        assert self.unshare.poll() is None, self.log("node")
        self.init = subprocess.run(["pgrep", "-P", str(self.unshare.pid)], capture_output=True, text=True, check=True).stdout.strip()

    def in_cgroups(self, *argv):
        return ["sh", "-c", "".join(f"echo $$ >{g}/cgroup.procs && " for g in self.cgroups) + 'exec "$@"', "sh", *argv]

    def argv(self, line, cwd=None, online=False):
        return self.in_cgroups("nsenter", "-t", self.init, "--mount", "--pid", "--uts", "--ipc", "--cgroup", *([] if online else ["--net"]),
                               "env", "-i", "-C", cwd or self.home, *(f"{k}={v}" for k, v in self.env.items()), "bash", "-o", "pipefail", "-c", line)

    def run(self, line, check=True, stdin="", **kw):
        """A line typed on the node. With `online` it has the network of the machine, for the package sources."""
        r = subprocess.run(self.argv(line, **kw), input=stdin, capture_output=True, text=True, errors="replace", check=False)
        assert r.returncode == 0 or not check, f"{line}: exit code {r.returncode}\n{r.stdout[-3000:]}\n{r.stderr[-3000:]}"
        return r

    def inside(self, function):
        """Calls it in the node's network. The sockets and threads that it makes stay there."""
        with ThreadPoolExecutor(1, initializer=netns.enter, initargs=(f"/proc/{self.init}/ns/net",)) as thread:
            return thread.submit(function).result()

    def daemon(self, line, name=None):
        name = name or line.split()[0]
        with open(f"{self.dir}/{name}.log", "wb") as out:
            self.daemons[name] = subprocess.Popen(self.argv("exec " + " ".join(line.split())), stdin=subprocess.DEVNULL, stdout=out, stderr=out)

    def log(self, name):
        with open(f"{self.dir}/{name}.log", encoding="utf-8", errors="replace") as f:
            return f.read()[-3000:]

    def until(self, line, timeout=180):
        """Types the line until it succeeds."""
        def succeeds():
            for name, process in self.daemons.items():
                if process.poll() is not None:
                    raise RuntimeError(f"{name} has ended:\n{self.log(name)}")
            return self.run(line)
        return wait_until(succeeds, timeout, line, poll=1).stdout

    def create(self, *objects):
        self.run("kubectl create -f -", stdin=json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))

    def start(self):
        self.start_control_plane()
        self.start_containers()
        self.start_kubelet()
        self.start_services()
        self.make_volumes()
        self.until("kubectl wait --for=condition=Ready node/node && kubectl get serviceaccount default")

    def start_control_plane(self):
        d, token = self.dir, secrets.token_hex(16)
        self.write("tokens", f"{token},admin,admin,system:masters\n")
        self.write("kubeconfig", {"apiVersion": "v1", "kind": "Config", "current-context": "test",
                                  "clusters": [{"name": "test", "cluster": {"server": f"https://{ADDRESS}:6443", "certificate-authority": f"{d}/pki/apiserver.crt"}}],
                                  "users": [{"name": "admin", "user": {"token": token}}],
                                  "contexts": [{"name": "test", "context": {"cluster": "test", "user": "admin"}}]})
        os.chmod(f"{d}/kubeconfig", 0o600)
        self.write("admission", {"apiVersion": "apiserver.config.k8s.io/v1", "kind": "AdmissionConfiguration", "plugins": [{"name": "PodSecurity", "configuration": {
            "apiVersion": "pod-security.admission.config.k8s.io/v1", "kind": "PodSecurityConfiguration", "defaults": {"enforce": "restricted"}}}]})
        self.run(f"openssl genrsa -out {d}/accounts.key 2048")
        self.daemon("etcd --data-dir /run/etcd")
        self.daemon(f"""kube-apiserver --etcd-servers http://127.0.0.1:2379 --cert-dir {d}/pki --advertise-address {ADDRESS} --token-auth-file {d}/tokens
                        --authorization-mode RBAC --service-cluster-ip-range 10.96.0.0/24 --service-account-issuer https://kubernetes.default.svc
                        --service-account-key-file {d}/accounts.key --service-account-signing-key-file {d}/accounts.key
                        --admission-control-config-file {d}/admission --kubelet-preferred-address-types InternalIP
                        --feature-gates PodTopologyLabelsAdmission=true""")
        self.until("kubectl get --raw /readyz")
        for program in ("kube-controller-manager", "kube-scheduler"):
            more = f"--flex-volume-plugin-dir /run/flex --root-ca-file {d}/pki/apiserver.crt" if "controller" in program else ""
            self.daemon(f"{program} --kubeconfig {d}/kubeconfig --leader-elect=false --secure-port 0 {more}")

    def start_containers(self):
        self.write("cni/pods.conflist", {"cniVersion": "1.0.0", "name": "pods", "plugins": [{
            "type": "bridge", "bridge": "pods", "isDefaultGateway": True, "hairpinMode": True, "ipam": {"type": "host-local", "subnet": f"{ADDRESS[:-1]}0/24"}}]})
        self.daemon("containerd --config " + self.write("containerd.toml", f"""version = 2
            disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs"]
            [plugins."io.containerd.grpc.v1.cri"]
            sandbox_image = "{REGISTRY}/pause:1"
            restrict_oom_score_adj = true
            disable_apparmor = true
            cni = {{bin_dir = "{PLUGINS}", conf_dir = "{self.dir}/cni"}}
            """))
        self.daemon("docker-registry serve " + self.write("registry.yaml", {
            "version": "0.1", "storage": {"filesystem": {"rootdirectory": "/var/lib/registry"}}, "http": {"addr": REGISTRY}}))
        self.run(f"""tar -c -C "$(dirname "$(command -v catatonit)")" catatonit | podman import -c 'ENTRYPOINT ["/catatonit", "-P"]' - {REGISTRY}/pause:1""")
        self.until(f"podman push {REGISTRY}/pause:1")

    def start_kubelet(self):
        self.daemon(f"kubelet --kubeconfig {self.dir}/kubeconfig --node-ip {ADDRESS} --node-labels topology.kubernetes.io/zone={ZONE} --config " + self.write("kubelet.yaml", {
            "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration", "containerRuntimeEndpoint": "unix:///run/containerd/containerd.sock",
            "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}}, "authorization": {"mode": "AlwaysAllow"},
            "clusterDNS": [ADDRESS], "clusterDomain": "cluster.local", "resolvConf": "", "volumePluginDir": "/run/flex",
            "protectKernelDefaults": True, "oomScoreAdj": 0, "maxOpenFiles": 4096, "failSwapOn": False, "failCgroupV1": False,
            "evictionHard": {"memory.available": "100Mi"}, "imageGCHighThresholdPercent": 100}))

    def start_services(self):
        self.daemon(f"""kube-proxy --kubeconfig {self.dir}/kubeconfig --cluster-cidr {ADDRESS[:-1]}0/24 --oom-score-adj 0 --conntrack-max-per-core 0
                        --conntrack-tcp-timeout-established 0 --conntrack-tcp-timeout-close-wait 0""")
        # With the times that kubeadm gives it.
        self.daemon("coredns -conf " + self.write("Corefile", f"""cluster.local {{
                kubernetes cluster.local {{
                    kubeconfig {self.dir}/kubeconfig test
                    ttl 30
                }}
                cache 30
            }}
            . {{
                template ANY ANY {{
                    rcode NXDOMAIN
                }}
            }}
            """))

    def make_volumes(self):
        """Each is used once, and looks like a new ext4."""
        self.create({"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "provisioner": "kubernetes.io/no-provisioner", "allowVolumeExpansion": True,
                     "volumeBindingMode": "WaitForFirstConsumer", "metadata": {"name": "folders", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}}})
        for n in range(VOLUMES):
            os.makedirs(f"{self.dir}/volumes/{n}/lost+found", mode=0o700)
        self.create(*({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": f"folder-{n}"},
                       "spec": {"capacity": {"storage": f"{20 + 30 * (n % 2)}Gi"}, "accessModes": ["ReadWriteOnce"], "storageClassName": "folders", "nodeAffinity": HERE,
                                "local": {"path": f"{self.dir}/volumes/{n}"}}} for n in range(VOLUMES)))

    def share(self, namespace, claim):
        """A ReadWriteMany claim. One of the same name has the same files, also after the namespace was deleted."""
        folder, volume = f"{self.dir}/volumes/{claim}", f"{claim}-{secrets.token_hex(4)}"
        os.makedirs(folder, exist_ok=True)
        both = {"accessModes": ["ReadWriteMany"], "storageClassName": ""}
        self.create({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": volume},
                     "spec": {**both, "capacity": {"storage": "1Gi"}, "nodeAffinity": HERE, "local": {"path": folder}}},
                    {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": claim, "namespace": namespace},
                     "spec": {**both, "volumeName": volume, "resources": {"requests": {"storage": "1Gi"}}}})

    def close(self):
        if self.unshare and self.unshare.poll() is None:
            os.kill(int(self.init or self.unshare.pid), signal.SIGKILL)
        for process in [*self.daemons.values(), self.unshare]:
            if process:
                process.wait()

        def removed(group):
            for below, _, _ in os.walk(group, topdown=False):
                os.rmdir(below)
            return True
        for group in self.cgroups:
            wait_until(lambda: removed(group), 60, f"{group} is empty")
        shutil.rmtree(self.dir)
