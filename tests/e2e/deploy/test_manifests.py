"""deploy/kubernetes and deploy/helm: what they make is valid, fits together, and is safe.  test_statefulset.py runs it."""
import base64
import functools
import json
import os
import re
import subprocess

import pytest

import manifests
from conftest import run
from manifests import admits, named, of_kind, selects
from test_version import VERSION

VARIANTS = {"base": manifests.base,
            **{name: lambda name=name: manifests.kustomized("overlays/" + name) for name in manifests.OVERLAYS},
            "chart": manifests.chart,
            "chart-c-clients": lambda: manifests.chart("--set", "networkPolicy.cClients=true,readonly.replicaCount=1"),
            "chart-everything": lambda: manifests.chart("-f", manifests.EVERYTHING),
            "chart-recovering": lambda: manifests.chart(
                "--set", "replicaCount=5,useStaticPeers=true,config.tls.client.enabled=true,config.tls.client.cert=c",
                "--set", "config.tls.client.key=k,fullnameOverride=" + "long" * 20)}
VALIDATE = """
import json, sys, kubernetes_validate
for o in json.load(sys.stdin):
    kubernetes_validate.validate(o, "1.33", strict=True)
"""


@functools.cache
def made(variant):
    return VARIANTS[variant]()


@pytest.fixture(params=VARIANTS)
def objects(request):
    return made(request.param)


@pytest.mark.soak
@pytest.mark.parametrize("variants", [["base"], manifests.OVERLAYS, [v for v in VARIANTS if v.startswith("chart")]],
                         ids=["base", "overlays", "chart"])
def test_they_fit_the_schemas(variants):
    example = manifests.kustomized("application") if "base" in variants else []
    each_once = {json.dumps(o, sort_keys=True): o for objects in [example, *map(made, variants)] for o in objects}.values()
    manifests.output(manifests.python(), "-c", VALIDATE,
                     text=json.dumps([o for o in each_once if o["kind"] != "ServiceMonitor"]))  # that is not of Kubernetes
    assert all(len(o["metadata"]["name"]) <= (52 if o["kind"] == "StatefulSet" else 63) for o in each_once)


@pytest.mark.soak
@pytest.mark.exhaustive("base")
def test_their_flags_are_ours_and_their_names_agree(objects):
    for statefulset in of_kind(objects, "StatefulSet"):
        spec = statefulset["spec"]
        pod, labels = spec["template"]["spec"], spec["template"]["metadata"]["labels"]
        container = pod["containers"][0]
        assert re.fullmatch(r"(registry.example.com/)?rqlited(:.+)?", container["image"])
        flags = [re.sub(r"\$\(\w+\)", "3", a) for a in container["args"]]
        assert run(*flags, "-version")[0] == 0

        own = named(objects, "Service", spec["serviceName"])["spec"]
        assert own["clusterIP"] == "None" and own["publishNotReadyAddresses"] and own["selector"].items() <= labels.items()
        asked = next(json.loads(a.partition("=")[2])["name"] for a in flags if a.startswith("-disco-config="))
        voters = next(s for s in of_kind(objects, "StatefulSet") if s["spec"]["serviceName"] == asked)
        assert "-raft-non-voter" not in voters["spec"]["template"]["spec"]["containers"][0]["args"]
        assert [s for s in of_kind(objects, "StatefulSet") if selects(s["spec"]["selector"], labels)] == [statefulset]

        volumes = [v["name"] for v in pod.get("volumes", [])] + [c["metadata"]["name"] for c in spec.get("volumeClaimTemplates", [])]
        assert sorted(volumes) == sorted(m["name"] for m in container["volumeMounts"])
        for path in re.findall(r"=(/\S+)", " ".join(flags)):
            assert os.path.dirname(path) in [m["mountPath"] for m in container["volumeMounts"]]
        for monitor in of_kind(objects, "ServiceMonitor"):  # each pod is scraped once
            assert [s["spec"] for s in of_kind(objects, "Service") if selects(monitor["spec"]["selector"], s["metadata"]["labels"])
                    and s["spec"]["selector"].items() <= labels.items()] == [own]


@pytest.mark.exhaustive
def test_no_stranger_reaches_the_raft_port_and_no_pod_the_api(objects):
    templates = [statefulset["spec"]["template"] for statefulset in of_kind(objects, "StatefulSet")]
    for template in templates:
        labels = template["metadata"]["labels"]
        assert admits(objects, {}, labels, 4001) and not admits(objects, {}, labels, 4002)
        assert all(admits(objects, peer["metadata"]["labels"], labels, 4002) for peer in templates)
        assert template["spec"]["automountServiceAccountToken"] is False
        assert template["spec"]["securityContext"]["runAsNonRoot"]


