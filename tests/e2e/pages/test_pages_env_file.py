"""Actions on a host that a systemd unit's file configures."""
import re

import pytest
from conftest import wait_until
from directory_hosts import create, wiki  # noqa: F401 (fixture)
from pages_hosts import empty_site, site  # noqa: F401 (fixtures)


def launch(host, *flags, **options):
    return host.outside(host.site.launcher, *flags, **options)


def test_status_alone_lists_all_applications(wiki, node):
    host = create(wiki)
    assert "--env-file" in launch(host, "--status", status=125).stderr
    wiki.env["RQLITE_RUN_NODES"] = f"127.0.0.1:{node.http}"
    assert launch(host, "--status").stdout.startswith("wiki: no owner")


def test_a_misspelt_variable_is_a_warning(site):
    host = site.create()
    (host / "settings").write_text("RQLITE_RUN_HTPP=:4080\nRQLITE_RUN_LEASE=5s\n")
    site.env |= {"RQLITE_RUN_EXCLUD": "cache", "RQLITE_RUN_VERSION": "1", "RQLITE_RUN_BIN": "/opt"}
    assert host.run("true", flags=["--env-file", "settings"]).stderr.splitlines() == [
        "rqlite-run: warning: RQLITE_RUN_EXCLUD is ignored; did you mean RQLITE_RUN_EXCLUDE?",
        "rqlite-run: warning: RQLITE_RUN_HTPP is ignored; did you mean RQLITE_RUN_HTTP?"]


def test_a_units_file_gives_the_options_of_each_action(wiki, node):
    host = create(wiki).start("sh", "-c", "touch started; exec sleep 600")
    wait_until((host / "started").exists, "the program")
    (host / "rqlite-run@wiki").write_text(f"""# The unit's name is the application's.
COMMAND="/opt/wiki/server --motd 'two
RQLITE_RUN_APP=lines'"
RQLITE_RUN_NODES=127.0.0.1:{node.http}\r
RQLITE_RUN_DIR={host / "data"}
RQLITE_RUN_STATE={host / "data-rqlite"}""")
    wiki.env["RQLITE_RUN_APP"] = "inherited"
    assert launch(host, "--env-file", "rqlite-run@wiki", "--status").stdout.startswith("wiki: owned by")
    assert launch(host, "--env-file", "rqlite-run@wiki", "--exec", "--", "echo", "beside").stdout == "beside\n"
    assert "no application flag;" in launch(host, "--app", "flag", "--env-file", "rqlite-run@wiki", "--status", status=125).stderr
    assert "--env-file missing: No such file" in launch(host, "--env-file", "missing", "--status", status=125).stderr


@pytest.mark.parametrize(("written", "meant"), [('"a \\"b\\" \\c"  ', 'a "b" \\c'), (" 'a\\' \"b\"", "a\\b"), ("a  'b' \\\nc\\  ", "a  'b' c ")])
def test_values_are_read_as_systemd_reads_them(site, node, written, meant):
    (site.operator / "env").write_text(f";RQLITE_RUN_APP=comment\n  RQLITE_RUN_APP ={written}\nRQLITE_RUN_NODES=127.0.0.1:{node.http}\n")
    error = launch(site.operator, "--env-file", "env", "--status", status=125).stderr
    assert f"no application {meant};" in error.replace("\\\\", "\\")


def test_each_ignored_line_with_a_variable_is_a_warning(site, node):
    (site.operator / "env").write_text(f"""\ufeffRQLITE_RUN_TLS=true
RQLITE_RUN_NODES=127.0.0.1:{node.http}
export RQLITE_RUN_USER=a:secret
# RQLITE_RUN_LEASE=1s
COMMAND="env RQLITE_RUN_APP=a
b"
RQLITE_RUN_PAGES: true
Environment="RQLITE_RUN_EXCLUDE=*.key"
OTHER=$RQLITE_RUN_DIR
MY_RQLITE_RUN_DIR=a
RQLITE_RUN_APP=missing""")
    error = launch(site.operator, "--env-file", "env", "--status", status=125).stderr
    assert re.findall(r"env:(\d+) is ignored, so it does not set RQLITE_RUN_(\w+)", error) == [("1", "TLS"), ("3", "USER"), ("7", "PAGES"), ("8", "EXCLUDE")]
    assert "byte-order mark" in error and "secret" not in error and "no application missing;" in error


def test_a_file_in_another_encoding_is_named_as_such(empty_site):
    text = "RQLITE_RUN_APP=wiki\nRQLITE_RUN_NODES=127.0.0.1:1\n"
    for content, cause in [(text.encode("utf-16"), "UTF-16"), (text.encode("utf-16-le"), "UTF-16"), (text.encode("utf-16-be"), "UTF-16"),
                           (text.replace("\n", "\r").encode(), "CR line ends"), (f"# a\n{text}".replace("\n", "\r").encode(), "CR line ends")]:
        (empty_site.operator / "env").write_bytes(content)
        assert cause in launch(empty_site.operator, "--env-file", "env", "--status", status=125).stderr
