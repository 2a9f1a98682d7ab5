# shellcheck shell=bash
# shellcheck disable=SC2317,SC2329 # the manual's command calls it
quorate() { eval "$QUORATE" '"$@"'; }

## The release runs with TLS and users
is_installed || install_release

## An upgrade turns the backups on, and saves the first one
manual 'Backup files in Kubernetes' 1 backup
kubectl wait --timeout=1h --for condition=Complete jobs --all
prints '/backup/quorate-.*\.db' kubectl logs --selector app.kubernetes.io/component=backup

## The CronJob's job saves a backup
count > before-backup
manual 'Backup files in Kubernetes' 2 backup
count > after-backup
writer_is_exact

## The backup replaces all volumes
kubectl delete pod writer
file=$(kubectl logs job/backup-now | grep -oE '/backup/quorate-\S+\.db' | tail -n 1)
sed -i "s|/backup/quorate-.*|$file|; s|image: quorate|image: registry.example/quorate|" deploy/restore.yaml
manual 'Restore a backup file in Kubernetes' 1 restoring
manual 'Restore a backup file in Kubernetes' 2 restoring
manual 'Restore a backup file in Kubernetes' 3 restoring
await prints 'Succeeded|Failed' field pod/quorate-restore .status.phase
manual 'Restore a backup file in Kubernetes' 4 restoring
prints 'restored /backup/.* into /data/member' kubectl logs quorate-restore
manual 'Restore a backup file in Kubernetes' 5 restoring
settles_at 3
start_writer
restored=$(($(head -n 1 counts) - 1))
(($(< before-backup) <= restored && restored <= $(< after-backup)))
