# One static binary, its licences and an empty data directory. The binary is built outside, by
# "scripts/cluster build" or scripts/release: nothing is pulled, and what was tested is what ships.
# Dockerfile.source builds the same image from source.
FROM scratch

# A COPY comes first: after a LABEL, Docker's legacy builder forgets --platform.
# Root owns the binary, so that the node can't replace it.
COPY dist/image/treenode /treenode
COPY LICENSE THIRD_PARTY_LICENSES /licenses/

ARG VERSION=dev
LABEL org.opencontainers.image.title="treenode" \
      org.opencontainers.image.description="Consensus-replicated store of resource provider trees" \
      org.opencontainers.image.source="https://github.com/treenode/treenode" \
      org.opencontainers.image.licenses="Apache-2.0 AND BSD-2-Clause AND BSD-3-Clause AND MIT AND MIT-0 AND MPL-2.0" \
      org.opencontainers.image.version="${VERSION}"

# A new named volume takes its owner from the directory that it covers.
COPY --chown=65532:65532 dist/image/data /data
COPY --chown=65532:65532 dist/image/data /certs

USER 65532:65532
# Unless somebody says otherwise, an audit of a gibibyte at most is kept on the volume.
# What runs containers starts again whatever ends: a node that was removed stays, unhealthy.
ENV TREENODE_DATA_DIR=/data TREENODE_DEFAULT_AUDIT_DIR=/data/audit TREENODE_EXIT_WHEN_REMOVED=false
# "inspect" and "recover" read a temporary copy of the log, and only the volume may be writable.
ENV TMPDIR=/data
VOLUME /data

# API and peer port. The API listens on the container's loopback until it is
# told otherwise: TLS and authentication need to be set up first.
EXPOSE 8778 8779

# There is no shell and no curl in here: the binary asks itself.
HEALTHCHECK --interval=5s --timeout=3s --start-period=60s --retries=3 \
  CMD ["/treenode", "health", "--endpoint", "127.0.0.1:8778"]

ENTRYPOINT ["/treenode"]
CMD ["serve"]
