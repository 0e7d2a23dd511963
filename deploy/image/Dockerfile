# Build it from the repository's root:
#
#   docker build -f deploy/image/Dockerfile -t spokefs:dev .
#
# 'make image' builds the same image without Docker, and image_test.go compares the two.
FROM --platform=$BUILDPLATFORM golang:1.27 AS build
ARG TARGETARCH
ARG VERSION=dev
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
RUN CGO_ENABLED=0 GOARCH=$TARGETARCH go build -trimpath -ldflags "-s -w -X main.release=$VERSION" -o bin/spokefs ./cmd/spokefs
RUN install -D -m 755 bin/spokefs /out/usr/bin/spokefs && \
    install -D -m 644 /etc/ssl/certs/ca-certificates.crt /out/etc/ssl/certs/ca-certificates.crt && \
    install -m 644 deploy/image/passwd deploy/image/group /out/etc && \
    install -D -m 644 LICENSE /out/usr/share/doc/spokefs/LICENSE && \
    install -d -m 1777 /out/tmp && \
    install -d -m 755 -o 65532 -g 65532 /out/var/lib/spokefs /out/run/spokefs

FROM scratch
COPY --from=build /out/ /
USER 65532:65532
ENV PATH=/usr/bin
ENTRYPOINT ["/usr/bin/spokefs"]
