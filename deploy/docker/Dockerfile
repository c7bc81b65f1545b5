# The default target is for production. One static binary and nothing else: no shell, no package manager, no root.
#   docker build -f deploy/docker/Dockerfile -t redoubt .
# Both targets need BuildKit, which sets BUILDPLATFORM, TARGETOS and TARGETARCH.
FROM --platform=$BUILDPLATFORM golang:1.27 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
# Without VERSION, the program has the source's number.
ARG TARGETOS TARGETARCH VERSION
RUN CGO_ENABLED=0 GOOS=$TARGETOS GOARCH=$TARGETARCH go build -trimpath -ldflags "-s -w -X main.version=$VERSION" -o /out/redoubt ./cmd/redoubt \
	&& mkdir -p /out/data /out/tmp
RUN mkdir /out/licenses && cp LICENSE /out/licenses \
	&& cp /usr/share/doc/ca-certificates/copyright /out/licenses/ca-certificates \
	&& deploy/notices.sh "$TARGETOS" "$TARGETARCH" >/out/licenses/THIRD_PARTY_NOTICES

# For development only: one node in place of Redis's image, open to whoever reaches its port.
#   docker build -f deploy/docker/Dockerfile --target development -t redoubt:dev .
FROM debian:trixie-slim AS development
LABEL org.opencontainers.image.description="Redoubt as a single node in place of Redis, for development only"
# The user has the id that it has in Redis's image, so that volumes carry over.
RUN groupadd --system --gid 999 redis && useradd --system --gid redis --uid 999 redis \
	&& apt-get update && apt-get install --yes --no-install-recommends ca-certificates redis-tools \
	&& rm -rf /var/lib/apt/lists/* \
	&& ln -s redoubt /usr/local/bin/redis-server \
	&& install -d -o redis -g redis -m 1777 /data
COPY --from=build /out/redoubt /usr/local/bin/redoubt
COPY --from=build /out/licenses /usr/share/licenses/redoubt
COPY deploy/docker/development-entrypoint.sh /usr/local/bin/docker-entrypoint.sh
# This opens bind and protected-mode for redis-server, but not for "redoubt server".
ENV REDOUBT_DEVELOPMENT_IMAGE=yes
WORKDIR /data
VOLUME /data
EXPOSE 6379
ENTRYPOINT ["docker-entrypoint.sh"]
CMD ["redis-server"]

FROM scratch AS production
COPY --from=build /out/redoubt /redoubt
COPY --from=build /out/licenses /usr/share/licenses/redoubt
# For an archive in a bucket.
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
# A new volume inherits the owner of this directory.
COPY --from=build --chown=65532:65532 /out/data /data
COPY --from=build --chown=65532:65532 /out/tmp /tmp
USER 65532:65532
WORKDIR /data
VOLUME /data
# The client port and the peer port.
EXPOSE 6379 7379
STOPSIGNAL SIGTERM
ENTRYPOINT ["/redoubt"]
CMD ["server", "--help"]
