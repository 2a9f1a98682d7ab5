{{- $name := include "quorate.fullname" . -}}
{{- with .Values.metrics.serviceMonitor }}
{{- if .enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  labels: {{- include "quorate.labelsWith" (list $ .labels) | nindent 4 }}
spec:
  selector:
    matchLabels:
      {{- include "quorate.selector" $ | nindent 6 }}
      app.kubernetes.io/component: client
  endpoints:
    - port: client
      path: /metrics
      interval: {{ .interval }}
      {{- with .endpoint }}
      {{- toYaml . | nindent 6 }}
      {{- end }}
{{- end }}
{{- end }}
{{- with .Values.metrics.prometheusRule }}
{{- /* A release without members was stopped on purpose, and must not raise QuorateClusterDown. */}}
{{- if and .enabled (gt (int $.Values.replicaCount) 0) }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  labels: {{- include "quorate.labelsWith" (list $ .labels) | nindent 4 }}
spec:
  {{- $.Files.Get "files/alerts.yaml" | replace "job=\"quorate\"" (printf "job=%q,namespace=%q" $name $.Release.Namespace) | nindent 2 }}
{{- end }}
{{- end }}
{{- with .Values.metrics.dashboard }}
{{- if .enabled }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-dashboard
  labels: {{- include "quorate.labelsWith" (list $ .labels) | nindent 4 }}
data:
  quorate.json: |
    {{- $.Files.Get "files/dashboard.json" | nindent 4 }}
{{- end }}
{{- end }}
