# The settings that depend on the number of replicas. A container reads them when it starts, so a change restarts no pod.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "quorate.fullname" . }}-bootstrap
  labels: {{- include "quorate.labels" . | nindent 4 }}
data:
  QUORATE_EXPECT: {{ include "quorate.founders" . | quote }}
  SERVICE_RAFT_JOIN_ADDR: {{ include "quorate.joinAddresses" . }}
