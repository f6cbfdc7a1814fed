"""Exit with 1 if the released tests could behave differently from the current ones: released_changes.py RELEASE PATHSPEC...

New files do not count. Nor do new definitions in a Python file of the tests, because the released ones cannot use them.
Nor do tier markers, which only choose when a test runs.
"""
import ast
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
# A released test with one of these would compile a still earlier release, so it is never run. The soak tier has its current form.
EARLIER_RELEASE_FIXTURES = {"previous_release", "previous_launcher"}
TIER_MARKERS = {f"pytest.mark.{name}" for name in ("quick", "exhaustive", "soak", "only_with")} | {"IN_SOAK"}
# With these, the release's conftest.py selects tests and records their costs.
TIER_DEFINITIONS = {"IN_SOAK", "ON_DISK_IN_SOAK", "tier_id", "pytest_runtest_protocol"}


def is_tier_marker(node):
    name = node.func if isinstance(node, ast.Call) else node
    return isinstance(name, ast.Attribute | ast.Name) and isinstance(name.ctx, ast.Load) and ast.unparse(name) in TIER_MARKERS


class WithoutTiers(ast.NodeTransformer):
    """Removes tier markers from decorators, from pytestmark and from pytest.param(). Also removes docstrings."""

    def visit(self, node):
        if is_tier_marker(node):
            return None
        if isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant):
            return None
        node = self.generic_visit(node)
        if isinstance(node, ast.Assign | ast.keyword | ast.Expr) and not hasattr(node, "value"):
            return None
        if isinstance(node, ast.Assign) and ast.unparse(node.targets[0]) == "pytestmark" and isinstance(node.value, ast.List):
            marks = node.value.elts
            node.value = marks[0] if len(marks) == 1 else node.value
            return node if marks else None
        if isinstance(node, ast.Call) and ast.unparse(node.func) == "pytest.param" and not node.keywords:
            return node.args[0] if len(node.args) == 1 else ast.Tuple(node.args, ast.Load())
        return node


def git(*words):
    return subprocess.check_output(["git", "-C", ROOT, *words], text=True)


def definitions(body, scope=""):
    """Yields the name and the code of each statement. The name is None if the statement can have other effects."""
    for node in body:
        if isinstance(node, ast.FunctionDef) and node.name.startswith("test_") and EARLIER_RELEASE_FIXTURES & {arg.arg for arg in node.args.args}:
            continue
        if isinstance(node, ast.ClassDef):
            yield scope + node.name, [ast.unparse(part) for part in node.decorator_list + node.bases + node.keywords]
            yield from definitions(node.body, f"{scope}{node.name}.")
        elif isinstance(node, ast.Import | ast.ImportFrom):
            yield from ((scope + (alias.asname or alias.name), (getattr(node, "module", None), alias.name)) for alias in node.names)
        else:
            code, name = ast.unparse(node), getattr(node, "name", "")
            if isinstance(node, ast.Assign) and isinstance(node.targets[0], ast.Name):
                name = node.targets[0].id
            is_implicit = not name or name.startswith(("pytestmark", "__")) or "autouse" in code
            yield None if is_implicit else scope + name, code


def is_extension(old_source, new_source):
    trees = (WithoutTiers().visit(ast.parse(source)) for source in (old_source, new_source))
    old, new = ([(name, code) for name, code in definitions(tree.body) if name not in TIER_DEFINITIONS] for tree in trees)
    names = {name for name, _ in old} | {None}
    return old == [(name, code) for name, code in new if name in names]


def is_equivalent(release, name):
    path = ROOT / name
    return name.startswith("tests/") and path.suffix == ".py" and path.exists() and is_extension(git("show", f"{release}:{name}"), path.read_text())


def main():
    release, *paths = sys.argv[1:]
    changed = git("diff", "-z", "--name-only", "--no-renames", "--diff-filter=a", release, "--", *paths).split("\0")[:-1]
    sys.exit(not all(is_equivalent(release, name) for name in changed))


if __name__ == "__main__":
    main()
