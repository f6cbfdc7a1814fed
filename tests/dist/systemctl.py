"""Stands in for systemctl in test_tutorial.py: starts a unit of the archive as it says, and waits until it is ready."""
import os
import pwd
import shlex
import socket
import subprocess
import sys
from pathlib import Path

if sys.argv[1] == "daemon-reload" or (sys.argv[1] == "enable" and "--now" not in sys.argv):
    sys.exit()
if sys.argv[1] in ("restart", "reload"):
    stop_old = "-sf" if sys.argv[1] == "reload" else "-st"
    DAEMONS = {"haproxy": f"haproxy -D -f /etc/haproxy/haproxy.cfg -p /run/haproxy.pid {stop_old} $(cat /run/haproxy.pid 2>/dev/null)",
               "keepalived": "keepalived --vrrp --dont-fork --log-console >keepalived.log 2>&1 &"}
    sys.exit(any(subprocess.run(DAEMONS[name], shell=True, check=False).returncode for name in sys.argv[2:]))
name = sys.argv[-1]
template, at, instance = name.partition("@")
files = Path(f"/usr/local/lib/systemd/system/{template}{at}.service"), *Path("/etc/systemd/system").glob(f"{name}.service.d/*.conf")
lines = [line.replace("%i", instance).split("=", 1) for file in files for line in file.read_text().splitlines() if line[:1].isalpha()]
unit = dict(lines) | {wanted: " ".join(value for key, value in lines if key == wanted) for wanted in ("Environment", "StateDirectory")}
user = pwd.getpwnam(unit["User"])
settings = unit["Environment"] + "\n" + Path(unit["EnvironmentFile"].lstrip("-")).read_text()
env = {"PATH": "/usr/bin:/bin", "NOTIFY_SOCKET": f"@{name}"} | dict(word.split("=", 1) for word in shlex.split(settings))
for directory in unit["StateDirectory"].split():
    Path("/var/lib", directory).mkdir(parents=True, exist_ok=True)
    os.chown(Path("/var/lib", directory), user.pw_uid, user.pw_gid)
command = [each for word in unit["ExecStart"].split() for each in (shlex.split(env[word[1:]]) if word[0] == "$" else [word])]
with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as notify, open(f"{name}.log", "a") as log:
    notify.bind(f"\0{name}")
    process = subprocess.Popen(command, env=env, user=user.pw_uid, group=user.pw_gid, extra_groups=[], cwd=unit.get("WorkingDirectory", "/"),
                               stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)
    Path(f"/run/{name}.pid").write_text(str(process.pid))
    while b"READY=1" not in notify.recv(4096):
        pass
