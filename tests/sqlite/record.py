"""Choose SQLite's ordinary test files, and record the SQL that they run in SQLite's own test program."""
import os
import re
import resource
import subprocess
import tempfile
from pathlib import Path

DIRECTORIES = "test", "ext/fts5/test", "ext/rtree"
FAULTS = r"fuzz|crash|corrupt|malloc|ioerr|(?<!de)fault|_err$|ubsan|^(rtreeA|withM|misuse|imposter1|diskfull|fts4record|fts5circref|rtreecirc)$"
SECURITY = r"auth|^(trustschema1|fts3atoken2?)$"
RUNNERS = r"^(all|full|quick|veryquick|extraquick|permutations|soak|memleak|fts3|rtree|rbu|session)$"
# Files, locks, threads, memory, speed and other programs.
NOT_SQL = (r"^(wal|e_wal|shell|thread|win32|lock|shared|shmlock|superlock|mmap|big(file|mmap|sort)|multiplex|quota|speed|pager|pcache|journal|jrnl|"
           r"mjournal|memsubsys|mem5|mutex|notify|oserror|symlink|syscall|sync|uri|e_uri|zipfile|loadext|backcompat|backup|snapshot|qrf|sqldiff|"
           r"analyzer|sqllog|avfs|cksumvfs|8_3|bitvec|busy|nolock|rowallock|unixexcl|external_reader|pendingrace|manydb|delete_db|extension01|"
           r"vtabH|swarmvtab|recover|dbdata|pragma3|fts5multiclient|io$|init$|misc7|readonly|sort3|temptable2|vacuum6|memjournal2)")
LIMITS = {resource.RLIMIT_FSIZE: 200 << 20, resource.RLIMIT_AS: 1 << 30, resource.RLIMIT_CORE: 0}
# Tests sync often, which costs nothing in memory.
SCRATCH = "/dev/shm" if os.access("/dev/shm", os.W_OK) else None


def ordinary_files(source):
    files = [path for name in DIRECTORIES for path in sorted((source / name).glob("*.test"))]
    return [path for path in files if not re.search(f"{FAULTS}|{SECURITY}|{RUNNERS}|{NOT_SQL}", path.stem)]


def set_limits():
    for kind, limit in LIMITS.items():
        resource.setrlimit(kind, (limit, limit))


def record(fixture, test, output):
    """Write the recording in the format of record.tcl. The test's own verdict does not matter."""
    draft = output.with_suffix(".draft")
    with tempfile.TemporaryDirectory(dir=SCRATCH) as scratch:
        subprocess.run([fixture, Path(__file__).resolve().with_suffix(".tcl"), test, draft], cwd=scratch, preexec_fn=set_limits, timeout=600,
                       stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    draft.rename(output)
