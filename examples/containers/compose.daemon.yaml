# Three daemons. docs/how-to/containers.md shows how to create the key and start them.
name: corosync-ts-daemon

x-node: &node
  build:
    context: ../..
    dockerfile: examples/containers/Containerfile
    target: daemon
  restart: unless-stopped
  init: true
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  # Each client connection needs 3 MiB.
  shm_size: 256m
  secrets: [authkey]
  configs:
    - source: corosync
      target: /etc/corosync/corosync.conf
  healthcheck:
    test: [CMD, node, -e, "fetch('http://127.0.0.1:9644/readyz').then(reply => process.exit(reply.ok ? 0 : 1))"]
    interval: 5s
    start_period: 60s

services:
  node1:
    <<: *node
    hostname: node1
    volumes: ["node1:/var/lib/corosync"]
  node2:
    <<: *node
    hostname: node2
    volumes: ["node2:/var/lib/corosync"]
  node3:
    <<: *node
    hostname: node3
    volumes: ["node3:/var/lib/corosync"]

volumes:
  node1:
  node2:
  node3:

configs:
  corosync:
    file: corosync.conf

secrets:
  authkey:
    file: ${AUTHKEY:?set AUTHKEY to the absolute path of the key}
