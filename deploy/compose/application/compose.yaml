# One of an application's three hosts: a node, and the application's own image under rqlite-run.
# Replace the names wiki, host1, host2 and host3, and the command. Then start in this order, or another host may import the image's files in place of your data:
#
# 1. On each host, with its own name: echo RQLITE_NODE_NAME=host1 > .env && docker compose up -d node
# 2. On the host with the data, copy it into the volume, as deploy/README.md shows. Then: docker compose up -d
# 3. Wait until this names that host as the owner: docker compose exec wiki /opt/launcher/bin/rqlite-run --status
# 4. On the other hosts: docker compose up -d
#
# deploy/README.md also creates the directory secrets. Ports 4001 and 4002 have no TLS here: add it on a network that others can read.

name: wiki

services:
  node:
    image: rqlited
    pull_policy: never
    restart: unless-stopped
    network_mode: host
    command: [-on-disk, -auth, /run/secrets/users.json, -join-as, admin, -bootstrap-expect, "3", -join, "host1:4002,host2:4002,host3:4002"]
    environment:
      # HOST is only a fallback, because some shells export it, and that overrides .env.
      # Compose 2 evaluates an unused fallback too, so it must not fail. Without a name, the node refuses to start.
      NODE_ID: ${RQLITE_NODE_NAME:-${HOST:-}}
      HTTP_ADV_ADDR: ${RQLITE_NODE_NAME:-${HOST:-}}:4001
      RAFT_ADV_ADDR: ${RQLITE_NODE_NAME:-${HOST:-}}:4002
    secrets: [users.json]
    volumes: ["node:/rqlite/file"]

  # Copies the launcher, which needs no library, to where the application's container finds it.
  launcher:
    image: rqlited
    pull_policy: never
    user: root
    network_mode: none
    command: [cp, -R, --remove-destination, /opt/rqlite-run/., /opt/launcher]
    volumes: ["launcher:/opt/launcher"]

  wiki:
    image: wiki
    restart: unless-stopped
    network_mode: host
    depends_on:
      launcher: {condition: service_completed_successfully}
    entrypoint: [/opt/launcher/bin/rqlite-run, --]
    command: [/opt/wiki/server] # the image's ENTRYPOINT and CMD
    environment:
      RQLITE_RUN_NODES: host1:4001,host2:4001,host3:4001
      RQLITE_RUN_USER_FILE: /run/secrets/app.user
      RQLITE_RUN_APP: wiki
      RQLITE_RUN_DIR: /var/lib/wiki
      RQLITE_RUN_STATE: /var/lib/rqlite-run
      RQLITE_RUN_HTTP: :4080
    secrets: [app.user]
    # If the image has a USER, that user must own both volumes. If it starts as root and then changes its user, add:
    # cap_add: [SYS_PTRACE]
    volumes:
      - launcher:/opt/launcher:ro
      - data:/var/lib/wiki
      - state:/var/lib/rqlite-run
    stop_signal: SIGTERM # a standby ignores signals such as SIGWINCH
    stop_grace_period: 1m

secrets:
  users.json: {file: secrets/users.json}
  app.user: {file: secrets/app.user}

volumes:
  node:
  launcher:
  data:
  state:
