# Members watch this file. It exists even if it is empty, so that the first setting needs no restart either.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "quorate.fullname" . }}-settings
  labels: {{- include "quorate.labels" . | nindent 4 }}
data:
  live.env: |
    # The chart's value liveSettings.
    {{- range $setting, $value := .Values.liveSettings }}
    {{- /* Helm reads a number as a float, and would print a large one with an exponent. */}}
    {{ $setting }}={{ if kindIs "float64" $value }}{{ int64 $value }}{{ else }}{{ $value }}{{ end }}
    {{- end }}
