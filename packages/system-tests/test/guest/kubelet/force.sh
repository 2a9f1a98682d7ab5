# shellcheck shell=bash
has_new_pods() {
  ! kubectl get pvc,pod | grep Terminating &&
    for pod in quorate-{0,1}; do prints 'a peer already belongs to a cluster' kubectl logs "$pod" || return; done
}

## The release runs with TLS and users
is_installed || install_release

## Two volumes are lost, and the restarted survivor passes its startup probe without a majority
count > before-loss
kubectl delete pod writer
kubectl delete pvc/data-quorate-{0,1} pod/quorate-{0,1} --wait=false
await has_new_pods
kubectl delete pod quorate-2
await prints '^true$' field pod/quorate-2 '.status.containerStatuses[0].started'
prints 'etcd_server_has_leader 0' probe quorate-2 /metrics

## The survivor is copied and forced, and the empty pods join it
manual 'Force the survivor' 1 restoring
manual 'Force the survivor' 2 restoring
await has_new_pods
manual 'Force the survivor' 4 restoring
settles_at 3
manual 'Force the survivor' 5 restoring
settles_at 3
prints '^\["serve"\]$' field pod/quorate-2 '.spec.containers[0].args'
start_writer
(($(head -n 1 counts) > $(< before-loss)))