@pytest.mark.exhaustive
@pytest.mark.parametrize("variant", VARIANTS)
def test_labelled_c_clients_reach_the_raft_port_only_where_enabled(variant):
    objects = made(variant)
    for statefulset in of_kind(objects, "StatefulSet"):
        labels = statefulset["spec"]["template"]["metadata"]["labels"]
        assert admits(objects, {"rqlite-c-client": "true"}, labels, 4002) == variant.endswith("c-clients")
        assert not admits(objects, {"rqlite-c-client": "false"}, labels, 4002)
        assert 4002 in [port["port"] for port in named(objects, "Service", statefulset["spec"]["serviceName"])["spec"]["ports"]]


@pytest.mark.exhaustive
def test_the_base_lists_all_its_files():
    assert sorted(o["kind"] + o["metadata"]["name"] for o in manifests.kustomized("base")) == sorted(
        o["kind"] + o["metadata"]["name"] for o in made("base"))


@pytest.mark.exhaustive
def test_the_chart_lets_everybody_probe_beside_what_he_may_do():
    data = named(made("chart-everything"), "Secret", "db-rqlite")["data"]
    users = json.loads(base64.b64decode(data["users.json"]))
    assert [u["perms"] for u in users if u["username"] == "*"] == [["ready", "status"]]
    assert sorted(u["username"] for u in users) == ["*", "_system_metrics", "_system_rqlite", "you"]


@pytest.mark.exhaustive
@pytest.mark.parametrize("args", [[], ["--set", "image.tag=null"]], ids=["default", "null"])
def test_the_chart_defaults_to_the_image_of_its_version(args):
    voters, = of_kind(manifests.chart(*args), "StatefulSet")
    assert voters["spec"]["template"]["spec"]["containers"][0]["image"] == "rqlited:" + VERSION


@pytest.mark.exhaustive
def test_more_voters_restart_no_pod():
    few, many = (named(manifests.chart("--set", "replicaCount=%d" % n), "StatefulSet", "db-rqlite") for n in (3, 5))
    assert few["spec"]["template"] == many["spec"]["template"]


def backup_values(*values):
    return ",".join("config.backup." + v for v in values)


BACKUP = ("autoBackup.enabled=true", "autoBackup.timestamp=false")
MUTUAL = "config.tls.client.enabled=true,config.tls.client.secretName=s,config.tls.client.mutual=true"
EXEC_PROBES = ",startupProbe.httpGet=null,readinessProbe.httpGet=null"
WRITE_ONLY = (*BACKUP, "autoBackup.extra.no_read_back=true", "encryption.recipients={age1a}")


@pytest.mark.exhaustive
@pytest.mark.parametrize("values,words", [
    ("config.tls.node.enabled=true,config.tls.node.secretName=s", "verifyServerName"),
    ("config.backup.autobackup.enabled=true", "there is no config.backup.autobackup"),
    ("config.backup.autoBackup.enable=true", "there is no config.backup.autoBackup.enable"),
    ("config.backup.storage.endPoint=x", "there is no config.backup.storage.endPoint"),
    ("config.backup.encryption.recipient=x", "there is no config.backup.encryption.recipient"),
    ("config.backup.encryption.identity=x,config.backup.encryption.secretName=s", "identity or secretName, not both"),
    (backup_values(*BACKUP, "encryption.secretName=s"), "needs recipients"),
    (backup_values(*BACKUP, "encryption.secretName=s", "encryption.recipients=age1a"), "must be a list"),
    (backup_values(*BACKUP, "encryption.recipients={age1a}"), "needs identity or secretName"),
    (backup_values(*WRITE_ONLY, "autoBackup.extra.mode=incremental"), "needs identity or secretName"),
    (backup_values(*WRITE_ONLY, "autoRestore.enabled=true"), "needs identity or secretName"),
    ("config.backups.autoBackup.enabled=true", "there is no config.backups"),
    ("replicaCount=3,useStaticPeers={7}", "names pod 7"),
    ("replicaCount=3,useStaticPeers={db-rqlite-2}", "names pod db-rqlite-2"),
    ("config.tls.client.enabled=true", "needs secretName, or cert and key"),
    ("config.tls.client.enable=true", "there is no config.tls.client.enable"),
    ("config.tls.node.mutualTLS=true", "there is no config.tls.node.mutualTLS"),
    ("config.tls.enabled=true", "there is no config.tls.enabled"),
    (MUTUAL + EXEC_PROBES, "client.mutual needs ca"),
    (MUTUAL.replace("client", "node") + ",config.tls.node.verifyServerName=n", "node.mutual needs ca"),
    ("config.tls.client.secretName=s", "needs enabled"), ("config.tls.node.mutual=true", "needs enabled"),
    ("users[0].username=a", "users belongs under config"),
    ("config.users[0].username=*,config.users[0].password=p", "takes no password"),
    ("service.type=LoadBalancer,extraArgs={-auth=}", "needs config.users"),
    ("config.backup.autoBackup.enabled=true,config.backup.autoBackup.timestamp=", "needs timestamp"),
    ("ingress.enabled=true", "needs config.users"),
    ("service.type=LoadBalancer", "needs config.users"),
    ("readonly.replicaCount=1,readonly.service.type=NodePort", "needs config.users"),
    (MUTUAL + EXEC_PROBES + ",config.tls.client.ca=c,ingress.enabled=true", "needs config.users"),
    ("config.users[0].username=app,config.users[0].password=", "app has no password"),
    ("config.users[0].username=app,config.users[0].pasword=x", "app has no password"),
    ("config.backup.autoBackup.enabled=true", "needs timestamp"),
    ("config.backup.autoBackup.enabled=true,config.backup.autoBackup.extra.mode=full", "needs timestamp"),
    (MUTUAL + ",config.tls.client.ca=c", "the kubelet cannot")])
def test_the_chart_refuses_what_cannot_work(values, words):
    done = subprocess.run([manifests.helm(), "template", "db", manifests.CHART, "--set", values], capture_output=True, text=True,
                          check=False)
    assert done.returncode != 0 and words in done.stderr, done.stderr


@pytest.mark.exhaustive
@pytest.mark.parametrize("values", [
    "config.users[0].username=*,config.users[0].perms={all}", "config.users[0].username=a,config.users[0].password=0",
    "extraArgs={-auth=/config/extra/users.json}", MUTUAL + EXEC_PROBES + ",config.tls.client.ca=c",
    MUTUAL + EXEC_PROBES + ",extraArgs={-http-ca-cert,/config/client-tls/ca.crt}"])
def test_the_chart_publishes_a_service_whose_access_is_set(values):
    assert named(manifests.chart("--set", "service.type=LoadBalancer," + values), "Service", "db-rqlite")["spec"]["type"] == "LoadBalancer"


def chart_file(name, values):
    return json.loads(base64.b64decode(named(manifests.chart("--set", values), "Secret", "db-rqlite")["data"][name]))


@pytest.mark.exhaustive
@pytest.mark.parametrize("values,kind", [
    ("autoBackup.timestamp=true", (True, None)), ("autoBackup.extra.mode=incremental", (False, "incremental")),
    ("autoBackup.timestamp=true,config.backup.autoRestore.extra.timestamp=false", (False, None))])
def test_the_chart_restores_the_kind_that_it_backs_up(values, kind):
    restore = chart_file("restore.json", "config.backup.autoRestore.enabled=true,config.backup." + values)
    assert (restore["timestamp"], restore.get("mode")) == kind


@pytest.mark.exhaustive
@pytest.mark.parametrize("choice,timestamp", [("timestamp=false", False), ("extra.timestamp=true", True), ("extra.mode=incremental", False)])
def test_the_chart_backs_up_once_the_kind_is_chosen(choice, timestamp):
    assert chart_file("backup.json", backup_values("autoBackup.enabled=true", "autoBackup." + choice))["timestamp"] is timestamp


@pytest.mark.exhaustive
def test_the_chart_keeps_its_released_restore_timeout_unless_it_is_null():
    assert "timeout" not in chart_file("restore.json", backup_values("autoRestore.enabled=true", "autoRestore.timeout=null"))
    assert chart_file("restore.json", backup_values("autoRestore.enabled=true"))["timeout"] == "5m"


