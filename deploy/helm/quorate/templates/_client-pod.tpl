{{/*
The metadata and spec of a pod that runs one command against the cluster, as root. Takes `root`, `component` and `command`, and optionally
`podAnnotations`, `nodeSelector`, `tolerations`, `resources`, `volumes` and `mounts`.
*/}}
{{- define "quorate.clientPod" -}}
{{- $values := .root.Values -}}
{{- $volumes := .volumes | default list -}}
{{- $mounts := .mounts | default list -}}
{{- with include "quorate.clientSecret" .root -}}
{{- $volumes = append $volumes (dict "name" "client-tls" "secret" (dict "secretName" .)) -}}
{{- $mounts = append $mounts (dict "name" "client-tls" "mountPath" "/tls/client" "readOnly" true) -}}
{{- end -}}
{{- if ($values.auth).enabled -}}
{{- $items := list (dict "key" "root-password" "path" "root-password") -}}
{{- $volumes = append $volumes (dict "name" "auth" "secret" (dict "secretName" (include "quorate.authSecret" .root) "items" $items)) -}}
{{- $mounts = append $mounts (dict "name" "auth" "mountPath" "/auth" "readOnly" true) -}}
{{- end -}}
metadata:
  labels: {{- include "quorate.labelsWith" (list .root (dict "app.kubernetes.io/component" .component)) | nindent 4 }}
  {{- with .podAnnotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  securityContext: {{- toYaml $values.podSecurityContext | nindent 4 }}
  {{- with $values.image.pullSecrets }}
  imagePullSecrets: {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with .nodeSelector }}
  nodeSelector: {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with .tolerations }}
  tolerations: {{- toYaml . | nindent 4 }}
  {{- end }}
  containers:
    - name: {{ .component }}
      image: {{ include "quorate.image" .root }}
      imagePullPolicy: {{ $values.image.pullPolicy }}
      command: {{ toJson .command }}
      env:
        - name: QUORATE_ENDPOINTS
          value: {{ include "quorate.fullname" .root }}:{{ $values.service.port }}
        {{- with include "quorate.commandSecurityEnv" .root }}
        {{- . | trim | nindent 8 }}
        {{- end }}
      securityContext: {{- toYaml $values.containerSecurityContext | nindent 8 }}
      {{- with .resources }}
      resources: {{- toYaml . | nindent 8 }}
      {{- end }}
      volumeMounts: {{- toYaml $mounts | nindent 8 }}
  volumes: {{- toYaml $volumes | nindent 4 }}
{{- end -}}
