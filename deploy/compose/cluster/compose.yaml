# Three nodes on one machine, for development. They survive the loss of a container, but not of the machine.
# Build the image with `make image`, run `docker compose up -d` here, and connect to localhost:4001, 4003 or 4005.

x-node: &node
  image: rqlited
  pull_policy: never
  restart: unless-stopped
  command: [-bootstrap-expect, "3", -join, "node1:4002,node2:4002,node3:4002"]
  healthcheck:
    test: [CMD, wget, -qO-, "http://localhost:4001/readyz"]
    interval: 5s

services:
  node1:
    <<: *node
    hostname: node1
    ports: ["127.0.0.1:4001:4001"]
    volumes: ["node1:/rqlite/file"]
  node2:
    <<: *node
    hostname: node2
    ports: ["127.0.0.1:4003:4001"]
    volumes: ["node2:/rqlite/file"]
  node3:
    <<: *node
    hostname: node3
    ports: ["127.0.0.1:4005:4001"]
    volumes: ["node3:/rqlite/file"]

volumes:
  node1:
  node2:
  node3:
