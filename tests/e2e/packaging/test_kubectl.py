"""The real kubectl finds the plug-in for `kubectl postrider`, and the command in the pod runs on a box."""
import os
import subprocess

import pytest

from harness.box import ROOT, VERSION, program, sanitizer_env
from harness.kube import Kube, completed, pod

KUBECTL = f"{ROOT}/build/tools/kubectl"
pytestmark = pytest.mark.skipif(not os.path.exists(KUBECTL), reason="no kubectl: tests/chart/tools.sh build/tools")


def labels(release="post", component="scheduler"):
    return {"app.kubernetes.io/name": "postrider", "app.kubernetes.io/instance": release, "app.kubernetes.io/component": component}


@pytest.fixture
def kube(box):
    """Words behind `kubectl` go in, a CompletedProcess comes out."""
    def run(command, data):
        assert command[0] == "postrider"
        return completed([program("postrider"), *command[1:]], data, {**sanitizer_env(box.dir, "pod"), "POSTRIDER_CONFIG": box.config_path})

    k = Kube([pod("post-scheduler-0", labels(), ready=False), pod("post-scheduler-1", labels()), pod("post-ingress-x", labels(component="ingress")),
              pod("post-scheduler-2", labels(), phase="Pending")], run)
    config = os.path.join(box.dir, "kubeconfig")
    with open(config, "w") as f:
        f.write(f"apiVersion: v1\nkind: Config\ncurrent-context: a\nclusters: [{{name: a, cluster: {{server: '{k.url}'}}}}]\n"
                "contexts: [{name: a, context: {cluster: a, user: ''}}]\n")
    env = {**os.environ, "PATH": f"{os.path.dirname(KUBECTL)}:{ROOT}/deploy:{os.environ['PATH']}", "KUBECONFIG": config, "HOME": box.dir}

    def kubectl(*words, stdin=""):
        return subprocess.run(["kubectl", *words], input=stdin, capture_output=True, text=True, timeout=60, env=env)

    k.kubectl = kubectl
    yield k
    k.close()


def test_runs_in_a_ready_scheduler(kube, box):
    box.start()
    r = kube.kubectl("postrider", "-n", "mail", "version", "-o", "name")
    assert (r.returncode, r.stdout) == (0, VERSION + "\n"), r.stderr
    assert kube.executed == [("post-scheduler-1", "scheduler", ["postrider", "version", "-o", "name"])]
    assert kube.kubectl("postrider", "-n", "mail", "--pod", "post-scheduler-0", "version").returncode == 0
    assert kube.executed[-1][0] == "post-scheduler-0"
    r = kube.kubectl("postrider", "--context=a", "--namespace", "mail", "msg", "get", "nonsense id", "--timeout", "5s")
    assert r.returncode == 3 or r.returncode == 2, r.stderr
    assert kube.executed[-1][2][1:4] == ["msg", "get", "nonsense id"]  # one word stays one
    r = kube.kubectl("postrider", "-n", "mail", "sendmail", "-f", "a@src.example", "b@dest.example", stdin="Subject: from a pipe\n\nx\n")
    assert r.returncode == 0, r.stderr
    assert b"Subject: from a pipe" in box.sink.one("b@dest.example").content


def test_says_what_is_missing(kube):
    r = kube.kubectl("postrider", "-n", "elsewhere", "status")
    assert r.returncode == 5 and "no scheduler of Postrider runs there" in r.stderr
    assert kube.kubectl("postrider", "-n", "mail").returncode == 2
    assert "kubectl postrider [-n NAMESPACE]" in kube.kubectl("postrider", "--help").stdout
    kube.pods.append(pod("other-postrider-scheduler-0", labels("other")))
    r = kube.kubectl("postrider", "-n", "mail", "version")
    assert r.returncode == 2 and "--release with one of: other post" in r.stderr
    assert kube.kubectl("postrider", "-n", "mail", "--release", "other", "version").returncode == 0
    assert kube.executed[-1][0] == "other-postrider-scheduler-0"
