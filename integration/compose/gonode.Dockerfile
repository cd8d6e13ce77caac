# A Go node for ../docker-compose.yml. It is like the image of deploy/Dockerfile, but compiles the command itself.
ARG BASE=golang:1.27
FROM ${BASE} AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
RUN CGO_ENABLED=0 go build -trimpath -ldflags "-s -w" -o /gonode ./cmd/gonode

FROM scratch
COPY --from=build /gonode /gonode
USER 65532:65532
ENV GONODE_LISTEN=9100
EXPOSE 9100 4369
ENTRYPOINT ["/gonode"]
