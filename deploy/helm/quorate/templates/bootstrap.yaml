{{- $name := include "quorate.fullname" . -}}
{{- /* A release without replicas may be scaled up with kubectl, so it keeps listing its members, and at least three. */ -}}
{{- $size := int .Values.replicaCount -}}
{{- if not $size -}}
{{- $installed := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- $size = max 3 (dig "spec" "replicas" 0 $installed) (dig "metadata" "annotations" "quorate/members" 0 $installed) -}}
{{- end -}}
{{- $spares := include "quorate.podAddresses" (dict "root" . "from" $size "to" 5) -}}
# The settings that depend on the number of replicas. A container reads them when it starts, so a change restarts no pod.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-bootstrap
  labels: {{- include "quorate.labels" . | nindent 4 }}
data:
  # The first pods bootstrap the cluster together, once every pod of the next list has responded as empty.
  QUORATE_BOOTSTRAP_EXPECT: {{ min 3 $size | quote }}
  QUORATE_JOIN: {{ include "quorate.podAddresses" (dict "root" . "from" 0 "to" $size) }}
  # These need not respond: further pods that may have been members, and the Service, which leads only to ready pods.
  QUORATE_JOIN_ALSO: {{ list $spares (printf "%s:%d" $name (int .Values.service.port)) | compact | join "," }}
