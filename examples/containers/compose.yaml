# Three copies of app.ts, each with an embedded node. docs/how-to/containers.md shows how to create the key and start them.
# They have no depends_on: none is healthy before a majority runs.
name: corosync-ts-app

x-app: &app
  build:
    context: ../..
    dockerfile: examples/containers/Containerfile
    target: app
  restart: unless-stopped
  init: true
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  stop_grace_period: 30s
  secrets: [authkey]
  environment:
    # The services' names need no suffix.
    PEER_DOMAIN: ""
    KEY_FILE: /run/secrets/authkey
    # A full state needs up to 1 GiB of memory and of disk. See docs/how-to/storage.md.
    QUOTA_MIB: "128"
  healthcheck:
    test: [CMD, node, -e, "fetch('http://127.0.0.1:8080/readyz').then(reply => process.exit(reply.ok ? 0 : 1))"]
    interval: 5s
    start_period: 60s

services:
  app-0:
    <<: *app
    hostname: app-0
    volumes: ["app-0:/var/lib/corosync"]
    ports: ["127.0.0.1:8080:8080"]
  app-1:
    <<: *app
    hostname: app-1
    volumes: ["app-1:/var/lib/corosync"]
    ports: ["127.0.0.1:8081:8080"]
  app-2:
    <<: *app
    hostname: app-2
    volumes: ["app-2:/var/lib/corosync"]
    ports: ["127.0.0.1:8082:8080"]

volumes:
  app-0:
  app-1:
  app-2:

secrets:
  authkey:
    file: ${AUTHKEY:?set AUTHKEY to the absolute path of the key}
