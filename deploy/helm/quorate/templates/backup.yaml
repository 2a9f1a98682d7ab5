{{- $name := include "quorate.fullname" . -}}
{{- if .Values.backup.enabled }}
{{- with .Values.backup }}
{{- $claim := .persistence.existingClaim | default (printf "%s-backup" $name) }}
{{- $pod := merge (dict "root" $ "component" "backup") (pick . "podAnnotations" "nodeSelector" "tolerations" "resources") }}
{{- $_ := set $pod "command" (list "/usr/local/bin/node" "/scripts/backup.mjs" "/backup" (toString .keep)) }}
{{- $scripts := dict "name" "scripts" "configMap" (dict "name" (printf "%s-scripts" $name)) }}
{{- $_ := set $pod "volumes" (list (dict "name" "backup" "persistentVolumeClaim" (dict "claimName" $claim)) $scripts) }}
{{- $_ := set $pod "mounts" (list (dict "name" "backup" "mountPath" "/backup") (dict "name" "scripts" "mountPath" "/scripts" "readOnly" true)) }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}-backup
  labels: {{- include "quorate.labels" $ | nindent 4 }}
spec:
  schedule: {{ .schedule | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      # No job starts while another is unfinished, so a pod that stays pending would stop all later backups.
      activeDeadlineSeconds: {{ .deadlineSeconds | default 3600 | int }}
      template: {{- include "quorate.clientPod" $pod | nindent 8 }}
{{- if not .persistence.existingClaim }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ $name }}-backup
  labels: {{- include "quorate.labels" $ | nindent 4 }}
  annotations:
    # Backups outlive the release.
    helm.sh/resource-policy: keep
spec:
  accessModes: {{- toYaml .persistence.accessModes | nindent 4 }}
  {{- with .persistence.storageClass }}
  storageClassName: {{ . }}
  {{- end }}
  resources:
    requests:
      storage: {{ .persistence.size }}
{{- if ne (dig "status" "phase" "" (lookup "v1" "PersistentVolumeClaim" $.Release.Namespace $claim)) "Bound" }}
{{- $first := include "quorate.clientPod" (set $pod "command" (append $pod.command "--first")) }}
---
# Most storage classes bind a claim only when a pod uses it, and `helm --wait` waits for that.
apiVersion: batch/v1
kind: Job
metadata:
  # The pod of a job cannot change, so another pod needs another name.
  name: {{ $name }}-first-backup-{{ sha256sum $first | trunc 8 }}
  labels: {{- include "quorate.labels" $ | nindent 4 }}
spec:
  # In a new release, the first attempts may come before the members are ready.
  backoffLimit: 10
  activeDeadlineSeconds: {{ .deadlineSeconds | default 3600 | int }}
  template: {{- $first | nindent 4 }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
