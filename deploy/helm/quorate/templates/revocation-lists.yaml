{{- if and .Values.tls.clientRevocationList (not (include "quorate.clientSecret" .)) }}
{{- fail "tls.clientRevocationList needs tls.generate or tls.clientSecret" }}
{{- end }}
{{- if and .Values.tls.peerRevocationList (not (include "quorate.peerSecret" .)) }}
{{- fail "tls.peerRevocationList needs tls.generate or tls.peerSecret" }}
{{- end }}
{{- if or .Values.tls.clientRevocationList .Values.tls.peerRevocationList }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "quorate.fullname" . }}-revoked
  labels: {{- include "quorate.labels" . | nindent 4 }}
data:
  {{- with .Values.tls.clientRevocationList }}
  client.crl: {{ quote . }}
  {{- end }}
  {{- with .Values.tls.peerRevocationList }}
  peer.crl: {{ quote . }}
  {{- end }}
{{- end }}
