# Dockerfile
FROM rust:1.95 AS build
COPY . /src
RUN cargo build --release --manifest-path /src/Cargo.toml --package shop \
    --package quorate-regions --features quorate-regions/cli

FROM debian:stable-slim
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build /src/target/release/shop /src/target/release/quorate /usr/local/bin/
COPY --from=build /src/examples/shop/shop-backup /usr/local/bin/
ENV SHOP_LISTEN=0.0.0.0:8080
WORKDIR /etc/shop
ENTRYPOINT ["/usr/local/bin/shop"]
