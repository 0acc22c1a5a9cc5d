# The binary, its libraries and CA roots, without a shell. See docs/guides/containers.md.

# `--build-context binary=DIR` replaces this stage with a directory that has ipfs-kit and THIRD-PARTY-NOTICES.
FROM docker.io/library/rust:1.100-bookworm AS binary
WORKDIR /source
COPY . .
RUN --mount=type=cache,target=/usr/local/cargo/registry --mount=type=cache,target=/source/target \
    packaging/notices.sh /THIRD-PARTY-NOTICES && \
    cargo build --profile dist --locked --package ipfs-kit --bin ipfs-kit && \
    cp target/dist/ipfs-kit /

# Debian 12 with ca-certificates.
FROM docker.io/library/buildpack-deps:bookworm-curl AS system

FROM scratch
COPY --from=system /usr/lib/*-linux-gnu/ld-linux-*.so.* /usr/lib/*-linux-gnu/libc.so.6 \
    /usr/lib/*-linux-gnu/libm.so.6 /usr/lib/*-linux-gnu/libgcc_s.so.1 /lib/
# The loader is in /lib on aarch64, and in /lib64 on x86-64.
COPY --from=system /usr/lib/*-linux-gnu/ld-linux-*.so.* /lib64/
COPY --from=system /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=system /usr/share/doc/libc6/copyright /usr/share/doc/libc6/
COPY --from=system /usr/share/doc/libgcc-s1/copyright /usr/share/doc/libgcc-s1/
COPY --from=system /usr/share/doc/ca-certificates/copyright /usr/share/doc/ca-certificates/
COPY --from=system /usr/share/common-licenses /usr/share/common-licenses
# /srv is empty. A new Docker volume gets the owner of the directory that it is mounted on.
COPY --from=system --chown=65532:65532 /srv /var/lib/ipfs-kit
COPY --from=system --chown=65532:65532 /srv /etc/ipfs-kit/members
COPY --from=system --chown=65532:65532 /srv /etc/ipfs-kit/masters
COPY LICENSE-APACHE LICENSE-MIT /usr/share/doc/ipfs-kit/
COPY --from=binary /THIRD-PARTY-NOTICES /usr/share/doc/ipfs-kit/
COPY --from=binary /ipfs-kit /usr/local/bin/

ENV PATH=/usr/local/bin IPFS_KIT_FOLDER=/var/lib/ipfs-kit
USER 65532:65532
VOLUME /var/lib/ipfs-kit
EXPOSE 4701
HEALTHCHECK --interval=10s --timeout=5s --start-period=5m CMD ["ipfs-kit", "status", "--ready"]
ENTRYPOINT ["ipfs-kit"]
CMD ["up", "--init"]
