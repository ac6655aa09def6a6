# Three nodes on one machine:
#
#     export CHRONIKD_CLUSTER_SECRET=$(openssl rand -hex 16)
#     docker compose -f packaging/container/compose.yaml up -d
#
# Clients use localhost:19092, and in other containers one:9092. The image is the one that
# `scripts/package image` makes. With `--profile console`, http://localhost:8080 is the web console.

x-node: &node
  image: chronikd
  read_only: true
  restart: unless-stopped
  stop_grace_period: 60s

x-settings: &settings
  CHRONIKD_CONTROLLER_QUORUM_VOTERS: 1@one:9093,2@two:9093,3@three:9093
  CHRONIKD_CLUSTER_SECRET: ${CHRONIKD_CLUSTER_SECRET:?make one as the first lines of this file say}
  # Nodes that lose their volumes begin no other cluster when they know this one's id. Export it
  # once the cluster runs: docker compose exec one chronikctl cluster id
  CHRONIKD_CLUSTER_ID:
  CHRONIKD_LISTENER_SECURITY_PROTOCOL_MAP: INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT

services:
  one:
    <<: *node
    ports: ["127.0.0.1:19092:19092"]
    volumes: ["one:/var/lib/chronikd"]
    environment:
      <<: *settings
      CHRONIKD_NODE_ID: 1
      CHRONIKD_ADVERTISED_LISTENERS: INSIDE://one:9092,OUTSIDE://localhost:19092
  two:
    <<: *node
    ports: ["127.0.0.1:29092:29092"]
    volumes: ["two:/var/lib/chronikd"]
    environment:
      <<: *settings
      CHRONIKD_NODE_ID: 2
      CHRONIKD_ADVERTISED_LISTENERS: INSIDE://two:9092,OUTSIDE://localhost:29092
  three:
    <<: *node
    ports: ["127.0.0.1:39092:39092"]
    volumes: ["three:/var/lib/chronikd"]
    environment:
      <<: *settings
      CHRONIKD_NODE_ID: 3
      CHRONIKD_ADVERTISED_LISTENERS: INSIDE://three:9092,OUTSIDE://localhost:39092
  # This cluster has no logins, so everyone who reaches the published port can change the cluster.
  console:
    <<: *node
    profiles: [console]
    command: chronikctl console --listen 0.0.0.0:8080 --no-login -b one:9092,two:9092,three:9092
    ports: ["127.0.0.1:8080:8080"]
    healthcheck:
      test: [CMD, wget, -Y, "off", -qO, /dev/null, "http://127.0.0.1:8080/"]

volumes:
  one:
  two:
  three:
