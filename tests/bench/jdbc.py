"""Start one node and PostgreSQL, and run the JDBC driver's Benchmark class on both: `make bench-jdbc`."""
import os
import subprocess
import sys
import tempfile
from pathlib import Path

from compare import postgres
from nodes import ROOT, Node, kill_nodes


def main() -> int:
    classpath = ":".join(f"{ROOT}/build/java/{part}" for part in ("rqlited-jdbc.jar", "dependency/postgresql.jar", "test-classes"))
    # /tmp may be in memory, where syncs cost nothing.
    with tempfile.TemporaryDirectory(dir="/var/tmp") as directory:
        os.chmod(directory, 0o711)  # PostgreSQL may run as another user
        try:
            # Linux may share the CPU by session, and each PostgreSQL backend has its own.
            node = Node(directory, [], wrapper=["setsid"])
            node.start()
            ours = f"jdbc:rqlited://127.0.0.1:{node.http}?{os.environ.get('OPTIONS', '')}"
            with postgres.running(Path(directory)) as server:
                peer = ("jdbc:postgresql://{PGHOST}:{PGPORT}/postgres?user={PGUSER}&password={PGPASSWORD}"
                        "&sslmode=disable&prepareThreshold=1&reWriteBatchedInserts=true").format(**server.env)
                return subprocess.call(["setsid", "java", "-XX:+UseSerialGC", "-cp", classpath, "rqlited.jdbc.Benchmark", *sys.argv[1:]],
                                       env=os.environ | {"OUR_URL": ours, "PEER_URL": peer})
        finally:
            kill_nodes()


if __name__ == "__main__":
    sys.exit(main())
