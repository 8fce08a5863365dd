# docker build -f deploy/docker/Dockerfile -t eunoe:0.5.0 .
# `--target prebuilt` copies the three programs from target/release instead of building them.
# scripts/setup.sh names the packages of Debian 12. What is built there also runs on later releases.
ARG BUILD_IMAGE=rust:1.100-bookworm
ARG RUNTIME_IMAGE=debian:trixie-slim

FROM ${BUILD_IMAGE} AS build
SHELL ["/bin/bash", "-euo", "pipefail", "-c"]
WORKDIR /eunoe
COPY . .
ENV CARGO_PROFILE_RELEASE_DEBUG=false EUNOE_ROCKSDB=source
RUN scripts/setup.sh build && . scripts/env.sh && scripts/rocksdb/install.sh && \
    cargo build --locked --release -p eunoe-server -p eunoe-cli -p eunoe-kubernetes --bins && \
    strip --strip-debug target/release/eunoed target/release/eunoe target/release/eunoe-kubernetes

FROM ${RUNTIME_IMAGE} AS runtime
# Public CA certificates are for S3, key servers and identity providers. RocksDB needs libstdc++.
RUN apt-get update -qq && \
    apt-get install -y -qq --no-install-recommends ca-certificates libstdc++6 && \
    rm -rf /var/lib/apt/lists/*
USER 65532:65532
ENTRYPOINT ["/usr/local/bin/eunoed"]

FROM runtime AS prebuilt
COPY target/release/eunoed target/release/eunoe target/release/eunoe-kubernetes /usr/local/bin/

FROM runtime
COPY --from=build /eunoe/target/release/eunoed /eunoe/target/release/eunoe \
    /eunoe/target/release/eunoe-kubernetes /usr/local/bin/
