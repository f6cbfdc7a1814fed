"""Random programs for one process under --dir, and the states that killing it could leave.

A plan is a list of Python statements, each with at most one effect. After each one, the model has a state: for each
path, what a failover may leave there. SQLite's logs do not appear."""
import copy
import itertools
import math

# The rows of ../seed.db without and with ../seed.db-wal.
SEED, SEED_WITH_WAL = [1], [1, 2]
LOG_BYTES = 2000000


class File:
    """`versions` are the contents since it was last closed or synced."""

    def __init__(self, content):
        self.versions, self.is_open = [content], False

    def admits(self, found):
        if not isinstance(found, bytes):
            return False
        return found in self.versions or (self.is_open and any(each.startswith(found) for each in self.versions))


class Database:
    def __init__(self, *states):
        self.states = list(states)  # lists of rows; None without a table; ... while it is being copied

    def admits(self, found):
        return ... in self.states or found in self.states


class Plan:
    def __init__(self, rng, directory, found, restores):
        """`found` is a listing of the process's own subdirectory. A host that becomes the owner again keeps its hard links."""
        self.rng, self.top, self.restores = rng, directory.name, restores
        files = {}
        self.tree = {path: Database(value) if path.endswith(".db")
                     else files.setdefault((directory / path).stat().st_ino, File(value)) if isinstance(value, bytes) else value
                     for path, value in found.items()}
        self.statements, self.states, self.barriers = [], [copy.deepcopy(self.tree)], []

    def step(self, statement, is_barrier=False):
        self.statements.append(statement)
        self.states.append(copy.deepcopy(self.tree))
        if is_barrier:
            self.barriers.append(len(self.statements))

    def name(self, path):
        return repr(f"data/{self.top}/{path}")

    def paths(self, kind):
        return [path for path, value in self.tree.items() if isinstance(value, kind) and path not in ("main.db", "log")]

    def new_path(self, suffix=""):
        return self.rng.choice(["", *(f"{path}/" for path in self.paths(dict))]) + f"n{self.rng.randrange(10**6)}{suffix}"

    def data(self):
        """An expression and its value. It never ends like an earlier one."""
        word, times = f"{self.rng.randrange(10**9)};".encode(), self.rng.choice([1, 1, 400, 2000])
        return f"{word!r} * {times}", word * times

    def commit(self, path="main.db", connection="main"):
        value = self.rng.randrange(10**9)
        self.tree[path].states = [[*self.tree[path].states[-1], value]]
        self.step(f"{connection}.execute('INSERT INTO t VALUES({value})')", is_barrier=True)

    def maybe_commit(self):
        if self.rng.random() < 0.5:
            self.commit()

    def open(self, path, flags):
        file = self.tree.setdefault(path, File(b""))
        file.is_open = True
        self.step(f"f = os.open({self.name(path)}, {flags} | os.O_CREAT, 0o644)")
        return file

    def write(self, file, base):
        expression, value = self.data()
        file.versions.append(base + value)
        self.step(f"os.write(f, {expression})")

    def settle(self, file, statement, is_barrier=False):
        file.versions, file.is_open = file.versions[-1:], is_barrier
        self.step(statement, is_barrier)

    def create_file(self):
        file = self.open(path := self.new_path(), "os.O_WRONLY | os.O_EXCL")
        self.maybe_commit()
        self.write(file, b"")
        self.settle(file, "os.close(f)")
        return path

    def replace_file(self):
        old = self.rng.choice(self.paths(File) or [self.new_path()])
        self.move(self.create_file(), old)

    def rewrite_file(self):
        file = self.tree[path := self.create_file()]
        file.versions = [b""]
        self.open(path, "os.O_WRONLY | os.O_TRUNC")
        self.commit()
        self.write(file, b"")
        self.settle(file, "os.close(f)")

    def append(self):
        file = self.open(self.rng.choice(self.paths(File) or [self.new_path()]), "os.O_WRONLY | os.O_APPEND")
        for _ in range(2):
            self.write(file, file.versions[-1])
            if self.rng.random() < 0.7:
                self.settle(file, "os.fsync(f)", is_barrier=True)
        self.settle(file, "os.close(f)")

    def rotate_log(self):
        """It is large enough to be read from its end, and then starts again with other bytes."""
        file = self.open("log", "os.O_WRONLY | os.O_APPEND")
        for extra in 0, 5000:
            byte = bytes([self.rng.randrange(1, 256)])
            file.versions.append(b"")
            self.step("os.ftruncate(f, 0)")
            file.versions.append(byte * (LOG_BYTES + extra))
            self.step(f"os.write(f, {byte!r} * {LOG_BYTES + extra})")
            self.settle(file, "os.fsync(f)", is_barrier=True)
        del self.tree["log"]
        self.step(f"os.unlink({self.name('log')}), os.close(f)")

    def write_mapping(self):
        file = self.tree[path := self.create_file()]
        self.open(path, "os.O_RDWR")
        self.step("m = mmap.mmap(f, 0)")
        for byte in b"xy":
            file.versions.append(bytes([byte]) + file.versions[-1][1:])
            self.step(f"m[0] = {byte}")
            self.settle(file, self.rng.choice(["os.fdatasync(f)", "os.fsync(f)", "m.flush()"]), is_barrier=True)
        self.settle(file, "m.close(), os.close(f)")

    def move(self, old, new):
        for path in [each for each in self.tree if each == old or each.startswith(f"{old}/")]:
            self.tree[new + path[len(old):]] = self.tree.pop(path)
        self.step(f"os.rename({self.name(old)}, {self.name(new)})")

    def rename(self):
        movable = [path for path in self.paths((File, dict, str))
                   if self.restores or not any(each.startswith(f"{path}/") for each in self.paths(Database))]
        old, new = self.rng.choice(movable or [None]), self.new_path()
        if old and not new.startswith(f"{old}/"):
            self.move(old, new)

    def remove(self):
        empty = [path for path in self.paths(dict) if not any(each.startswith(f"{path}/") for each in self.tree)]
        for path in self.rng.sample(paths := self.paths((File, str)) + empty, min(len(paths), 3)):
            self.step(f"os.{'rmdir' if self.tree.pop(path) == {} else 'unlink'}({self.name(path)})")

    def make_directory(self):
        self.tree[path := self.new_path()] = {}
        self.step(f"os.mkdir({self.name(path)})")

    def link(self):
        old, new = self.rng.choice([*self.paths(File), None]), self.new_path()
        self.tree[new] = self.tree[old] if old else "target"
        self.step(f"os.link({self.name(old)}, {self.name(new)})" if old else f"os.symlink('target', {self.name(new)})")

    def connect(self, path, mode):
        self.step(f"db = connect({self.name(path)}); db.execute('PRAGMA journal_mode={mode}')")

    def use_database(self):
        path = self.rng.choice([*self.paths(Database)[:3], self.new_path(".db")])
        database = self.tree.setdefault(path, Database(None))
        if database.states[-1] == "corrupt":
            return
        self.connect(path, self.rng.choice(["WAL", "DELETE", "MEMORY"]))
        if database.states[-1] is None:
            database.states = [[]]
            self.step("db.execute('CREATE TABLE t(v)')", is_barrier=True)
        for _ in range(2):
            self.commit(path, "db")
        self.step("db.close()")

    def copy_database(self, path, with_wal):
        self.tree[path] = Database(...)
        self.step(f"copy('../seed.db', {self.name(path)})")
        self.tree[path].states = [SEED, SEED_WITH_WAL] if with_wal else [SEED]
        self.step(f"copy('../seed.db-wal', {self.name(path + '-wal')})" if with_wal else "pass")
        self.tree[path].states = self.tree[path].states[-1:]
        self.step("pass")

    def add_database(self):
        """Another database's commit may refer to it while its first transaction is open."""
        self.copy_database(path := self.new_path(".db"), self.rng.random() < 0.5)
        self.step(f"db = connect({self.name(path)}); db.execute('BEGIN IMMEDIATE')")
        self.commit()
        self.step("db.execute('ROLLBACK')")
        self.commit(path, "db")
        self.step("db.close()")

    def restore_database(self):
        if not self.restores or not self.paths(Database):
            return
        path = self.rng.choice(self.paths(Database))
        self.tree[path].states.append(...)
        self.step(f"[os.unlink(log) for log in glob.glob({self.name(path + '-*')})]")
        del self.tree[path]
        self.step(f"os.unlink({self.name(path)})")
        self.copy_database(path, False)

    def leave_file_open(self):
        file = self.open(self.new_path(), "os.O_WRONLY")
        self.commit()
        self.write(file, b"")

    def fill(self, scenes, only=None):
        choices = [self.create_file, self.replace_file, self.rewrite_file, self.append, self.rotate_log, self.write_mapping, self.rename, self.rename,
                   self.remove, self.remove, self.make_directory, self.link, self.use_database, self.add_database, self.restore_database]
        self.step(f"main = connect({self.name('main.db')}); main.execute('PRAGMA journal_mode={self.rng.choice(['WAL', 'DELETE'])}')")
        for _ in range(scenes):
            (getattr(self, only) if only else self.rng.choice(choices))()
            self.maybe_commit()
        return self

    def moments(self, found, done):
        """The periods in which this process's state could have been what was found.

        done[n] is when step n had ended, and done[0] is before the first."""
        def at(number):
            return done[max(number, 0)] if number < len(done) else math.inf

        for number, state in enumerate(self.states[:len(done) + 1]):
            if set(state) == set(found) and all(each.admits(found[path]) if isinstance(each, (File, Database)) else each == found[path]
                                                for path, each in state.items()):
                yield at(number - 1) if number else -math.inf, at(number + 1), number


def is_possible(plans, found, done):
    """Were all processes in the states that were found at one moment, no earlier than the last barrier that returned?"""
    returned = [[number for number in plan.barriers if number < len(times)] for plan, times in zip(plans, done, strict=True)]
    earliest = max((times[numbers[-1] - 1] for numbers, times in zip(returned, done, strict=True) if numbers), default=-math.inf)
    choices = [[moment for moment in plan.moments(part, times) if moment[2] >= max(numbers, default=0)]
               for plan, part, times, numbers in zip(plans, found, done, returned, strict=True)]
    return any(max(earliest, *(each[0] for each in choice)) <= min(each[1] for each in choice) for choice in itertools.product(*choices))
