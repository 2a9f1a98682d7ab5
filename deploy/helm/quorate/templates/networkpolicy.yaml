{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "quorate.fullname" . }}
  labels: {{- include "quorate.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "quorate.memberSelector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports:
        - port: peer
      from:
        - podSelector:
            matchLabels: {{- include "quorate.memberSelector" . | nindent 14 }}
    - ports:
        - port: client
      {{- if not .Values.networkPolicy.allowExternal }}
      from:
        # Members and backups.
        - podSelector:
            matchLabels: {{- include "quorate.selector" . | nindent 14 }}
        - podSelector:
            matchLabels:
              {{ include "quorate.fullname" . }}-client: "true"
        {{- with .Values.networkPolicy.extraFrom }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- end }}
{{- end }}
{{- with .Values.networkPolicy.egress }}
{{- if $.Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "quorate.fullname" $ }}-egress
  labels: {{- include "quorate.labels" $ | nindent 4 }}
spec:
  # Members and jobs.
  podSelector:
    matchLabels: {{- include "quorate.selector" $ | nindent 6 }}
  policyTypes: [Egress]
  egress:
    - to:
        - podSelector:
            matchLabels: {{- include "quorate.memberSelector" $ | nindent 14 }}
    - ports:
        - { port: 53, protocol: UDP }
        - { port: 53, protocol: TCP }
    {{- toYaml . | nindent 4 }}
{{- end }}
{{- end }}
