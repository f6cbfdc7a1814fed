"""A minimal Debian, made by mmdebstrap, for the long tests of the image and of the packages.

They are in the soak tier, and need root and `make deps-packaging`.  PACKAGING_CACHE=DIR keeps the systems and the image's layers
from run to run.  MIRROR names another mirror than apt's.
"""
import os
import shutil
import subprocess

import pytest

from conftest import ROOT, SANITIZED


def needs(*programs):
    """Skips a test without root or these programs."""
    missing = [p for p in programs if shutil.which(p) is None]
    why = ("the ordinary binaries are packed" if SANITIZED else
           "needs root" if os.geteuid() != 0 else
           "there is no %s: `make deps-packaging`" % missing[0] if missing else "")
    return pytest.mark.skipif(bool(why), reason=why)


def check(*command, status=0, timeout=3600, **more):
    """All that a command has printed."""
    if "input" not in more:
        more.setdefault("stdin", subprocess.DEVNULL)
    done = subprocess.run([str(word) for word in command], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          timeout=timeout, check=False, **more)
    assert status is None or done.returncode == status, "%s\n%s" % (command, done.stdout[-4000:])
    return done.stdout


def home(tmp_path_factory):
    """Where what takes long to make is put."""
    path = os.environ.get("PACKAGING_CACHE") or tmp_path_factory.mktemp("debian")
    os.makedirs(path, exist_ok=True)
    return str(path)


def mirror():
    return os.environ.get("MIRROR") or check("bash", ROOT + "/deploy/build/apt-mirrors").split()[0]


def tarball(path, suite, *options):
    if not os.path.exists(path):
        # A mirror that lags behind has lists past their date.  They are signed all the same.
        check("mmdebstrap", "--variant=minbase", "--format=tar", '--aptopt=Acquire::Check-Valid-Until "false"', *options,
              suite, path + ".new", mirror())
        os.rename(path + ".new", path)
    return path
