# The image holds the static binary, the public certificate authorities and their licences, which
# `make image` builds, and nothing else: no shell, no library, no secret.
FROM scratch
ARG VERSION
LABEL org.opencontainers.image.title="FoxMQ" \
      org.opencontainers.image.version="$VERSION" \
      org.opencontainers.image.source="https://github.com/foxmq/foxmq"
COPY bin/linux/licenses /usr/share/licenses/foxmq
COPY bin/linux/foxmq /foxmq
COPY bin/linux/ca-certificates.crt /etc/ssl/certs/ca-certificates.crt
# The PEM files in /foxmq.d/authorities are trusted as well.
ENV SSL_CERT_DIR=/etc/ssl/certs:/foxmq.d/authorities
EXPOSE 1883/tcp 19793/udp
# The configuration, if there is any, and below it the node's data, if --data-dir says nothing else.
VOLUME /foxmq.d
ENTRYPOINT ["/foxmq"]
CMD ["run", "/foxmq.d"]
