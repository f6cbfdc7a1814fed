"""Stands in for systemctl in test_tutorial.py: starts a unit of the archive as it says, and waits until it is ready."""
import os
import pwd
import shlex
import socket
import subprocess
import sys
from pathlib import Path

if sys.argv[1] == "daemon-reload":
    sys.exit()
name = sys.argv[-1]
if name == "haproxy":
    sys.exit(subprocess.run(["haproxy", "-D", "-f", "/etc/haproxy/haproxy.cfg"], check=False).returncode)
template, at, instance = name.partition("@")
text = Path(f"/usr/local/lib/systemd/system/{template}{at}.service").read_text().replace("%i", instance)
unit = dict(line.split("=", 1) for line in text.splitlines() if line[:1].isalpha())
user = pwd.getpwnam(unit["User"])
settings = unit.get("Environment", "") + "\n" + Path(unit["EnvironmentFile"].lstrip("-")).read_text()
env = {"PATH": "/usr/bin:/bin", "NOTIFY_SOCKET": f"@{name}"} | dict(word.split("=", 1) for word in shlex.split(settings))
for directory in unit.get("StateDirectory", "").split():
    Path("/var/lib", directory).mkdir(parents=True, exist_ok=True)
    os.chown(Path("/var/lib", directory), user.pw_uid, user.pw_gid)
command = [each for word in unit["ExecStart"].split() for each in (shlex.split(env[word[1:]]) if word[0] == "$" else [word])]
with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as notify, open(f"{name}.log", "a") as log:
    notify.bind(f"\0{name}")
    subprocess.Popen(command, env=env, user=user.pw_uid, group=user.pw_gid, extra_groups=[], cwd=unit.get("WorkingDirectory", "/"),
                     stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)
    while b"READY=1" not in notify.recv(4096):
        pass
