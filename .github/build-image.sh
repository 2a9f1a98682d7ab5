#!/usr/bin/env bash
# build-image.sh TARGET NAME [OPTION...]: builds the stage TARGET (quorate or etcd) of deploy/Dockerfile with these options of
# `docker build`, and checks that a member in the image stores a key.
set -euo pipefail
target=$1
image=$2
shift 2

docker build --target "$target" --tag "$image" --file deploy/Dockerfile "$@" .
if [ "$target" = etcd ]; then
  container=$(docker run --detach --env QUORATE_ENDPOINTS=localhost:2379 "$image" etcd --data-dir=/var/lib/etcd)
else
  container=$(docker run --detach --env QUORATE_BOOTSTRAP_EXPECT=1 --env QUORATE_NAME=node1 \
    --env QUORATE_ADVERTISE=localhost:2379 --env QUORATE_PEER_ADVERTISE=localhost:2380 "$image")
fi
trap 'docker logs "$container"; docker rm --force --volumes "$container"' EXIT

for _ in {1..30}; do
  if docker exec "$container" quorate put greeting hello; then break; fi
  sleep 1
done
[ "$(docker exec "$container" quorate get greeting)" = hello ]
