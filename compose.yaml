# Three masters and three workers on one machine: `docker compose up`. See docs/guides/containers.md.
name: ipfs-kit

x-container: &container
  image: localhost/ipfs-kit
  pull_policy: never
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-member: &member
  <<: *container
  init: true
  restart: unless-stopped
  stop_grace_period: 90s
  depends_on:
    secrets: { condition: service_completed_successfully }

x-worker-settings: &worker
  IPFS_KIT_ROLE: worker
  IPFS_KIT_CLUSTER_SEEDS: master-0:4701,master-1:4701,master-2:4701
  IPFS_KIT_CLUSTER_SECRET_FILE: /etc/ipfs-kit/members/secret

x-master-settings: &master
  <<: *worker
  IPFS_KIT_ROLE: master
  IPFS_KIT_CLUSTER_MASTERS: 3
  IPFS_KIT_GATEWAY_URL: http://localhost:8080
  IPFS_KIT_CLUSTER_MASTER_SECRET_FILE: /etc/ipfs-kit/masters/secret

x-mounts:
  - &member-secret member-secret:/etc/ipfs-kit/members:ro
  - &master-secret master-secret:/etc/ipfs-kit/masters:ro

services:
  # Generates the secrets that do not exist yet, and exits.
  secrets:
    <<: *container
    build: { context: ., dockerfile: Containerfile }
    command: [cluster, secret, create, /etc/ipfs-kit/members/secret, /etc/ipfs-kit/masters/secret]
    healthcheck: { disable: true }
    network_mode: none
    volumes: ["member-secret:/etc/ipfs-kit/members", "master-secret:/etc/ipfs-kit/masters"]
  master-0:
    <<: *member
    environment:
      <<: *master
      IPFS_KIT_NAME: master-0
      IPFS_KIT_ADVERTISE: master-0:4701
      IPFS_KIT_DASHBOARD_LISTEN: 0.0.0.0:4703
      IPFS_KIT_GATEWAY_LISTEN: 0.0.0.0:8080
    ports: ["127.0.0.1:4703:4703", "127.0.0.1:8080:8080"]
    volumes: ["master-0:/var/lib/ipfs-kit", *member-secret, *master-secret]
  master-1:
    <<: *member
    environment: { <<: *master, IPFS_KIT_NAME: master-1, IPFS_KIT_ADVERTISE: "master-1:4701" }
    volumes: ["master-1:/var/lib/ipfs-kit", *member-secret, *master-secret]
  master-2:
    <<: *member
    environment: { <<: *master, IPFS_KIT_NAME: master-2, IPFS_KIT_ADVERTISE: "master-2:4701" }
    volumes: ["master-2:/var/lib/ipfs-kit", *member-secret, *master-secret]
  worker-0:
    <<: *member
    environment: { <<: *worker, IPFS_KIT_NAME: worker-0, IPFS_KIT_ADVERTISE: "worker-0:4701" }
    volumes: ["worker-0:/var/lib/ipfs-kit", *member-secret]
  worker-1:
    <<: *member
    environment: { <<: *worker, IPFS_KIT_NAME: worker-1, IPFS_KIT_ADVERTISE: "worker-1:4701" }
    volumes: ["worker-1:/var/lib/ipfs-kit", *member-secret]
  worker-2:
    <<: *member
    environment: { <<: *worker, IPFS_KIT_NAME: worker-2, IPFS_KIT_ADVERTISE: "worker-2:4701" }
    volumes: ["worker-2:/var/lib/ipfs-kit", *member-secret]

volumes:
  member-secret:
  master-secret:
  master-0:
  master-1:
  master-2:
  worker-0:
  worker-1:
  worker-2:
