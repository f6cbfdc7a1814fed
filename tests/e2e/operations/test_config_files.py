"""Configuration files are read as editors save them, and likely mistakes are reported."""
import json
from pathlib import Path

import pytest

import buckets
from test_backups import database, fill, wait_backed_up

ENCODINGS = ["utf-8", "utf-16-le", "utf-16-be"]


def save(directory, name, value, encoding):
    path = Path(directory, name)
    path.write_text("\ufeff" + json.dumps(value, indent=2, ensure_ascii=False) + "\n", encoding, newline="\r\n")
    return str(path)


@pytest.mark.parametrize("encoding", ENCODINGS)
def test_files_with_a_byte_order_mark_are_read(encoding, node, directory):
    store = buckets.Directory(directory)
    store.put(database(directory))
    backup = {"type": "file", "interval": 50_000_000, "sub": store.sub()}
    files = {"auth": [{"username": "app", "password": "pä$HOME", "perms": ["all"]}, {"username": "b", "permissions": ["all"]}],
             "auto-backup": backup, "auto-restore": backup, "cdc-config": {"endpoint": "stdout", "transmit_timeout": 5}}
    node.login = "app:pä$HOME"
    node.start(*(f"-{flag}={save(directory, flag, value, encoding)}" for flag, value in files.items()))
    fill(node, "new")
    wait_backed_up(node)
    assert 'unknown keys, which are ignored: "permissions"' in node.log()
    for key in "interval", "transmit_timeout":
        assert f'"{key}" is a number, so it counts nanoseconds' in node.log()

    node.stop()
    save(node.in_data("raft"), "peers.json", [{"ID": "1", "address": f"127.0.0.1:{node.raft}", "rack": "a"}], encoding)
    assert node.start().query("SELECT v FROM t") == [["old"], ["new"]]
    assert "recovered successfully" in node.log() and 'unknown key "rack"' in node.log()


@pytest.mark.parametrize("encoding", ENCODINGS)
def test_discovery_file_with_a_byte_order_mark_is_read(encoding, node, directory):
    path = save(directory, "disco", {"name": "127.0.0.1", "rack": 1}, encoding)
    node.start("-disco-mode", "dns", "-disco-config", path, "-bootstrap-expect", "1")
    assert 'unknown key "rack"' in node.log()


def test_a_misspelt_key_fails_discovery_and_recovery(node, directory):
    path = save(directory, "disco", {"endpoints": ["127.0.0.1:1"], "tsl": {}}, "utf-8")
    assert node.launch("-disco-mode", "etcd-kv", "-disco-config", path).wait_end() == 1
    assert 'write "tls"' in node.log()
    node.start("-fk").stop()
    save(node.in_data("raft"), "peers.json", [{"id": "1", "address": f"127.0.0.1:{node.raft}", "nonvoter": True}], "utf-8")
    assert node.launch("-fk").wait_end() == 1
    assert 'write "non_voter"' in node.log()


@pytest.mark.parametrize("flag", ["-auth", "-auto-backup", "-cdc-config"])
def test_syntax_error_names_its_cause_but_no_secret(flag, node, directory):
    path = Path(directory, "file")
    for text, cause in [(b'["hunter2",]', "trailing comma"), (b"// hunter2\n[]", "comments"), (b"['hunter2']", "double quotes"),
                        (b"", "is empty"), (b"```json\n[]\n```", "code fence"),
                        (b'["hunter2\xe4"]', "UTF-8"), (b'["C:\\hunter2"]', "backslash"), ("[]".encode("utf-16-le"), "UTF-8")]:
        path.write_bytes(text)
        assert node.launch(flag, str(path)).wait_end() == 1
        assert cause in node.log() and "hunter2" not in node.log()
