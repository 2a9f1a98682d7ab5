# shellcheck shell=bash
# Both images of deploy/Dockerfile, and the Compose file.
evidence() {
  docker ps --all
  for id in $(docker ps --all --quiet); do docker logs --tail 8 "$id"; done
}

compose() { docker compose -f deploy/compose/compose.yaml "$@"; }
all_healthy() { [ "$(docker ps --quiet --filter health=healthy | wc -l)" = 3 ]; }
log_in() {
  QUORATE_USER=root:$(sed -n 's/^QUORATE_ROOT_PASSWORD=//p' "$1")
  export QUORATE_USER ETCDCTL_USER=$QUORATE_USER
}
ready() { curl -fsS --max-time 5 127.0.0.1:2379/readyz; }

## A new machine gets stand-ins for the images of Node.js, which it cannot pull
unpack_quorate
mkdir -p /tmp/tree && cd /tmp/tree || exit
mkdir -p bin usr/bin
install -d -m 1777 tmp
cp /usr/bin/busybox bin/
chroot . /bin/busybox --install -s /usr/bin
ln -sf busybox bin/sh
ldd /usr/local/bin/node | grep -oE '/\S+' | xargs cp --parents --dereference --target-directory .
tar -c . -C / usr/local/bin/node | docker import - node:24-bookworm-slim
# The host has done the work of the build stage, so `make` has nothing to do, and `node` only unpacks the result.
cp /host/build-stage.tar .
printf '#!/bin/sh\n' > bin/make
printf '#!/bin/sh\nmkdir /out && tar -xf /build-stage.tar -C /out\n' > bin/node
chmod +x bin/{make,node}
tar -c . | docker import - node:24-bookworm

## Docker builds both images
manual 'Containers' 1
manual 'The etcd-compatible image' 0

## Compose starts three healthy members
prints 'into .env beside compose.yaml' fails compose up --detach
manual 'Docker Compose' 1
manual 'Docker Compose' 2
all_healthy
prints 401 fails curl -fsS "$(docker inspect --format '{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}' quorate-node1-1):2379/key/a"
manual 'Docker Compose' 3
prints 'node2:2379 +connected' quorate status --endpoint localhost:2379

## A crashed container returns with its data
log_in deploy/compose/.env
kill -KILL "$(docker inspect --format '{{.State.Pid}}' quorate-node1-1)"
eventually prints OK etcdctl --endpoints localhost:2381 put c d
eventually prints '^1 healthy$' docker inspect --format '{{.RestartCount}} {{.State.Health.Status}}' quorate-node1-1
prints '^b.d$' etcdctl --endpoints localhost:2379 get --print-value-only a z
eventually all_healthy

## A backup file replaces the data in all volumes
log_in deploy/compose/.env
export COMPOSE_FILE=deploy/compose/compose.yaml
compose exec -T node1 quorate snapshot save - > backup.db
chmod 644 backup.db
prints OK etcdctl --endpoints localhost:2379 put e f
manual 'With Compose' 1 restoring
manual 'With Compose' 2 restoring
eventually all_healthy
prints '^b.d$' etcdctl --endpoints localhost:2381 get --print-value-only a z

## The status calls a stopped container unreachable
log_in deploy/compose/.env
prints leader compose exec -T node1 quorate status
compose stop node2
eventually prints 'node2:2379 +unreachable' quorate status --endpoint localhost:2379
compose down

## The etcd-compatible image takes etcd's command line, and stops cleanly
docker run --detach --name etcd --publish 127.0.0.1:2379:2379 "$(docker images --quiet quorate-etcd)" \
  etcd --data-dir /var/lib/etcd --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://localhost:2379
eventually ready
prints OK etcdctl put a b
docker stop etcd
prints '^0$' docker inspect --format '{{.State.ExitCode}}' etcd
docker rm etcd

## The image does not start without users
prints QUORATE_TRUSTED_NETWORK fails docker run --rm "$(docker images --quiet quorate)"

## A member with 512 MiB fills its quota, and starts again when full
manual 'Three members' 1
log_in secrets.env
(
  # shellcheck disable=SC2329 # the manual's command calls it
  docker() { command docker "$1" --detach --name full --memory 512m --memory-swap 512m -e SERVICE_VAL_MAX_LEN=200000 "${@:2}"; }
  manual 'Containers' 2
)
eventually ready
prints 401 fails curl -fsS 127.0.0.1:2379/key/1
curl() { command curl --user "$QUORATE_USER" "$@"; }
prints '"quotaBytes":134217728' curl -sS 127.0.0.1:2379/cluster/status
printf '{"value":"%0200000d"}' 7 > value.json
prints 'error: 507' fails curl -fsS --fail-early -o /dev/null -X PUT --data @value.json '127.0.0.1:2379/key/[1-1000]'
prints NOSPACE etcdctl alarm list
docker exec full cat /sys/fs/cgroup/memory.{max,peak}
docker kill full
docker start full
eventually prints '0007' curl -fsS 127.0.0.1:2379/key/600
docker stop full
prints '^false 0$' docker inspect --format '{{.State.OOMKilled}} {{.State.ExitCode}}' full
docker rm full
