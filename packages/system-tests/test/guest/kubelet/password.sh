# shellcheck shell=bash
## The release runs with TLS and users
is_installed || install_release

## Root gets another password, which reaches the running pods
old=$(secret quorate-auth root-password)
before=$(containers quorate-{0,1,2})
printf 'password %s' "$RANDOM" > password
manual 'Change the root password' 0 ../../deploy/helm/quorate/README
prints 401 fails call /cluster/status --user "root:$old"
# A change of a pod makes the kubelet renew its files at once, which saves a minute or two of the guest's time.
kubectl annotate pods quorate-{0,1,2} --overwrite "renewed=$RANDOM"
has_password() { kubectl exec quorate-0 -- tar -ch /auth/root-password | tar -xO | cmp - password; }
await has_password
manual 'Install' 3
[ "$(containers quorate-{0,1,2})" = "$before" ]
writer_is_exact
