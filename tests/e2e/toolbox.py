"""Programs from package registries that some tests need, installed once below the build directory.

A test whose tools cannot be had (no toolchain, no registry) is skipped with a message, or fails if REQUIRE_TOOLS is set.
"""
import fcntl
import glob
import os
import shutil
import subprocess
import sys

import pytest

from conftest import ROOT

HOME = os.path.join(ROOT, "build", "tools")
_unavailable = pytest.fail if os.environ.get("REQUIRE_TOOLS") else pytest.skip


def _once(name, make):
    """The directory build/tools/<name>, filled by make(directory) if it is not there yet."""
    os.makedirs(HOME, exist_ok=True)
    final = os.path.join(HOME, name)
    with open(final + ".lock", "w", encoding="ascii") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not os.path.exists(os.path.join(final, "complete")):
            shutil.rmtree(final, ignore_errors=True)
            os.mkdir(final)
            make(final)
            open(os.path.join(final, "complete"), "w", encoding="ascii").close()
    return final


def _run(command, what, **more):
    try:
        done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=300, check=False,
                              text=True, **more)
    except (OSError, subprocess.TimeoutExpired) as e:
        _unavailable("%s: %s" % (what, e))
    if done.returncode != 0:
        _unavailable("%s: %s" % (what, done.stdout[-400:]))


def _site_packages(environment):
    return glob.glob(os.path.join(glob.escape(environment), "lib", "*", "site-packages"))[0]


def python_with(name, *requirements):
    """A Python interpreter that has these packages of PyPI."""
    def make(directory):
        # Installing pip costs more than most packages do, so all environments share one copy.
        shared = _once("pip", lambda path: _run([sys.executable, "-m", "venv", path], "no virtual environment"))
        _run([sys.executable, "-m", "venv", "--without-pip", directory], "no virtual environment")
        with open(os.path.join(_site_packages(directory), "shared-pip.pth"), "w", encoding="utf-8") as f:
            f.write("import site; site.addsitedir(%r)\n" % _site_packages(shared))
        _run([os.path.join(directory, "bin", "python"), "-m", "pip", "install", "-q", "--disable-pip-version-check", "--no-compile",
              *requirements], "PyPI")
    return os.path.join(_once(name, make), "bin", "python")


def python_source(name, python, requirement):
    """The archive of a package's sources on PyPI, fetched by the pip of an interpreter from python_with()."""
    def make(directory):
        _run([python, "-m", "pip", "download", "-q", "--disable-pip-version-check", "--no-deps", "--no-binary",
              requirement.partition("==")[0], "-d", directory, requirement], "PyPI")
    return glob.glob(os.path.join(_once(name, make), "*.tar.gz"))[0]


def go_program(name, source):
    """A program built from a directory with a go.mod."""
    if shutil.which("go") is None:
        _unavailable("there is no Go toolchain")

    def make(directory):
        shutil.copytree(source, os.path.join(directory, "src"))
        env = dict(os.environ, GOFLAGS="-mod=mod", GOTOOLCHAIN="local")
        _run(["go", "build", "-o", os.path.join(directory, "program"), "."], "Go", env=env,
             cwd=os.path.join(directory, "src"))
    return os.path.join(_once(name, make), "program")


def node_program(name, source, main):
    """The command of a program in a directory with a package.json."""
    if shutil.which("node") is None or shutil.which("npm") is None:
        _unavailable("there is no Node.js with npm")

    def make(directory):
        shutil.copytree(source, os.path.join(directory, "src"))
        _run(["npm", "install", "--no-audit", "--no-fund", "--ignore-scripts"], "npm",
             cwd=os.path.join(directory, "src"))
    return ["node", os.path.join(_once(name, make), "src", main)]


def conda_program(name, package):
    """A program that Debian lacks: the one on the PATH, or else conda-forge's, where there is micromamba."""
    if shutil.which(name):
        return shutil.which(name)
    if shutil.which("micromamba") is None:
        _unavailable("there is no %s, nor micromamba to get it" % name)

    def make(directory):
        _run(["micromamba", "create", "-y", "-q", "-p", os.path.join(directory, "env"), "-c", "conda-forge", package],
             "conda-forge")
    return os.path.join(_once(package, make), "env", "bin", name)


def debian_program(name, *packages, where="usr/bin"):
    """The one on the PATH, or else out of the first of these packages that has it.  That is unpacked, not installed:
    installing would start a service."""
    if shutil.which(name):
        return shutil.which(name)

    def make(directory):
        script = ('for p; do apt-get download "$p" && dpkg-deb --fsys-tarfile "$p"_*.deb | tar -x ./%s/%s && '
                  'rm ./*.deb && exit; done; exit 1' % (where, name))
        _run(["sh", "-c", script, "sh", *packages], "Debian's " + name, cwd=directory)
    return os.path.join(_once(name, make), where, name)


def sqlean():
    """sqlean.so, built from the sources in its author's Python package."""
    def make(directory):
        archive = python_source("sqlean-source", python_with("sqlite-vec", "sqlite-vec==0.1.9"), "sqlean.py==3.50.4.5")
        modules = "define", "text", "time", "uuid"
        entry = ('#include "sqlite3ext.h"\nSQLITE_EXTENSION_INIT1\n'
                 "int sqlite3_sqlean_init(sqlite3 *db, char **error, const sqlite3_api_routines *api) {"
                 "SQLITE_EXTENSION_INIT2(api);" + "".join(f"int {m}_init(sqlite3 *); {m}_init(db);" for m in modules) +
                 "return SQLITE_OK; }")
        subprocess.run(["tar", "-xf", archive, "--strip-components=1"], cwd=directory, check=True)
        subprocess.run(["cc", "-w", "-shared", "-fPIC", "-Isqlite", "-o", "sqlean.so", *(f"sqlite/sqlean-{m}.c" for m in modules),
                        "-x", "c", "-"], input=entry, text=True, cwd=directory, check=True)
    return os.path.join(_once("sqlean", make), "sqlean.so")
