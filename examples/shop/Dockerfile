# Dockerfile
FROM rust:1.95 AS build
COPY . /src
RUN cargo build --release --manifest-path /src/Cargo.toml --package shop

FROM debian:stable-slim
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build /src/target/release/shop /usr/local/bin/shop
ENV SHOP_LISTEN=0.0.0.0:8080
WORKDIR /etc/shop
ENTRYPOINT ["/usr/local/bin/shop"]
