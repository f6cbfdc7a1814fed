"""A killed log and an incremental backup whose entries have a release's wrong results (corrected_results.py). releases.py writes them."""
import pathlib
import tempfile

import releases
from corrected_results import corrected_by, stored_right, write_all

CACHED = "INSERT INTO truth VALUES(5 IS TRUE), (5 IS TRUE)"
CORRUPTION = "PRAGMA integrity_check(old_upsert_replace_t)"


def write(node, directory, *flags):
    """Starts the node, and kills it after the upload. Returns its state machine version, a full backup and the result of CORRUPTION."""
    node.start(*flags, "-auto-backup", releases.backup_config(directory)).execute("CREATE TABLE truth(a)")
    node.wait_log("has a new base")
    write_all(node, "old_")
    version = node.get("/status?key=store.rules").json["newest"]
    assert stored_right(node, "old_") == corrected_by(version)
    last = node.post("/db/execute?raft_index", [CACHED]).json["raft_index"]
    releases.wait_uploaded(directory, last)
    image, corruption = node.get("/db/backup").body, node.query(CORRUPTION)
    node.kill()
    return version, image, corruption


def make(program, name):
    with tempfile.TemporaryDirectory() as directory:
        version, image, corruption = write(releases.single_node(program, directory), directory)
        pathlib.Path(directory, "backup.db").write_bytes(image)
        releases.pack(name, directory, {"version": version, "corruption": corruption}, ["1", "store", "backup.db"])


def unpack(name, node, directory):
    """Returns the same as write()."""
    expected = releases.unpack(name, directory)
    node.data = f"{directory}/1"
    return expected["version"], pathlib.Path(directory, "backup.db").read_bytes(), expected["corruption"]
