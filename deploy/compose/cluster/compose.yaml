# Three nodes on one machine, for development. They survive the loss of a container, but not of the machine.
# Run `docker compose up -d` here, and connect to localhost:4001, 4003 or 4005.
# That builds the image from the source tree if it is missing. Add --build after a change to the sources.

x-node: &node
  image: rqlited
  pull_policy: never
  restart: unless-stopped
  stop_grace_period: 1m
  command: [-bootstrap-expect, "3", -join, "node1:4002,node2:4002,node3:4002"]
  healthcheck:
    test: [CMD, wget, -qO-, "http://localhost:4001/readyz"]
    interval: 5s

services:
  node1:
    <<: *node
    # Only one service builds the shared image, because parallel builds of one tag can collide.
    build:
      context: ../../..
      dockerfile: deploy/docker/Dockerfile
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
