# Three nodes on one machine: docker compose up --detach --wait
# The two secrets come from the environment, or from a file .env beside this one.
name: folkmoot

x-environment: &environment
  FOLKMOOT_JOIN: db-1,db-2,db-3
  FOLKMOOT_AUTO_INIT: "true"
  FOLKMOOT_PROCESSES: ${FOLKMOOT_PROCESSES:-1}
  FOLKMOOT_SUPERUSER: admin
  FOLKMOOT_SUPERUSER_PASSWORD: ${FOLKMOOT_SUPERUSER_PASSWORD:?set it to the password of the user admin}
  FOLKMOOT_PEER_SECRET: ${FOLKMOOT_PEER_SECRET:?set it to the output of openssl rand -hex 32, and keep it}

x-node: &node
  image: ${FOLKMOOT_IMAGE:-folkmoot}
  pull_policy: never
  restart: unless-stopped
  read_only: true
  tmpfs: [/tmp]
  shm_size: 256mb
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  ulimits: { nofile: 262144 }
  stop_grace_period: 60s
  healthcheck:
    test:
      [
        CMD,
        node,
        -e,
        "fetch('http://' + process.env.FOLKMOOT_LISTEN + ':7070/readyz').then((r) => process.exit(r.ok ? 0 : 1))",
      ]
    interval: 5s
    timeout: 5s
    start_period: 10m

services:
  db-1:
    <<: *node
    hostname: db-1
    environment: { <<: *environment, FOLKMOOT_LISTEN: db-1, FOLKMOOT_HOST: db-1 }
    volumes: ["db-1:/data"]
    ports: ["127.0.0.1:16380:6380", "127.0.0.1:15432:5432", "127.0.0.1:17070:7070"]
  db-2:
    <<: *node
    hostname: db-2
    environment: { <<: *environment, FOLKMOOT_LISTEN: db-2, FOLKMOOT_HOST: db-2 }
    volumes: ["db-2:/data"]
    ports: ["127.0.0.1:26380:6380", "127.0.0.1:25432:5432", "127.0.0.1:27070:7070"]
  db-3:
    <<: *node
    hostname: db-3
    environment: { <<: *environment, FOLKMOOT_LISTEN: db-3, FOLKMOOT_HOST: db-3 }
    volumes: ["db-3:/data"]
    ports: ["127.0.0.1:36380:6380", "127.0.0.1:35432:5432", "127.0.0.1:37070:7070"]

volumes:
  db-1:
  db-2:
  db-3:
