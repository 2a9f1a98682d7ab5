{{- if .Values.podDisruptionBudget.enabled }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "quorate.fullname" . }}
  labels: {{- include "quorate.labels" . | nindent 4 }}
spec:
  maxUnavailable: {{ .Values.podDisruptionBudget.maxUnavailable }}
  {{- if and .Values.persistence.enabled (semverCompare ">=1.27.0-0" .Capabilities.KubeVersion.Version) }}
  # Without a majority no pod is ready, and the budget would block the drain of every member's node.
  unhealthyPodEvictionPolicy: AlwaysAllow
  {{- end }}
  selector:
    matchLabels: {{- include "quorate.memberSelector" . | nindent 6 }}
{{- end }}
