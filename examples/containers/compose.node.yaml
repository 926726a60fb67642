# Three copies of corosync-node. docs/how-to/deploy.md shows how to create the secrets and start them.
# They have no depends_on: none is healthy before a majority runs.
name: corosync

x-environment: &environment
  COROSYNC_NODE_NODES: node1,node2,node3
  COROSYNC_NODE_LISTEN: 0.0.0.0
  COROSYNC_NODE_SECRETS_DIR: /etc/corosync-node
  COROSYNC_NODE_STATUS: 0.0.0.0:8080
  COROSYNC_NODE_STATUS_TOKEN_FILE: /etc/corosync-node/status.token
  # mem_limit must be 256 MiB plus six times this.
  COROSYNC_NODE_QUOTA: 128MiB
  # In seconds. stop_grace_period must be a few seconds longer.
  COROSYNC_NODE_HAND_OVER: "45"

# The whole folder, so that the nodes see a renewed certificate.
x-secrets: &secrets
  type: bind
  source: ${NODE_SECRETS:?set NODE_SECRETS to the absolute path of the folder with the nodes' secrets}
  target: /etc/corosync-node
  read_only: true

x-node: &node
  build:
    context: ../..
    dockerfile: examples/containers/Containerfile
    target: standalone
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  mem_limit: 1g
  memswap_limit: 1g
  stop_grace_period: 60s
  networks:
    default:
      # One name for all nodes, for clients in this network.
      aliases: [nodes.corosync.internal]
  healthcheck:
    test: [CMD, node, -e, "fetch('http://127.0.0.1:8080/readyz').then(reply => process.exit(reply.ok ? 0 : 1))"]
    interval: 5s
    start_period: 5m

services:
  node1:
    <<: *node
    environment:
      <<: *environment
      COROSYNC_NODE_ID: "1"
    volumes: ["node1:/var/lib/corosync", *secrets]
    ports: ["127.0.0.1:5411:5410", "127.0.0.1:8081:8080"]
  node2:
    <<: *node
    environment:
      <<: *environment
      COROSYNC_NODE_ID: "2"
    volumes: ["node2:/var/lib/corosync", *secrets]
    ports: ["127.0.0.1:5412:5410", "127.0.0.1:8082:8080"]
  node3:
    <<: *node
    environment:
      <<: *environment
      COROSYNC_NODE_ID: "3"
    volumes: ["node3:/var/lib/corosync", *secrets]
    ports: ["127.0.0.1:5413:5410", "127.0.0.1:8083:8080"]

volumes:
  node1:
  node2:
  node3:
