"""The workload of `make pgo` (deploy/build/train.py), without which `make deb` and the image cannot be built."""
import os
import signal
import subprocess
from contextlib import suppress

import pytest

from conftest import BIN, PATIENCE, ROOT, wait_until


@pytest.fixture
def trainer(tmp_path):
    process = subprocess.Popen(["/usr/bin/python3", "-B", "deploy/build/train.py", f"{BIN}/rqlited"], cwd=ROOT, start_new_session=True,
                               env={**os.environ, "PYTHONPATH": "build/pgo-stubs", "TMPDIR": str(tmp_path)})
    yield process
    with suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)
    process.wait()


@pytest.mark.soak
def test_the_workload_succeeds(trainer):
    assert trainer.wait() == 0


def test_an_interrupted_training_leaves_no_node_or_file(trainer, tmp_path):
    wait_until(lambda: list(tmp_path.glob("*/data/*")), "the first node")
    trainer.terminate()
    assert trainer.wait(PATIENCE) != 0
    assert not list(tmp_path.iterdir())
    with pytest.raises(ProcessLookupError):
        os.killpg(trainer.pid, 0)
