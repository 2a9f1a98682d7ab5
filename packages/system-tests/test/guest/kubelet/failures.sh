# shellcheck shell=bash
## The release runs with TLS and users
is_installed || install_release

## The release passes its own test
helm test quorate --logs

## The leader is evicted, and the budget protects the others meanwhile
evict() {
  kubectl create --raw "/api/v1/namespaces/quorate/pods/$1/eviction" -f - <<< \
    "{\"apiVersion\":\"policy/v1\",\"kind\":\"Eviction\",\"metadata\":{\"name\":\"$1\"}}"
}
evicted=$(leader)
evict "$evicted"
prints 'disruption budget' fails evict "quorate-$(((${evicted#*-} + 1) % 3))"
settles_at 3
report_start "$evicted"
writer_is_exact

## A pod loses its volume
volume=$(field pvc/data-quorate-1 .spec.volumeName)
manual 'Placement' 1 ../../deploy/helm/quorate/README
manual 'Placement' 2 ../../deploy/helm/quorate/README
manual 'Placement' 3 ../../deploy/helm/quorate/README
await prints 'No resources found' kubectl get pvc,pod --selector quorate/discard
manual 'Placement' 4 ../../deploy/helm/quorate/README
settles_at 3
[ "$(field pvc/data-quorate-1 .spec.volumeName)" != "$volume" ]
writer_is_exact
