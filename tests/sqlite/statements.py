"""Turn a recording into statements that both unmodified SQLite and a node can run."""
import collections
import functools
import itertools
import re

from unmodified_sqlite import Control, api, raw

COMMENT = r"--[^\n]*|/\*.*?(?:\*/|\Z)"
QUOTED = r"""'[^']*'|"[^"]*"|`[^`]*`|\[[^\]]*\]"""
# docs/reference/sql.md says that the others are ignored, rejected or node-local.
KEPT_PRAGMAS = """user_version application_id auto_vacuum incremental_vacuum defer_foreign_keys foreign_keys recursive_triggers
    ignore_check_constraints case_sensitive_like reverse_unordered_selects legacy_alter_table automatic_index analysis_limit table_info table_xinfo
    table_list index_info index_xinfo index_list foreign_key_list foreign_key_check integrity_check quick_check optimize encoding""".split()
FILLERS = dict(randomblob="fill_blob", randstr="fill_text", a_string="fill_text", rnddoc="fill_words", document="fill_words")
TEST_ONLY = re.compile(r"no such (function|module|collation|tokenizer)|unknown (tokenizer|database)|interrupted")
MISSING_TABLE = re.compile(r"no such table|table .* may not be")

STATEMENT_STEPS, STATEMENT_CELLS = 500_000, 10_000
FILE_STEPS, FILE_CELLS, FILE_DATABASES = 4_000_000, 30_000, 80
DATABASE_BYTES = 16 << 20
# Of statements that differ only in their numbers.
REPEATED_READS, REPEATED_WRITES = 30, 150


@functools.lru_cache(64)
def head(sql):
    """The start of a statement in upper case, without leading comments."""
    return re.sub(rf"\A(\s|{COMMENT})*", "", sql, count=1, flags=re.S)[:120].upper()


def split(script):
    start = 0
    for match in re.finditer(f"{COMMENT}|{QUOTED}|(;)", script, re.S):
        if match[1] and api.complete(raw(script[start:match.end()])):
            yield script[start:match.start()].strip()
            start = match.end()
    yield script[start:].strip()


def is_excluded(sql):
    """Whether the manual excludes the statement, or it lists bytecode."""
    if "fts3_tokenizer(" in sql:  # its argument is an address in the recorded process
        return True
    if match := re.match(r"(?:EXPLAIN\s+)?PRAGMA\s+(?:\S+?\s*\.\s*)?['\"]?(\w+)", head(sql)):
        return match[1].lower() not in KEPT_PRAGMAS
    return re.match(r"ATTACH|DETACH|VACUUM\b.*\bINTO\b|EXPLAIN\s+(?!\s|QUERY)", head(sql), re.S)


def decode(kind, field):
    data = bytes.fromhex(field[1:])
    return data.decode(errors="replace") if kind == "text" else dict(blob=bytes, double=float).get(kind, int)(data)


def number_parameters(sql, names):
    """Tcl's parameter names have forms that JSON requests cannot express."""
    numbers = {name: f"?{i}" for i, name in enumerate(names, 1) if name[0] != "?"}
    return re.sub(rf"{COMMENT}|{QUOTED}|[$:@](?:::|\w)+(?:\(\S*?\))?", lambda m: numbers.get(m[0], m[0]), sql, flags=re.S) if numbers else sql


class Selection:
    """Tries one file's statements on the control, within the file's budget."""

    def __init__(self):
        self.seen, self.seeds, self.cells, self.steps = collections.Counter(), itertools.count(1), 0, 0

    def is_repetition(self, sql, values):
        shape = re.sub(r"\b\d+\b", "", sql), bool(values)
        self.seen[shape] += 1
        limit = REPEATED_WRITES
        if head(sql).startswith(("SELECT", "PRAGMA INTEG")):
            limit = REPEATED_READS if self.cells < FILE_CELLS else 2
        return self.seen[shape] > limit and len(sql) > 20  # BEGIN and COMMIT stay

    def replace_test_functions(self, sql):
        sql = re.sub(r"\brandom\(\)", lambda m: f"fill_int({next(self.seeds)})", sql, flags=re.I)
        sql = re.sub(rf"\b({'|'.join(FILLERS)})\((?=[\d$])", lambda m: f"{FILLERS[m[1].lower()]}({next(self.seeds)},", sql, flags=re.I)
        return re.sub(r"\b(mit|fts5_test_\w+)\(", lambda m: "hex(" if m[1] == "mit" else "bm25(", sql)

    def script(self, db, script, *fields):
        values = {name: decode(kind, data) for name, kind, data in zip(*[iter(fields)] * 3, strict=False)}
        for sql in filter(head, split(decode("text", script).split("\0")[0])):
            if self.steps > FILE_STEPS or is_excluded(sql) or self.is_repetition(sql, values):
                continue
            sql = self.replace_test_functions(sql)
            result = db.run(sql, values)
            error = result.get("error", "")
            self.cells += result.get("size", 0)
            self.steps += db.steps
            self.seen[error] += 1
            if not TEST_ONLY.match(error) and not (MISSING_TABLE.match(error) and self.seen[error] > 1):
                yield number_parameters(sql, result.get("names", [])), result.get("values", [])

    def database(self, records):
        db, kept = Control(max_steps=STATEMENT_STEPS, max_cells=STATEMENT_CELLS), []
        for fields in records:
            if fields:
                kept += self.script(db, *fields)
            elif kept and kept[-1]:
                db = db.reopened()
                kept.append(None)
        if db.in_transaction():
            kept.append(("COMMIT", []))
        size = len(db.image())
        db.close()
        return kept if size < DATABASE_BYTES else []


def databases(recording):
    """Return a list of (SQL, parameters) for each database. None in a list means that the connection is reopened."""
    records = collections.defaultdict(list)
    for line in recording.read_text(errors="replace").split("\n")[:-1]:
        _, number, *fields = line.split(" ")
        records[number].append(fields)
    return list(itertools.islice(filter(None, map(Selection().database, records.values())), FILE_DATABASES))
