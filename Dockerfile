# Any image with the go command will do. It needs no shell.
ARG GO_IMAGE=golang:1.27
# `make manifest` sets this to the release's number.
ARG VERSION=0.7.0

FROM $GO_IMAGE AS build
ARG VERSION
ARG GOPROXY
COPY . /src
RUN ["go", "run", "-C", "/src/packaging", "./image", "/out"]

# The image holds the static binary, the public certificate authorities and their licences, and
# nothing else: no shell, no library, no secret. `make image` builds these files with the local Go,
# and uses only this stage.
FROM scratch
ARG VERSION
LABEL org.opencontainers.image.title="FoxMQ" \
      org.opencontainers.image.version="$VERSION" \
      org.opencontainers.image.source="https://github.com/foxmq/foxmq"
COPY --from=build /out/licenses /usr/share/licenses/foxmq
COPY --from=build /out/foxmq /foxmq
COPY --from=build /out/ca-certificates.crt /etc/ssl/certs/ca-certificates.crt
# The PEM files in /foxmq.d/authorities are trusted as well.
ENV SSL_CERT_DIR=/etc/ssl/certs:/foxmq.d/authorities
EXPOSE 1883/tcp 19793/udp
# The configuration, if there is any, and below it the node's data, if --data-dir says nothing else.
VOLUME /foxmq.d
ENTRYPOINT ["/foxmq"]
CMD ["run", "/foxmq.d"]
