# A Balsa cluster of a server and two agents: docker compose up --wait
name: balsa

x-node: &node
  image: balsa.local/balsa:${BALSA_VERSION:-latest}
  pull_policy: never
  privileged: true
  restart: unless-stopped
  stop_grace_period: 40s
  environment:
    STOP_TIMEOUT: 40
    BALSA_TOKEN_FILE: /etc/balsa/token/token
  depends_on:
    token: { condition: service_completed_successfully }

services:
  # Makes the secret with which agents join, once.
  token:
    image: balsa.local/balsa:${BALSA_VERSION:-latest}
    pull_policy: never
    network_mode: none
    entrypoint: [sh, -ec, 'umask 077; cd /token; [ -s token ] || openssl rand -hex -out token 32']
    volumes: [token:/token]
    tmpfs: [/var/lib/balsa]

  server:
    <<: *node
    hostname: server
    ports: ['127.0.0.1:${BALSA_PORT:-6443}:6443']
    volumes: [server:/var/lib/balsa, token:/etc/balsa/token:ro]

  agent-1:
    <<: *node
    hostname: agent-1
    command: [--join, server]
    volumes: [agent-1:/var/lib/balsa, token:/etc/balsa/token:ro]

  agent-2:
    <<: *node
    hostname: agent-2
    command: [--join, server]
    volumes: [agent-2:/var/lib/balsa, token:/etc/balsa/token:ro]

volumes:
  token:
  server:
  agent-1:
  agent-2:
