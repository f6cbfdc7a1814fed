"""-extensions-path with archives, and the extensions that the image brings.  Files and directories are in test_lifecycle.py."""
import gzip
import hashlib
import io
import os
import stat
import struct
import subprocess
import tarfile
import zipfile

import pytest

import releases
from conftest import ROOT
from test_cluster import addr, write_peers
from test_history import QUICK, Backup, Model
from test_lifecycle import log_fatal

NUMBER = """#include <sqlite3ext.h>
SQLITE_EXTENSION_INIT1
static void number(sqlite3_context *c, int n, sqlite3_value **v)
{ (void)n; (void)v; sqlite3_result_int(c, %d); }
int sqlite3_extension_init(sqlite3 *db, char **e, const sqlite3_api_routines *api)
{ (void)e; SQLITE_EXTENSION_INIT2(api);
  return sqlite3_create_function(db, "%s", 0, SQLITE_UTF8 | SQLITE_DETERMINISTIC, 0, number, 0, 0); }
"""
LIMIT = 256 << 20


@pytest.fixture(scope="module")
def libraries(tmp_path_factory):
    """Names and bytes of two extensions: seven() and eight()."""
    made = {}
    for value, function, name in (7, "seven", "seven.so"), (8, "eight", "é" + "ight" * 30 + ".so"):
        path = tmp_path_factory.mktemp("extension") / name
        subprocess.run(["cc", "-shared", "-fPIC", "-o", path, "-x", "c", "-"], input=NUMBER % (value, function), text=True,
                       check=True)
        made[name] = path.read_bytes()
    return made


def tar(files, form=tarfile.PAX_FORMAT):
    """files: name -> bytes, or the type of what is no file."""
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w", format=form) as archive:
        for name, what in files.items():
            entry = tarfile.TarInfo(name)
            if isinstance(what, bytes):
                entry.size = len(what)
                archive.addfile(entry, io.BytesIO(what))
            else:
                entry.type = {stat.S_IFDIR: tarfile.DIRTYPE, stat.S_IFLNK: tarfile.SYMTYPE, stat.S_IFCHR: tarfile.CHRTYPE,
                              stat.S_IFIFO: tarfile.FIFOTYPE, "hard": tarfile.LNKTYPE}[what]
                entry.linkname = "../../outside" if entry.issym() or entry.islnk() else ""
                archive.addfile(entry)
    return out.getvalue()


def tar_gz(files):
    return gzip.compress(tar(files), 0)  # stored, so that a test can change one byte of a file


def gnu_tar_gz(files):
    return gzip.compress(tar(files, tarfile.GNU_FORMAT))


def zipped(files):
    out = io.BytesIO()
    with zipfile.ZipFile(out, "w") as archive:
        for name, what in files.items():
            entry = zipfile.ZipInfo(name)
            entry.external_attr = ((stat.S_IFREG if isinstance(what, bytes) else what) | 0o644) << 16
            archive.writestr(entry, what if isinstance(what, bytes) else b"../../outside" * (what == stat.S_IFLNK))
    return out.getvalue()


def put(directory, name, data):
    path = os.path.join(directory, name)
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "wb") as f:
        f.write(data)
    return path


def names(node):
    return node.get("/status?key=extensions").json["names"]


def refusal(node, directory, data):
    """What is said of such an archive."""
    path = put(directory, "archive", data)
    before, _, said = log_fatal(node, "-extensions-path", path).partition(path + ": ")
    assert before == "failed to create extensions store: "
    assert not [name for _, dirs, files in os.walk(directory) for name in dirs + files if "outside" in name]
    assert all(entry.is_file(follow_symlinks=False) for entry in os.scandir(node.in_data("extensions")))
    return said


# --- what is taken -----------------------------------------------------------------------------------

def test_e7_a_set_is_the_same_however_it_comes(cluster, directory, libraries):
    files = [put(directory, "files/" + name, data) for name, data in libraries.items()]
    by_tools = {"./": stat.S_IFDIR, "./._seven.so": b"fork", ".DS_Store": b"view", "__MACOSX/": stat.S_IFDIR,
                "__MACOSX/._seven.so": b"fork", **{"./" + name: libraries[name] for name in reversed(libraries)}}
    for items in files, *([put(directory, pack.__name__, pack(by_tools))] for pack in (zipped, tar_gz, gnu_tar_gz)):
        assert names(cluster.add(*QUICK, "-extensions-path", ",".join(items))) == sorted(libraries)
    cluster.wait_voters(4)
    cluster.leader().execute("CREATE TABLE t(a, b)", "INSERT INTO t VALUES(seven(), eight())")
    assert cluster.wait_same("SELECT * FROM t") == [[7, 8]]


def test_a_later_name_overwrites_and_an_archive_may_be_empty(node, directory, libraries):
    archives = [zipped({"seven.so": b"old" * 100000}), zipped({}), tar_gz({}), tar_gz({"seven.so": libraries["seven.so"]})]
    node.start("-extensions-path", ",".join(put(directory, str(i), data) for i, data in enumerate(archives)))
    assert names(node) == ["seven.so"] and os.path.getsize(node.in_data("extensions", "seven.so")) == len(libraries["seven.so"])
    assert node.one("SELECT seven()") == 7


def test_libarchive_is_in_no_node_that_runs(node, directory, libraries):
    node.start("-extensions-path", put(directory, "a.zip", zipped(libraries)))
    with open("/proc/%d/maps" % node.process.pid, encoding="utf-8") as f:
        mapped = f.read()
    assert "seven.so" in mapped and "libarchive" not in mapped


def test_a_restore_and_a_recovery_take_archives(node, directory, libraries):
    backup = Backup(directory)
    model = Model().begin(node.start("-extensions-path", put(directory, "a.zip", zipped(libraries)), *backup.flags), backup)
    model.rows[1] = "v7"
    model.execute(node, "INSERT INTO t(k, v) VALUES(1, 'v' || seven())")
    backup.wait(model)
    node.kill()
    flags = "-extensions-path", put(directory, "a.tar.gz", tar_gz(libraries))
    assert backup.restore(*flags) == model.rows
    os.makedirs(node.in_data("raft"), exist_ok=True)
    write_peers(node, ("1", addr(node), {}))
    node.start(*flags)
    assert not os.path.exists(node.in_data("raft", "peers.json"))
    assert node.query("SELECT v, eight() FROM t WHERE k = 1") == [["v7", 8]]


# --- what is refused ---------------------------------------------------------------------------------

@pytest.mark.parametrize("pack", [zipped, tar_gz])
def test_only_files_at_the_top_are_taken(node, directory, pack):
    for name, what, said in [
            ("sub/", stat.S_IFDIR, "sub/ is a subdirectory, or lies in one: pack the files alone"),
            ("./sub/outside", b"x", "sub/outside is a subdirectory, or lies in one: pack the files alone"),
            (".hidden/outside", b"x", ".hidden/outside is a subdirectory, or lies in one: pack the files alone"),
            ("..", b"x", ".. leads out of the archive"),
            ("../outside", b"x", "../outside leads out of the archive"),
            ("__MACOSX/../../outside", b"x", "__MACOSX/../../outside leads out of the archive"),
            (directory + "/outside", b"x", directory + "/outside leads out of the archive"),
            ("a.so", stat.S_IFLNK, "a.so is a link: pack the file itself"),
            ("a.so", stat.S_IFCHR, "a.so is no regular file"),
            ("a" * 256, b"x", "a" * 200 + " is too long a name"),
            ("a\n[rqlited] forged", b"x", "a name in it has a control character")]:
        assert refusal(node, directory, pack({"first.so": b"x", name: what})) == said


def test_a_tar_has_further_kinds_of_entries(node, directory):
    assert refusal(node, directory, tar_gz({"a.so": "hard"})) == "a.so is a link: pack the file itself"
    assert refusal(node, directory, tar_gz({"a.so": stat.S_IFIFO})) == "a.so is no regular file"


@pytest.mark.parametrize("pack", [zipped, tar_gz])
def test_an_archive_that_is_cut_or_damaged_is_refused(node, directory, pack):
    whole = pack({"a.so": b"genuine" + bytes(200000), "b.so": b"x"})
    for size in 4, 100, len(whole) // 2, len(whole) - 30, len(whole) - 3:
        assert "cut short" in refusal(node, directory, whole[:size]), size
    assert "corrupt" in refusal(node, directory, whole.replace(b"genuine", b"forgery"))


def test_gzip_must_hold_a_whole_tar(node, directory, libraries):
    for inner in libraries["seven.so"], tar(libraries)[:5000], tar_gz(libraries):
        assert "no tar.gz that can be read" in refusal(node, directory, gzip.compress(inner))


@pytest.mark.soak
def test_bombs_are_refused(node, directory):
    too_big = "it unpacks to more than 256 MiB"
    entry = tarfile.TarInfo("a.so")
    entry.size = LIMIT + 1
    assert refusal(node, directory, gzip.compress(entry.tobuf() + bytes(10240))) == too_big
    assert refusal(node, directory, tar_gz({}) + gzip.compress(bytes(1 << 20)) * 257) == too_big
    told = zipped({"a.so": b"x" * 77}).replace(struct.pack("<II", 77, 77), struct.pack("<II", 77, LIMIT + 1))
    assert refusal(node, directory, told) == too_big
    assert refusal(node, directory, zipped({".%d" % i: b"" for i in range(1001)})) == "it has more than 1000 entries"


def test_an_item_that_would_never_end_is_refused(node, directory):
    os.mkfifo(directory + "/pipe")
    assert log_fatal(node, "-extensions-path", directory + "/pipe").endswith("/pipe is neither a file nor a directory")


def test_what_the_start_would_delete_is_refused_first(node, directory, libraries):
    original = put(directory, "seven.so", libraries["seven.so"])
    node.start("-extensions-path", original).stop()
    own = node.in_data("extensions")
    os.mkdir(directory + "/links")
    os.symlink(own, directory + "/alias")
    os.symlink("../alias/seven.so", directory + "/links/seven.so")
    os.symlink(original, own + "/out.so")
    os.symlink(own + "/out.so", directory + "/through.so")
    for item in (own, own + "/", own + "/seven.so", own + "/out.so", os.path.relpath(own + "/seven.so"),
                 *(directory + "/" + name for name in ("alias", "alias/seven.so", "links", "links/seven.so", "through.so"))):
        said = log_fatal(node, "-extensions-path", original + "," + item)
        assert said.endswith(" lies in %s, which each start empties: keep it somewhere else" % own), item
        assert sorted(os.listdir(own)) == ["out.so", "seven.so"]
    assert names(node.start("-extensions-path", put(node.in_data(), "extensions.zip", zipped(libraries)))) == sorted(libraries)


# --- those of the image --------------------------------------------------------------------------------

MISC = {
    "base64.so": ("base64(x'010203') || hex(base64('AQID'))", "AQID\n010203"),
    "base85.so": ("hex(base85(base85(x'0102030405')))", "0102030405"),
    "decimal.so": ("decimal_add('0.1', '0.2')", "0.3"),
    "ieee754.so": ("ieee754(45.25)", "ieee754(181,-2)"),
    "regexp.so": ("('abbc' REGEXP '^ab+c$') || ('ac' REGEXP '^ab+c$')", "10"),
    "rot13.so": ("rot13('abc')", "nop"),
    "series.so": ("(SELECT sum(value) FROM generate_series(1, 100))", 5050),
    "sha1.so": ("sha1('abc')", hashlib.sha1(b"abc").hexdigest()),
    "shathree.so": ("lower(hex(sha3('abc')))", hashlib.sha3_256(b"abc").hexdigest()),
    "totype.so": ("tointeger('12') + (tointeger('12x') IS NULL)", 13),
    "uint.so": ("'a9' < 'a10' COLLATE uint", 1),
}


def make_misc_zip(out):
    """Build it as the image does, from the last release's SQLite."""
    subprocess.run(["bash", f"{ROOT}/deploy/docker/make-extensions", releases.build(releases.LATEST, "sqlite"), out], check=True)


@pytest.mark.soak
def test_those_of_the_image_give_the_same_on_three_nodes(cluster, directory):
    make_misc_zip(directory + "/opt")
    leader = cluster.start(3, *QUICK, "-extensions-path", directory + "/opt/misc.zip").leader()
    assert names(leader) == sorted(MISC)
    leader.execute("CREATE TABLE t(a)", *("INSERT INTO t VALUES(%s)" % expression for expression, _ in MISC.values()))
    assert cluster.wait_same("SELECT a FROM t") == [[value] for _, value in MISC.values()]
    for call in "sha1_query('SELECT 1')", "sha3_query('SELECT 1')", "sha3_query('SELECT 1', 256)":
        assert "no such function" in leader.post("/db/query", ["SELECT " + call]).text
