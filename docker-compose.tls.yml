# What docker-compose.yml lacks for TLS on both ports: see docs/operating/compose.md.
# Each node has a volume with its own certificates only; the CAs' keys are in one
# that no node sees. scripts/cluster fills them, with "treenode cert".

x-environment: &environment
  TREENODE_TLS_CERT: /certs/api.crt
  TREENODE_TLS_KEY: /certs/api.key
  TREENODE_TLS_CLIENT_CA: /certs/api-ca.crt
  TREENODE_PEER_CA: /certs/peer-ca.crt
  TREENODE_PEER_CERT: /certs/peer.crt
  TREENODE_PEER_KEY: /certs/peer.key
  # For the commands that run in the container: health, cluster status.
  TREENODE_CACERT: /certs/api-ca.crt

x-node: &node
  environment: *environment
  healthcheck:
    test: ["CMD", "/treenode", "health", "--endpoint", "https://127.0.0.1:8778"]

services:
  n1:
    <<: *node
    volumes: ["certs-n1:/certs:ro"]
  n2:
    <<: *node
    volumes: ["certs-n2:/certs:ro"]
  n3:
    <<: *node
    volumes: ["certs-n3:/certs:ro"]

volumes:
  ca: {}
  certs-n1: {}
  certs-n2: {}
  certs-n3: {}
