"""Compare one node and the JDBC driver with PostgreSQL and pgjdbc: `make bench-jdbc`."""
import argparse
import os
import subprocess
import sys
import tempfile
from pathlib import Path

from compare import java, postgres, tpcc
from nodes import RQLITED, Node, kill_nodes


def operations(directory: Path, release: java.Release, rounds: int, slice_ms: int) -> None:
    node = Node(tempfile.mkdtemp(dir=directory), [], binary=release.server, wrapper=java.OWN_SESSION)
    node.start()
    with postgres.running(directory) as server:
        urls = {"OUR_URL": java.our_url(node.http), "PEER_URL": java.postgres_url(server, int(server.env["PGPORT"]))}
        if subprocess.call(java.command(release.jar, "Benchmark", rounds, slice_ms), env=os.environ | urls):
            sys.exit("the Java client failed")
    kill_nodes()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("rounds", type=int, nargs="?", help="default: 7, and 3 for TPC-C")
    parser.add_argument("milliseconds", type=int, nargs="?", help="of each measurement; default: 500, and 2000 for TPC-C")
    parser.add_argument("--only", choices=["operations", "tpcc", "instructions"], help="default: the first two; the last needs Valgrind")
    parser.add_argument("--baseline", nargs=3, metavar=("NAME", "SERVER", "JAR"), help="also measure another release")
    parser.add_argument("--small", action="store_true", help="run TPC-C with a tenth of one warehouse")
    parser.add_argument("--nodes", type=int, choices=[1, 3], default=1, help="for TPC-C; PostgreSQL gets as many; default: 1")
    parser.add_argument("--profiles", type=Path, metavar="DIRECTORY", help="keep Callgrind's profiles")
    args = parser.parse_args()
    releases = [java.Release("rqlited", RQLITED, f"{java.BUILD}/rqlited-jdbc.jar")]
    if args.baseline:
        releases.append(java.Release(*args.baseline))
    # /tmp may be in memory, where syncs cost nothing.
    with tempfile.TemporaryDirectory(dir="/var/tmp") as name:
        directory = Path(name)
        directory.chmod(0o711)  # PostgreSQL may run as another user
        try:
            if args.only in (None, "operations"):
                for release in releases:
                    print(f"\nOperations of {release.name}\n", flush=True)
                    operations(directory, release, args.rounds or 7, args.milliseconds or 500)
            if args.only in (None, "tpcc"):
                print("\nTPC-C\n", flush=True)
                tpcc.rates(directory, releases, tpcc.SMALL if args.small else tpcc.FULL, args.nodes,
                           args.rounds or 3, args.milliseconds or 2000)
            if args.only == "instructions":
                tpcc.instructions(directory, releases, args.profiles)
        finally:
            kill_nodes()


if __name__ == "__main__":
    main()
