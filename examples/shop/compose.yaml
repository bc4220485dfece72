# compose.yaml
x-shop: &shop
  build: { context: ../.., dockerfile: examples/shop/Dockerfile }
  restart: unless-stopped
  stop_grace_period: 60s
  configs: [{ source: regions, target: /etc/shop/regions.toml }]

services:
  us-east:
    <<: *shop
    hostname: us-east
    environment: { QUORATE_NODE_REGION: us-east }
    ports: ["127.0.0.1:8080:8080", "127.0.0.1:9001:9001"]
    volumes: ["us-east:/var/lib/shop", "./private:/run/secrets/shop:ro"]
  us-west:
    <<: *shop
    hostname: us-west
    environment: { QUORATE_NODE_REGION: us-west }
    ports: ["127.0.0.1:8081:8080"]
    volumes: ["us-west:/var/lib/shop", "./private:/run/secrets/shop:ro"]
  eu-central:
    <<: *shop
    hostname: eu-central
    environment: { QUORATE_NODE_REGION: eu-central }
    volumes: ["eu-central:/var/lib/shop", "./private:/run/secrets/shop:ro"]
  archive:
    <<: *shop
    profiles: [archive]
    init: true
    entrypoint: [/usr/local/bin/quorate, archive, run]
    environment: { QUORATE_NODE_REGION: us-east, QUORATE_TLS_CREDENTIAL_FILE: /run/secrets/shop/archiver.pem }
    volumes: ["/var/backups/shop:/var/backups/shop", "./archiver:/run/secrets/shop:ro"]

volumes: { us-east: {}, us-west: {}, eu-central: {} }
configs: { regions: { file: ./compose.toml } }
