#!/bin/sh
# Entry point of the container: turns environment variables into flags for rqlited, and becomes it.
#
#   docker run rqlited                              a node with the defaults below
#   docker run rqlited -bootstrap-expect 3 -join …  the same, with these flags as well
#   docker run -it rqlited rqlite                   the shell
#   docker run rqlited rqlited -version             any other command, as given
#
# A flag that is given by hand wins over its variable.  The environment reaches the node as it came: discovery and backups
# read it, and their configurations may name any variable.  So ours begin with entry_, or live in a subshell.

set -e

entry_data=${DATA_DIR:-/rqlite/file/data}

# given NAME ARGS...: does one of ARGS set the flag -NAME (also as --NAME, and with =value)?
given() (
    name=$1
    shift
    for word in "$@"; do
        case $word in "-$name" | "--$name" | "-$name="* | "--$name="*) exit 0 ;; esac
    done
    exit 1
)

# port NAME ADDRESS ARGS...: the port of the flag -NAME among ARGS, else that of ADDRESS.
port() {
    name=$1 address=$2 next=
    shift 2
    for word in "$@"; do
        [ -z "$next" ] || address=$word
        next=
        case $word in
        "-$name" | "--$name") next=1 ;;
        "-$name="* | "--$name="*) address=${word#*=} ;;
        esac
    done
    echo "${address##*:}"
}

fail() {
    echo "$1" >&2
    exit 1
}

# The extension paths that SQLITE_EXTENSIONS (keys) and CUSTOM_SQLITE_EXTENSIONS_PATH stand for.
extension_paths() {
    extensions_home=${RQLITE_EXTENSIONS_HOME:-/opt/extensions} paths=
    for key in $(echo "${SQLITE_EXTENSIONS:-}" | tr ',' ' '); do
        [ -f "$extensions_home/$key.zip" ] || fail "SQLite extension $key does not exist
This image does not include it. Mount a build for glibc at $extensions_home/$key.zip, or use CUSTOM_SQLITE_EXTENSIONS_PATH.
For example, zip its .so file and add: -v /path/to/$key.zip:$extensions_home/$key.zip:ro"
        paths=${paths:+$paths,}$extensions_home/$key.zip
    done
    if [ -n "${CUSTOM_SQLITE_EXTENSIONS_PATH:-}" ]; then
        paths=${paths:+$paths,}$CUSTOM_SQLITE_EXTENSIONS_PATH
    fi
    echo "$paths"
}

# advertised NAME ADDRESS IP PORT DEFAULT_PORT: NAME's address for others.  IP and PORT are the names of v6.
advertised() {
    if [ -n "$1" ]; then
        echo "$1"
    elif [ -n "$2" ] || [ -n "$3" ]; then
        echo "${2:-$(hostname -i | cut -d ' ' -f 1)}:${3:-$4}"
    else
        echo "$(hostname -f 2>/dev/null || hostname):$4"
    fi
}

case ${1:-run} in
run) [ $# -eq 0 ] || shift ;;
rqlite) # v5 to v8 started a node by this word.  Nobody types at a node, or pipes statements into it.
    if [ $# -gt 1 ] || [ -t 0 ] || [ -p /dev/stdin ]; then
        exec "$@"
    fi
    shift
    ;;
-*) ;;
*) exec "$@" ;;
esac

# On Kubernetes an answer of the headless service's DNS is cached for half a minute when it is asked too early.
if [ -n "${KUBERNETES_SERVICE_HOST:-}" ]; then
    START_DELAY=${START_DELAY:-5}
fi
if [ "${START_DELAY:-0}" != 0 ]; then
    # The first process of a container gets only the signals that it has a handler for.
    trap 'kill $! 2>/dev/null || true; exit 0' INT TERM
    sleep "$START_DELAY" &
    wait $!
fi

if given extensions-path "$@"; then
    [ -z "${SQLITE_EXTENSIONS:-}" ] || fail "Setting both -extensions-path and SQLITE_EXTENSIONS is not allowed"
    [ -z "${CUSTOM_SQLITE_EXTENSIONS_PATH:-}" ] ||
        fail "Setting both -extensions-path and CUSTOM_SQLITE_EXTENSIONS_PATH is not allowed"
else
    entry_extensions=$(extension_paths)
    [ -z "$entry_extensions" ] || set -- "-extensions-path=$entry_extensions" "$@"
fi
given http-addr "$@" || set -- "-http-addr=${HTTP_ADDR:-0.0.0.0:4001}" "$@"
given http-adv-addr "$@" ||
    set -- "-http-adv-addr=$(advertised "${HTTP_ADV_ADDR:-}" "${HTTP_ADV_ADDR_IP:-}" "${HTTP_ADV_ADDR_PORT:-}" \
        "$(port http-addr "${HTTP_ADDR:-0.0.0.0:4001}" "$@")")" "$@"
given raft-addr "$@" || set -- "-raft-addr=${RAFT_ADDR:-0.0.0.0:4002}" "$@"
given raft-adv-addr "$@" ||
    set -- "-raft-adv-addr=$(advertised "${RAFT_ADV_ADDR:-}" "${RAFT_ADV_ADDR_IP:-}" "${RAFT_ADV_ADDR_PORT:-}" \
        "$(port raft-addr "${RAFT_ADDR:-0.0.0.0:4002}" "$@")")" "$@"
# An old volume has its node's ID, and each new container another host name.
if [ -n "${NODE_ID:-}" ] || [ ! -s "$entry_data/node-id" ]; then
    given node-id "$@" || set -- "-node-id=${NODE_ID:-$(hostname)}" "$@"
fi
case $(printf %s "${ENABLE_FK:-no}" | tr '[:upper:]' '[:lower:]') in
    0 | n | no | off | f | false)
        # rqlite's log would be replayed without its cascades.
        if [ -n "${ENABLE_FK:-}" ] && [ -f "$entry_data/raft.db" ] && ! given fk "$@"; then
            fail "ENABLE_FK=$ENABLE_FK means on in rqlite, but off here; nothing was changed; set ENABLE_FK=true to adopt $entry_data"
        fi
        ;;
    *) given fk "$@" || set -- -fk "$@" ;;
esac
[ -z "${SQLITE_TIME_ZONE:-}" ] || given time-zone "$@" || set -- "-time-zone=$SQLITE_TIME_ZONE" "$@"

exec rqlited "$@" "$entry_data"
