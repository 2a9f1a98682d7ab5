{{/*
Continuous backup: the settings and files that the members and the verify job share.

`helm upgrade --reuse-values` from an older chart has only the keys of `continuousBackup` that it sets, hence the defaults here.
*/}}

{{/* The values with their defaults, as YAML. Fails for values that would stop every pod. Empty without a URL, and for `none`. */}}
{{- define "quorate.continuousBackup" -}}
{{- $verify := dict "enabled" true "schedule" "43 3 * * *" "deadlineSeconds" 7200 -}}
{{- $defaults := dict "restoreIfEmpty" true "restoreSeconds" 3600 "s3" dict "verify" $verify -}}
{{- $backup := mergeOverwrite $defaults (deepCopy (.Values.continuousBackup | default dict)) -}}
{{- if eq (toString $backup.url) "none" -}}
{{- /* The other values may stay, so that one value ends the backup. */ -}}
{{- else if $backup.url -}}
{{- if eq (empty $backup.keySecret) (empty $backup.unencrypted) -}}
{{- fail "continuousBackup needs either keySecret, the name of a Secret with the key `keys`, or unencrypted=true" -}}
{{- end -}}
{{- if ne (hasPrefix "file:" $backup.url) (not (empty $backup.existingClaim)) -}}
{{- fail "continuousBackup.existingClaim and a url of file:///archive need each other" -}}
{{- end -}}
{{- if and $backup.restoreRequired (not $backup.restoreIfEmpty) -}}
{{- fail "continuousBackup.restoreRequired needs restoreIfEmpty" -}}
{{- end -}}
{{- toYaml $backup -}}
{{- else if or $backup.keySecret $backup.existingClaim $backup.s3.credentialsSecret -}}
{{- fail "continuousBackup has no effect without continuousBackup.url. To end a backup, set continuousBackup.url=none" -}}
{{- end -}}
{{- end -}}

{{/* The next three take the result of "quorate.continuousBackup". */}}
{{- define "quorate.continuousBackupEnv" -}}
{{- $settings := dict "URL" .url "KEEP" .keep "INTERVAL" .interval "S3_ENDPOINT" .s3.endpoint "S3_REGION" .s3.region "S3_ADDRESSING" .s3.addressing -}}
{{- $_ := set $settings "KEY_FILE" (ternary "none" "/backup-keys/keys" (empty .keySecret)) -}}
{{- if .s3.credentialsSecret }}{{ $_ := set $settings "S3_CREDENTIALS_FILE" "/backup-credentials/credentials" }}{{ end -}}
{{- if .s3.caSecret }}{{ $_ := set $settings "S3_CA_FILE" "/backup-ca/ca.crt" }}{{ end -}}
{{- range $setting, $value := $settings }}
{{- with $value }}
- name: QUORATE_BACKUP_{{ $setting }}
  value: {{ . | quote }}
{{- end }}
{{- end }}
{{- with .extraEnvVars }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{- define "quorate.continuousBackupMounts" -}}
{{- if .keySecret }}
- name: backup-keys
  mountPath: /backup-keys
  readOnly: true
{{- end }}
{{- if .s3.credentialsSecret }}
- name: backup-credentials
  mountPath: /backup-credentials
  readOnly: true
{{- end }}
{{- if .s3.caSecret }}
- name: backup-ca
  mountPath: /backup-ca
  readOnly: true
{{- end }}
{{- if .existingClaim }}
- name: archive
  mountPath: /archive
{{- end }}
{{- end -}}

{{- define "quorate.continuousBackupVolumes" -}}
{{- with .keySecret }}
- name: backup-keys
  secret:
    secretName: {{ . }}
    items: [{ key: keys, path: keys }]
{{- end }}
{{- with .s3.credentialsSecret }}
- name: backup-credentials
  secret:
    secretName: {{ . }}
    items: [{ key: credentials, path: credentials }]
{{- end }}
{{- with .s3.caSecret }}
- name: backup-ca
  secret:
    secretName: {{ . }}
    items: [{ key: ca.crt, path: ca.crt }]
{{- end }}
{{- with .existingClaim }}
- name: archive
  persistentVolumeClaim:
    claimName: {{ . }}
{{- end }}
{{- end -}}

{{/* No pod is ready during a restore, and a pod that the kubelet restarts begins that restore anew. */}}
{{- define "quorate.startupProbe" -}}
{{- $probe := deepCopy (.Values.startupProbe | default dict) -}}
{{- $backup := include "quorate.continuousBackup" . | fromYaml -}}
{{- if $backup.restoreIfEmpty -}}
{{- $failures := divf $backup.restoreSeconds ($probe.periodSeconds | default 10) | ceil -}}
{{- $_ := set $probe "failureThreshold" (max $failures ($probe.failureThreshold | default 3)) -}}
{{- end -}}
{{- toYaml $probe -}}
{{- end -}}
