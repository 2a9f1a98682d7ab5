# Three members on one machine: docker compose -f deploy/compose/compose.yaml up -d
# Clients connect to localhost:2379, localhost:2381 and localhost:2383. docs/operating/deploying.md, "Docker Compose", has the steps.
name: quorate

x-member: &member
  image: ${QUORATE_IMAGE:-quorate:0.17.0}
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  # A stop usually ends within SERVER_SHUTDOWN_TIMEOUT. A member that has lost files first writes all its data again,
  # and gives up by itself after 20 s without progress.
  stop_grace_period: 5m
  healthcheck:
    test:
      - CMD
      - /usr/local/bin/node
      - -e
      - "fetch('http://localhost:2379/readyz').then(({ ok }) => process.exit(ok ? 0 : 1), () => process.exit(1))"
    interval: 10s
    timeout: 5s
    start_period: 30s

x-cluster: &cluster
  QUORATE_LISTEN: ":2379"
  QUORATE_PEER_LISTEN: ":2380"
  QUORATE_DATA_DIR: /data/member
  # All members have this setting. Once all three report that they belong to no cluster, they bootstrap one together.
  QUORATE_BOOTSTRAP_EXPECT: "3"
  QUORATE_JOIN: node1:2379,node2:2379,node3:2379
  # Ports that are published on loopback do not keep out whoever reaches a container's own address, so both secrets are required.
  # To run without users all the same, replace the next four variables with QUORATE_TRUSTED_NETWORK: "true".
  QUORATE_ROOT_PASSWORD: ${QUORATE_ROOT_PASSWORD:?put a password for root into .env beside compose.yaml}
  QUORATE_JOIN_TOKEN: ${QUORATE_JOIN_TOKEN:?put a secret of at least 16 characters into .env beside compose.yaml}
  # Commands in a container act as root: docker compose exec node1 quorate status
  QUORATE_USER: root
  QUORATE_PASSWORD: ${QUORATE_ROOT_PASSWORD}
  # This one is set only while a running cluster gets another token.
  QUORATE_JOIN_TOKEN_PROOF:
  # `none` ends the backup of members that have run with backup.yaml.
  QUORATE_BACKUP_URL:

services:
  node1:
    <<: *member
    environment:
      <<: *cluster
      QUORATE_NAME: node1
      QUORATE_ADVERTISE: node1:2379
      QUORATE_PEER_ADVERTISE: node1:2380
    ports: ["127.0.0.1:2379:2379"]
    volumes: ["node1:/data"]
  node2:
    <<: *member
    environment:
      <<: *cluster
      QUORATE_NAME: node2
      QUORATE_ADVERTISE: node2:2379
      QUORATE_PEER_ADVERTISE: node2:2380
    ports: ["127.0.0.1:2381:2379"]
    volumes: ["node2:/data"]
  node3:
    <<: *member
    environment:
      <<: *cluster
      QUORATE_NAME: node3
      QUORATE_ADVERTISE: node3:2379
      QUORATE_PEER_ADVERTISE: node3:2380
    ports: ["127.0.0.1:2383:2379"]
    volumes: ["node3:/data"]

volumes:
  node1:
  node2:
  node3:
