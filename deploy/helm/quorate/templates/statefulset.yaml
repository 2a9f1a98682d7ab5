{{- $name := include "quorate.fullname" . -}}
{{- $pod := include "quorate.memberPod" . -}}
{{- $strategy := (.Values.updateStrategy).type | default "RollingUpdate" -}}
{{- $checksum := list $strategy (fromYaml $pod) | toJson | sha256sum -}}
{{- $size := .Values.replicaCount -}}
{{- $installed := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- include "quorate.guardAccess" (dict "root" . "installed" $installed) -}}
{{- with $installed -}}
{{- $sizeBefore := .spec.replicas | default (dig "annotations" "quorate/members" 0 .metadata) | int -}}
{{- $size = $size | default $sizeBefore -}}
{{- $change := dict "root" $ "installed" . "members" $sizeBefore "checksum" $checksum "rolls" (eq $strategy "RollingUpdate") -}}
{{- include "quorate.guardVolumes" $change -}}
{{- include "quorate.guardFirstToken" $change -}}
{{- include "quorate.guardMajority" $change -}}
{{- end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "quorate.labels" . | nindent 4 }}
  # The next `helm upgrade` reads these, to refuse a change that would cost the majority.
  annotations:
    quorate/members: {{ quote $size }}
    quorate/pod-checksum: {{ quote $checksum }}
spec:
  replicas: {{ .Values.replicaCount }}
  serviceName: {{ $name }}-headless
  # Members wait for each other: one after the other none would ever be ready.
  podManagementPolicy: Parallel
  updateStrategy:
    type: {{ $strategy }}
  selector:
    matchLabels: {{- include "quorate.memberSelector" . | nindent 6 }}
  template: {{- $pod | nindent 4 }}
  {{- if .Values.persistence.enabled }}
  persistentVolumeClaimRetentionPolicy: {{- toYaml .Values.persistence.retentionPolicy | nindent 4 }}
  volumeClaimTemplates:
    - metadata:
        name: data
        {{- with .Values.persistence.annotations }}
        annotations: {{- toYaml . | nindent 10 }}
        {{- end }}
      spec:
        accessModes: {{- toYaml .Values.persistence.accessModes | nindent 10 }}
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.persistence.size }}
  {{- end }}
