{{- $options := dict "root" . "component" "test" "command" (list "/usr/local/bin/quorate" "status" "--strict") -}}
{{- $pod := include "quorate.clientPod" (merge $options (pick .Values "nodeSelector" "tolerations")) | fromYaml -}}
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "quorate.fullname" . }}-test
  labels: {{- toYaml $pod.metadata.labels | nindent 4 }}
  annotations:
    helm.sh/hook: test
spec: {{- toYaml $pod.spec | nindent 2 }}
