"""Programs from package registries that some tests need, installed once in the user's cache (tool_cache.py).

A test whose tools cannot be had (no toolchain, no registry) is skipped with a message, or fails if REQUIRE_TOOLS is set.
"""
import functools
import glob
import inspect
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

import tool_cache
from tiers import not_in_quick

_unavailable = pytest.fail if os.environ.get("REQUIRE_TOOLS") else pytest.skip


def _once(name, make, *pins):
    """The directory that make(directory) fills. A change of the pins, or of make's code, fills another one."""
    not_in_quick(name)
    return tool_cache.install(name, (inspect.getsource(make), pins), make)


@functools.cache  # apt-cache takes a second, and each call of a tool would repeat it.
def _output(*command):
    return subprocess.run(command, capture_output=True, check=False).stdout


def _files(directory):
    return sorted((str(path.relative_to(directory)), path.read_bytes()) for path in Path(directory).rglob("*") if path.is_file())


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
    def make_pip(directory):
        _run([sys.executable, "-m", "venv", directory], "no virtual environment")

    # Installing pip costs more than most packages do, so all environments share one copy.
    shared = _once("pip", make_pip, os.path.realpath(sys.executable), sys.version)

    def make(directory):
        _run([sys.executable, "-m", "venv", "--without-pip", directory], "no virtual environment")
        with open(os.path.join(_site_packages(directory), "shared-pip.pth"), "w", encoding="utf-8") as f:
            f.write("import site; site.addsitedir(%r)\n" % _site_packages(shared))
        _run([os.path.join(directory, "bin", "python"), "-m", "pip", "install", "-q", "--disable-pip-version-check", "--no-compile",
              *requirements], "PyPI")
    return os.path.join(_once(name, make, shared, requirements), "bin", "python")


def python_source(name, python, requirement):
    """The archive of a package's sources on PyPI, fetched by the pip of an interpreter from python_with()."""
    def make(directory):
        _run([python, "-m", "pip", "download", "-q", "--disable-pip-version-check", "--no-deps", "--no-binary",
              requirement.partition("==")[0], "-d", directory, requirement], "PyPI")
    return glob.glob(os.path.join(_once(name, make, requirement), "*.tar.gz"))[0]


def go_program(name, source):
    """A program built from a directory with a go.mod."""
    not_in_quick(name)
    if shutil.which("go") is None:
        _unavailable("there is no Go toolchain")

    def make(directory):
        shutil.copytree(source, os.path.join(directory, "src"))
        env = dict(os.environ, GOFLAGS="-mod=mod", GOTOOLCHAIN="local")
        _run(["go", "build", "-o", os.path.join(directory, "program"), "."], "Go", env=env,
             cwd=os.path.join(directory, "src"))
    return os.path.join(_once(name, make, _files(source), _output("go", "version")), "program")


def node_program(name, source, main):
    """The command of a program in a directory with a package.json."""
    not_in_quick(name)
    if shutil.which("node") is None or shutil.which("npm") is None:
        _unavailable("there is no Node.js with npm")

    def make(directory):
        shutil.copytree(source, os.path.join(directory, "src"))
        _run(["npm", "install", "--no-audit", "--no-fund", "--ignore-scripts"], "npm",
             cwd=os.path.join(directory, "src"))
    return ["node", os.path.join(_once(name, make, _files(source), _output("node", "--version")), "src", main)]


def packed_npm_package(name, source):
    """The directory of a package after `npm pack` in a copy of its source, and `npm install` of that tarball."""
    not_in_quick(name)
    if shutil.which("npm") is None:
        _unavailable("there is no Node.js with npm")
    built = "dist", "node_modules"

    def make(directory):
        copy = shutil.copytree(source, os.path.join(directory, "source"), ignore=shutil.ignore_patterns(*built, "*.tgz"))
        _run(["npm", "pack", "--pack-destination", directory], "npm pack", cwd=copy)
        shutil.rmtree(copy)
        _run(["npm", "install", "--no-audit", "--no-fund", "--prefix", directory, *Path(directory).glob("*.tgz")], "npm")
    files = [file for file in _files(source) if not file[0].startswith(built)]
    package, = Path(_once(name, make, files, _output("node", "--version"))).glob("node_modules/[!.]*")
    return package


def conda_program(name, package):
    """A program that Debian lacks: the one on the PATH, or else conda-forge's, where there is micromamba."""
    not_in_quick(name)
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
    not_in_quick(name)
    if shutil.which(name):
        return shutil.which(name)

    def make(directory):
        script = ('for p; do apt-get download "$p" && dpkg-deb --fsys-tarfile "$p"_*.deb | tar -x ./%s/%s && '
                  'rm ./*.deb && exit; done; exit 1' % (where, name))
        _run(["sh", "-c", script, "sh", *packages], "Debian's " + name, cwd=directory)
    versions = _output("sh", "-c", 'apt-cache show --no-all-versions "$@" | grep ^Filename:', "sh", *packages)
    return os.path.join(_once(name, make, where, versions), where, name)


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
    return os.path.join(_once("sqlean", make, _output("cc", "--version")), "sqlean.so")
