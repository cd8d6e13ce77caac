// Package compose tests gonode in containers: the cluster in ../docker-compose.yml, the image, the systemd unit, and
// the build of a Mix project. The tests need a Docker engine. They run ../images.sh to build the images.
//
// The tests use `docker exec` to evaluate expressions on Erlang nodes, which works even if a container has no network.
// See ../erlang/gonode_container.erl.
package compose
