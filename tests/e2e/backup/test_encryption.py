"""Encrypted backups [backup#encryption], checked against Debian's age program."""
import gzip
import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest
from conftest import SANITIZED, run, wait_until
from test_backups import (  # noqa: F401 (fixtures)
    config,
    counter,
    database,
    file,
    fill,
    gcs,
    gcs_server,
    last_words,
    s3,
    s3_server,
    store,
    values_in,
    wait_backed_up,
    wait_count,
)
from test_history import Backup, Model

# ruff: noqa: F811 (fixtures are imported)
pytestmark = pytest.mark.skipif(not shutil.which("age") and not os.environ.get("REQUIRE_TOOLS"), reason="age is not installed")

MAGIC = b"age-encryption.org/v1\n"
SEALED_CHUNK = 65536 + 16


def output(*command, data=b""):
    return subprocess.run(command, input=data, stdout=subprocess.PIPE, check=True).stdout


class Key:
    def __init__(self, path):
        self.path = path
        output("age-keygen", "-o", path)
        self.public = output("age-keygen", "-y", path).decode().strip()
        self.settings = {"version": 2, "recipients": [self.public], "identity_file": path}

    def encrypt(self, data, *flags):
        return output("age", *flags, "-r", self.public, data=data)

    def decrypt(self, data):
        return output("age", "-d", "-i", self.path, data=data)

    def after(self, earlier):
        """The settings after a rotation: this recipient, and both identities."""
        both = Path(self.path + ".both")
        both.write_text(Path(earlier.path).read_text() + Path(self.path).read_text())
        return {**self.settings, "identity_file": str(both)}


@pytest.fixture
def key(directory):
    return Key(os.path.join(directory, "key.txt"))


@pytest.fixture
def other(directory):
    return Key(os.path.join(directory, "other.txt"))


# --- full backups --------------------------------------------------------------------------------


@pytest.mark.quick("file")
@pytest.mark.soak("gcs")
def test_age_decrypts_a_full_backup_and_a_node_restores_it(store, config, make_node, directory, key, other):
    path = config(store, **{**key.settings, "recipients": [other.public, key.public]})
    value = os.urandom(100_000).hex()
    first = make_node().start("-auto-backup", path)
    fill(first, value)
    wait_backed_up(first)
    first.stop()
    assert key.decrypt(store.get()) == other.decrypt(store.get())
    assert values_in(gzip.decompress(key.decrypt(store.get())), directory) == [value]

    second = make_node().start("-auto-restore", path, "-auto-backup", path)
    assert second.query("SELECT v FROM t") == [[value]]
    fill(second, 2)
    wait_backed_up(second)
    assert values_in(key.decrypt(store.get()), directory) == [value, 2]
    assert "set aside" not in first.log() + second.log()  # it recognized the object that it restored


@pytest.mark.parametrize("compress", [gzip.compress, bytes], ids=["gzip", "uncompressed"])
def test_a_file_that_age_encrypted_is_restored(file, config, node, directory, key, other, compress):
    ssh_key = os.path.join(directory, "ssh.pub")  # adds a stanza of a type that is skipped
    Path(ssh_key).write_text("ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIFhmZmZmZmZmZmZmZmZmZmZmZmZmZmZmZmZmZmZmZmZm\n")
    body = database(directory, "PRAGMA page_size=65536; CREATE TABLE t(v); INSERT INTO t VALUES('old')")  # whole chunks
    file.put(key.encrypt(compress(body), "-R", ssh_key, "-r", other.public))
    node.start("-auto-restore", config(file, version=2, identity_file=key.path))
    assert node.query("SELECT v FROM t") == [["old"]]


def test_a_write_only_backup_needs_no_private_key(file, config, node, directory, key):
    node.start("-auto-backup", config(file, version=2, recipients=[key.public], no_read_back=True, no_compress=True))
    fill(node, 1)
    wait_backed_up(node)
    assert key.decrypt(file.get()).startswith(b"SQLite format 3")
    assert values_in(key.decrypt(file.get()), directory) == [1]


