# The image of a member: docker build -t quorate -f deploy/Dockerfile .
# The etcd-compatible image: docker build -t quorate-etcd --target etcd -f deploy/Dockerfile .
# `make image` writes both in the same shape without a container engine; a test keeps their settings equal.
ARG NODE=24-bookworm

FROM node:${NODE} AS build
WORKDIR /src
COPY . .
RUN make package \
 && node tools/dist/install-locked.js archives/quorate-*.tgz /out

FROM node:${NODE}-slim AS programs
COPY --from=build /out /opt/quorate
RUN ln -s /opt/quorate/dist/programs/quorate.js /usr/local/bin/quorate \
 && ln -s /opt/quorate/dist/programs/quorate-etcd.js /usr/local/bin/quorate-etcd

# Manifests for etcd's image, such as kubeadm's, call `etcd` and mount keys and a data directory that belong to root.
FROM programs AS etcd
RUN ln -s /opt/quorate/dist/programs/quorate-etcd.js /usr/local/bin/etcd
WORKDIR /var/lib/etcd
EXPOSE 2379 2380
STOPSIGNAL SIGTERM
LABEL org.opencontainers.image.title="quorate-etcd" \
      org.opencontainers.image.licenses="Apache-2.0"
ENTRYPOINT []
CMD ["/usr/local/bin/etcd"]

# The last stage is the default.
FROM programs AS quorate
RUN install -d -o 65532 -g 65532 /data
# Other members need the address by which they reach this one: QUORATE_ADVERTISE and QUORATE_PEER_ADVERTISE.
# The member starts only with QUORATE_ROOT_PASSWORD, certificates or QUORATE_TRUSTED_NETWORK=true.
# The program knows these defaults (IMAGE_DEFAULTS), and leaves the peer port closed for a member that runs alone.
ENV QUORATE_LISTEN=:2379 \
    QUORATE_PEER_LISTEN=:2380 \
    QUORATE_DATA_DIR=/data/member \
    QUORATE_ENDPOINTS=localhost:2379
# A number, so that Kubernetes can see that it is not root's.
USER 65532:65532
WORKDIR /data
VOLUME /data
EXPOSE 2379 2380
STOPSIGNAL SIGTERM
LABEL org.opencontainers.image.title="quorate" \
      org.opencontainers.image.licenses="Apache-2.0"
ENTRYPOINT ["/usr/local/bin/quorate"]
CMD ["serve"]