@pytest.mark.exhaustive
@pytest.mark.parametrize("source,secret", [("identity=private", "db-rqlite"), ("secretName=keys", "keys")])
def test_the_chart_gives_the_backup_keys_to_the_voters(source, secret):
    values = [*BACKUP, "autoRestore.enabled=true", "encryption.recipients={age1a,age1b}", "encryption." + source]
    objects = manifests.chart("--set", "readonly.replicaCount=1", *(f"--set=config.backup.{v}" for v in values))
    files = {name: base64.b64decode(text) for name, text in named(objects, "Secret", "db-rqlite")["data"].items()}
    pod = named(objects, "StatefulSet", "db-rqlite")["spec"]["template"]["spec"]
    secrets = {v["name"]: v["secret"]["secretName"] for v in pod["volumes"] if "secret" in v}
    mounted = {m["mountPath"] + "/identity.txt": secrets.get(m["name"]) for m in pod["containers"][0]["volumeMounts"]}
    for config in (json.loads(files["backup.json"]), json.loads(files["restore.json"])):
        assert (config["version"], config["recipients"], config["allow_plaintext"]) == (2, ["age1a", "age1b"], False)
        assert mounted[config["identity_file"]] == secret
    assert files.get("identity.txt") == (None if secret == "keys" else b"private")
    assert json.dumps(objects).count('"secretName": "keys"') == (secret == "keys")  # not on the read replicas


@pytest.mark.exhaustive
def test_the_chart_accepts_one_key_where_that_suffices():
    assert "identity_file" not in chart_file("backup.json", backup_values(*WRITE_ONLY))
    assert "recipients" not in chart_file("restore.json", backup_values("autoRestore.enabled=true", "encryption.secretName=s"))


@pytest.mark.exhaustive
def test_the_component_keeps_more_than_one_backup():
    files, = (m["data"] for m in of_kind(made("backup-s3"), "ConfigMap") if "backup.json" in m["data"])
    assert [json.loads(text)["mode"] for text in files.values()] == ["incremental"] * 2


@pytest.mark.exhaustive
@pytest.mark.parametrize("args,fk", [("-on-disk", "-fk=true"), ("-fk=false", "-fk=false")])
def test_other_flags_leave_foreign_keys_as_they_are_on_all_nodes(args, fk):
    objects = manifests.chart("--set", "extraArgs={%s},readonly.replicaCount=1,readonly.extraArgs={-on-disk}" % args)
    assert [[a for a in s["spec"]["template"]["spec"]["containers"][0]["args"] if a.startswith("-fk")]
            for s in of_kind(objects, "StatefulSet")] == [[fk], [fk]]


@pytest.mark.exhaustive
def test_the_time_zone_is_the_same_on_all_nodes():
    objects = manifests.chart("--set", "timeZone=Asia/Tokyo,readonly.replicaCount=1")
    assert [[a for a in s["spec"]["template"]["spec"]["containers"][0]["args"] if a.startswith("-time-zone")]
            for s in of_kind(objects, "StatefulSet")] == [["-time-zone=Asia/Tokyo"]] * 2


@pytest.mark.exhaustive
def test_a_text_that_became_a_number_is_a_text_again_or_refused():
    assert {"username": "7", "password": "123456"} in chart_file("users.json", "config.users[0].username=7,config.users[0].password=123456")
    for values in ("image: {tag: 1.10}", "config: {users: [{username: a, password: 123456}]}", "extraArgs: [-raft-snap, 1000000]",
                   "config: {backup: {storage: {secretAccessKey: 12345678}}}"):
        done = subprocess.run([manifests.helm(), "template", "db", manifests.CHART, "-f", "-"], input=values, capture_output=True,
                              text=True, check=False)
        assert done.returncode != 0 and "put it in quotes" in done.stderr, done.stderr


@pytest.mark.exhaustive
def test_chart_renders_templates_in_values_and_is_repeatable_with_system_passwords(tmp_path):
    template, path = "{{ .Release.Name }}-x", tmp_path / "values.json"
    path.write_text(json.dumps({
        "extraEnv": [{"name": "A", "value": template}], "extraFiles": {"f": template + "\n"}, "serviceMonitor": {"enabled": True},
        "config": {"users": [{"username": template, "password": 'a{{"b'}], "systemPasswords": {"rqlite": "r", "metrics": "m"}}}))
    objects = manifests.chart("-f", str(path))
    assert objects == manifests.chart("-f", str(path))
    files = {name: base64.b64decode(data) for secret in of_kind(objects, "Secret") for name, data in secret["data"].items()}
    assert files["f"] == b"db-x\n"
    assert {user["username"]: user.get("password") for user in json.loads(files["users.json"])} == {
        "_system_rqlite": "r", "_system_metrics": "m", "db-x": 'a{{"b', "*": None}
    assert {"name": "A", "value": "db-x"} in of_kind(objects, "StatefulSet")[0]["spec"]["template"]["spec"]["containers"][0]["env"]