def test_an_idle_database_is_uploaded_again_only_for_new_recipients(file, config, node, directory, key, other):
    node.start("-auto-backup", config(file))
    fill(node, 1)
    wait_backed_up(node)
    for settings, reader, uploads in [(key.settings, key, 1), (key.settings, key, 0), (other.after(key), other, 1)]:
        node.stop().start("-auto-backup", config(file, **settings))
        wait_count(node, "num_uploads_skipped")
        assert counter(node, "num_uploads_ok") == uploads
        assert values_in(reader.decrypt(file.get()), directory) == [1]
    assert "set aside" not in node.log()


@pytest.mark.exhaustive
def test_a_failed_decryption_stops_the_node_before_it_has_data(file, config, node, directory, key, other):
    plain = database(directory, "PRAGMA page_size=65536; CREATE TABLE t(v); INSERT INTO t VALUES('old')")
    good = key.encrypt(plain)
    for body, settings, words in [
            (good, other.settings, "encrypted to another key"),
            (good, {}, 'it is encrypted: set "identity_file"'),
            (plain, key.settings, "it is not encrypted"),
            (gzip.compress(plain), key.settings, "it is not encrypted"),
            (bytes(512) + good[512:], key.settings, "it is corrupt"),
            (key.encrypt(plain, "--armor"), key.settings, "it is ASCII-armored"),
            (good[:-1], key.settings, "truncated"),
            (good[:-SEALED_CHUNK], key.settings, "truncated"),
            (good[:50], key.settings, "truncated"),
            (b"", key.settings, "truncated"),
            (good[:1000] + bytes([good[1000] ^ 1]) + good[1001:], key.settings, "it is corrupt")]:
        file.put(body)
        assert words in last_words(node, "-auto-restore", config(file, continue_on_failure=True, **settings))
    file.put(plain)
    node.start("-auto-restore", config(file, allow_plaintext=True, **key.settings))
    assert node.query("SELECT v FROM t") == [["old"]]


def test_unusable_settings_fail_startup_without_quoting_a_key(file, config, node, key, other):
    secret = Path(key.path).read_text().split()[-1]
    for change, words in [
            ({"version": 1}, 'need "version": 2'),
            ({"version": "2"}, "must be the number 1 or 2"),
            ({"version": 1, "recipients": []}, 'need "version": 2'),
            ({"recipients": None, "identity_file": None, "recipient": [key.public]}, "invalid version"),
            ({"recipients": None}, 'needs "recipients"'),
            ({"recipients": []}, "one or more public keys"),
            ({"recipients": [key.public, secret]}, "item 2: not an X25519 public key"),
            ({"recipients": [other.public]}, 'no key in "identity_file"'),
            ({"identity_file": None}, 'needs "identity_file"'),
            ({"identity_file": None, "no_read_back": True, "mode": "incremental"}, 'needs "identity_file"'),
            ({"identity_file": secret}, "must be the path"),
            ({"identity_file": key.path + ".missing"}, "no such file"),
            ({"identity_file": config(file)}, "line 1: not an X25519 private key")]:
        assert words in last_words(node, "-auto-backup", config(file, **{**key.settings, **change}))
    assert 'needs "identity_file"' in last_words(node, "-auto-restore", config(file, version=2, recipients=[key.public]))
    assert secret not in node.log()


def test_a_setting_that_only_begins_like_recipients_is_a_warning(file, config, node):
    node.start("-auto-backup", config(file, recipient_email="ops@example.org", recipient_id=7, recipient_contact="age1@example.org", recipe="nightly"))
    assert 'unknown keys, which are ignored: "recipient_email"' in node.log()


def test_a_misplaced_encryption_setting_fails_startup(file, config, node, key):
    secret = Path(key.path).read_text().split()[-1]
    for settings in [{"recipient": key.public, "no_read_back": True}, {"sub": {"recipients": [key.public], "identity_file": key.path}},
                     {"recipents": [key.public], "recipients": []}, {"age": {"identity_file": key.path}}, {"Encrypt": True}, {"key": secret},
                     {"idenity_file": key.path}, {"identity": key.path}, {"recipients_file": key.path},
                     {"recepient": "ops"}, {"recipient_backup": key.public}, {"recipients_extra": ["ssh-ed25519 AAAA"]},
                     {"recipients_filename": "ops"}, {"recipients_env": "OPS"}, {"recips": "ops"}, {"recipient_ops": "/etc/ops"},
                     {"recipient_ops": "ops.pub"}]:
        assert "would not be encrypted" in last_words(node, "-auto-backup", config(file, **settings))
    assert secret not in node.log()


def test_settings_that_ask_for_no_encryption_only_warn(file, config, node, directory):
    path = config(file, {"server_side_encryption": "", "encrypted_volume": True}, encryption="none", kms=False,
                  age_days=30, age_limit="30d", identity="prod-eu", notify={"recipients": ["operations"]})
    fill(node.start("-auto-backup", path), "a")
    wait_backed_up(node)
    assert values_in(file.get(), directory) == ["a"]
    assert 'unknown keys, which are ignored: "encryption"' in node.log()


def test_an_empty_encryption_setting_fails_startup(file, config, node):
    for settings in {"recipients": "$UNSET"}, {"recipients": []}, {"identity_file": ""}:
        assert "is empty, so backups would not be encrypted" in last_words(node, "-auto-backup", config(file, **settings))


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_key_files_from_windows_can_be_appended(file, config, node, directory, key, other, encoding):
    both = Path(directory, "both.txt")
    both.write_bytes(b"".join(Path(k.path).read_text().replace("\n", "\r\n").encode(encoding) for k in (other, key)))
    file.put(key.encrypt(database(directory)))
    node.start("-auto-restore", config(file, version=2, identity_file=str(both)))
    assert node.query("SELECT v FROM t") == [["old"]]


def test_loading_an_encrypted_backup_names_encryption(node, directory, key):
    response = node.start().post("/db/load", key.encrypt(gzip.compress(database(directory))))
    assert (response.status, "encrypted" in response.text) == (400, True)


@pytest.mark.soak
@pytest.mark.skipif(SANITIZED, reason="sanitizers hold freed memory")
def test_memory_does_not_grow_with_the_backup(file, config, make_node, directory, key):
    def peak_after_restore_and_backup(**settings):
        node = make_node().start("-on-disk", "-auto-restore", config(file, allow_plaintext=True, **settings),
                                 "-auto-backup", config(file, no_compress=True, **settings))
        fill(node, 1)
        wait_backed_up(node)
        status = Path(f"/proc/{node.process.pid}/status").read_text()
        node.stop()
        return int(re.search(r"VmHWM:\s+(\d+) kB", status)[1]) >> 10

    file.put(database(directory, megabytes=100))
    without = peak_after_restore_and_backup()
    file.put(key.encrypt(file.get()))
    encrypted = peak_after_restore_and_backup(**key.settings)
    print(f"peak MiB: {without} without encryption, {encrypted} with it")
    assert encrypted < without + 30


# --- incremental backups -------------------------------------------------------------------------


@pytest.mark.soak
@pytest.mark.quick("file")
def test_an_incremental_backup_is_restored_from_every_store(store, config, make_node, key):
    path = config(store, mode="incremental", **key.settings)
    first = make_node().start("-auto-backup", path)
    for value in (1, 2):
        fill(first, value)
        wait_backed_up(first)
    first.stop()
    assert make_node().start("-auto-restore", path).query("SELECT v FROM t") == [[1], [2]]


def test_point_in_time_restore_works_across_a_key_rotation(node, directory, key, other):
    backup = Backup(directory, **key.settings)
    model = Model().begin(node.start(*backup.flags), backup)
    model.steps(node, backup, 2)
    before = model.moments[-2]
    node.stop()
    old_links = backup.links()
    rotated = backup.config(**other.after(key))
    node.start("-auto-backup", rotated)
    wait_until(lambda: len(backup.links("base")) == 2, "a base for the new key")
    model.steps(node, backup, 2)
    node.stop()
    after = model.moments[-2]
    assert len(backup.histories()) == 1
    for link in backup.links():
        assert (key if link in old_links else other).decrypt(Path(backup.file(link)).read_bytes()).startswith(b"RQHIST")

    backup.path = rotated
    backup.check([before, before, after, after])
    backup.path = backup.config(**other.settings)
    assert backup.restore("-until", after.index) == after.rows
    assert "encrypted to another key" in backup.refusal("-until", before.index)
    backup.path = backup.config(**key.settings)
    said = backup.refusal()  # not an older state, and not called damage
    assert "encrypted to another key" in said
    assert "trying without it" not in said


def test_a_restarted_leader_adds_deltas_to_an_encrypted_base(node, directory, key):
    backup = Backup(directory, delta_interval="1ms", **key.settings)
    model = Model().begin(node.start(*backup.flags), backup, ballast=1_000_000)
    deltas = len(backup.links("delta"))
    model.steps(node.restart(), backup, 1)
    assert (len(backup.links("base")), len(backup.links("delta")) > deltas) == (1, True)
    assert backup.restore() == model.rows


def test_a_restore_avoids_a_delta_whose_first_bytes_are_corrupt(node, directory, key):
    backup = Backup(directory, delta_interval="1ms", **key.settings)
    model = Model().begin(node.start(*backup.flags), backup, ballast=1_000_000)
    model.steps(node, backup, 1)
    node.stop()
    delta = Path(backup.file(backup.links("delta")[-1]))
    delta.write_bytes(bytes(16) + delta.read_bytes()[16:])
    said, rows = backup.try_restore()
    assert "the age header is missing; trying without it" in said
    assert rows == model.rows


def test_a_chain_that_began_in_plaintext_continues_encrypted(node, directory, key):
    backup = Backup(directory)
    model = Model().begin(node.start(*backup.flags), backup)
    model.steps(node, backup, 1)
    before = model.moments[-2]
    node.stop()
    plain_links, without_keys = backup.links(), backup.path
    backup.path = backup.config(**key.settings)
    model.steps(node.start("-auto-backup", backup.path), backup, 1)
    node.stop()
    assert all(Path(backup.file(link)).read_bytes().startswith(MAGIC) for link in backup.links() if link not in plain_links)
    assert backup.restore() == model.rows
    assert "it is not encrypted" in backup.refusal("-until", before.index)
    backup.path = backup.config(allow_plaintext=True, **key.settings)
    assert backup.restore("-until", before.index) == before.rows
    backup.path = without_keys
    assert 'it is encrypted: set "identity_file"' in backup.refusal()


def test_a_truncated_or_foreign_object_fails_an_incremental_restore(make_node, directory, key, other):
    backup = Backup(directory, **key.settings)
    node = make_node().start(*backup.flags)
    model = Model().begin(node, backup)
    model.steps(node, backup, 1)
    node.stop()
    log = next(link for link in backup.links("log") if link.begin < model.moments[-1].index <= link.end)
    for link in (backup.links("base")[0], log):
        path = Path(backup.file(link))
        good = path.read_bytes()
        for body, words in [(good[:-1], "it is truncated"), (key.decrypt(good), "it is not encrypted"),
                            (other.encrypt(key.decrypt(good)), "it is encrypted to another key")]:
            path.write_bytes(body)
            assert f"object {link.number}: {words}" in backup.refusal()
        assert "another key" in last_words(make_node(), "-auto-restore", backup.config(continue_on_failure=True, **key.settings))
        path.write_bytes(key.encrypt(key.decrypt(good)))
    assert backup.restore() == model.rows


def test_the_restore_command_says_how_to_open_a_full_backup(file, config, key):
    assert "age -d" in run("restore", "-from", config(file, **key.settings), "-list")[2]
