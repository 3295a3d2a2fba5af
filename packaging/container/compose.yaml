# Three nodes on one machine.  See docs/deploy/containers.md.
#
#   docker compose run --rm db1 quantadb-create-cluster    # only before the first start
#   docker compose up --wait
name: quantadb

x-image: &image
  image: ${QUANTADB_IMAGE:-quantadb:18}
  pull_policy: never
  build:
    context: ../..
    dockerfile: packaging/container/Containerfile
  read_only: true
  cap_drop: [ALL]

x-node: &node
  <<: *image
  restart: unless-stopped
  depends_on:
    secrets: {condition: service_completed_successfully}
  environment: &environment
    PGDATA: /var/lib/postgresql/pgdata
    POSTGRES_PASSWORD_FILE: /etc/quantadb/secrets/password
    QUANTADB_SECRET_FILE: /etc/quantadb/secrets/cluster
    QUANTADB_VOTERS: db1, db2, db3
    QUANTADB_FOUND: copy
  tmpfs: [/tmp]
  shm_size: 256mb
  stop_grace_period: 1m

services:
  # Generates the superuser's password and the cluster's secret at the first start.
  secrets:
    <<: *image
    command: [quantadb-secret, /etc/quantadb/secrets/password, /etc/quantadb/secrets/cluster]
    network_mode: none
    healthcheck: {disable: true}
    volumes: ["secrets:/etc/quantadb/secrets"]

  # Each published port is that node's router, and leads to the primary.
  db1:
    <<: *node
    hostname: db1
    ports: ["127.0.0.1:9431:9432"]
    volumes: ["db1:/var/lib/postgresql", "secrets:/etc/quantadb/secrets:ro"]
  db2:
    <<: *node
    hostname: db2
    ports: ["127.0.0.1:9432:9432"]
    volumes: ["db2:/var/lib/postgresql", "secrets:/etc/quantadb/secrets:ro"]
  db3:
    <<: *node
    hostname: db3
    ports: ["127.0.0.1:9433:9432"]
    volumes: ["db3:/var/lib/postgresql", "secrets:/etc/quantadb/secrets:ro"]

  # Optional.  Its clients keep their connections while the other containers are replaced.
  router:
    <<: *node
    profiles: [router]
    hostname: router
    environment:
      <<: *environment
      PGDATA: /tmp/pgdata
      QUANTADB_JOIN_AS: router
    ports: ["127.0.0.1:9430:9432"]
    volumes: ["secrets:/etc/quantadb/secrets:ro"]

volumes: {db1: {}, db2: {}, db3: {}, secrets: {}}
