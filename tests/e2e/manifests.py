"""The objects that deploy/kubernetes and deploy/helm stand for."""
import functools
import glob
import json
import os
import shutil
import subprocess

import toolbox
from conftest import ROOT

KUBERNETES = os.path.join(ROOT, "deploy", "kubernetes")
CHART = os.path.join(ROOT, "deploy", "helm")
EVERYTHING = os.path.join(os.path.dirname(__file__), "helm", "everything.yaml")
OVERLAYS = sorted(os.listdir(os.path.join(KUBERNETES, "overlays")))


def output(*command, text=None):
    done = subprocess.run(command, input=text, capture_output=True, text=True, check=False, timeout=300)
    assert done.returncode == 0, done.stdout[-3000:] + done.stderr[-3000:]
    return done.stdout


def python():
    """One that reads YAML, and has the schemas of Kubernetes."""
    return toolbox.python_with("kubernetes", "kubernetes-validate==1.37.0")


def parse(text):
    """The documents of a YAML text."""
    script = "import json, sys, yaml; json.dump([d for d in yaml.safe_load_all(sys.stdin) if d], sys.stdout)"
    return json.loads(output(python(), "-c", script, text=text))


def base():
    """It only lists its files, so that takes no kustomize."""
    texts = []
    for path in sorted(glob.glob(os.path.join(KUBERNETES, "base", "*.yaml"))):
        with open(path, encoding="utf-8") as f:
            texts.append(f.read())
    return [o for o in parse("\n---\n".join(texts)) if o["kind"] != "Kustomization"]


@functools.cache
def _kustomize():
    """kubectl has it built in, but that of Debian 12 knows no components."""
    if shutil.which("kubectl"):
        done = subprocess.run(["kubectl", "version", "--client"], capture_output=True, text=True, check=False)
        if "Kustomize Version" in done.stdout:
            return ["kubectl", "kustomize"]
    return [toolbox.conda_program("kustomize", "kustomize"), "build"]


def kustomized(path):
    return parse(output(*_kustomize(), os.path.join(KUBERNETES, path)))


def helm():
    return toolbox.conda_program("helm", "kubernetes-helm")


def chart(*args):
    """Of the release "db"."""
    return parse(output(helm(), "template", "db", CHART, *args))


def of_kind(objects, kind):
    return [o for o in objects if o["kind"] == kind]


def named(objects, kind, name):
    return next(o for o in of_kind(objects, kind) if o["metadata"]["name"] == name)


def admits(objects, source, target, port):
    """Whether the network policies let a pod with the labels source reach that port of one with target, in one namespace."""
    policies = [p["spec"] for p in of_kind(objects, "NetworkPolicy") if selects(p["spec"]["podSelector"], target)]
    return not policies or any(
        {"port": port} in rule["ports"] and ("from" not in rule or any(selects(peer["podSelector"], source) for peer in rule["from"]))
        for policy in policies for rule in policy["ingress"])


def selects(selector, labels):
    """selector: with matchLabels and matchExpressions, of which we only use In."""
    return (selector.get("matchLabels", {}).items() <= labels.items()
            and all(labels.get(e["key"]) in e["values"] for e in selector.get("matchExpressions", [])))
