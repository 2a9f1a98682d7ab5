{{- $name := include "quorate.fullname" . -}}
{{- $clientSecret := include "quorate.clientSecret" . -}}
{{- if .Values.backup.enabled }}
{{- with .Values.backup }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}-backup
  labels: {{- include "quorate.labels" $ | nindent 4 }}
spec:
  schedule: {{ .schedule | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      # No job starts while another is unfinished, so a pod that stays pending would stop all later backups.
      activeDeadlineSeconds: {{ .deadlineSeconds | default 3600 | int }}
      template:
        metadata:
          labels:
            {{- include "quorate.labels" $ | nindent 12 }}
            app.kubernetes.io/component: backup
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          securityContext: {{- toYaml $.Values.podSecurityContext | nindent 12 }}
          {{- with $.Values.image.pullSecrets }}
          imagePullSecrets: {{- toYaml . | nindent 12 }}
          {{- end }}
          containers:
            - name: backup
              image: {{ include "quorate.image" $ }}
              imagePullPolicy: {{ $.Values.image.pullPolicy }}
              command: [/usr/local/bin/node, /scripts/backup.mjs, /backup, {{ .keep | quote }}]
              env:
                - name: QUORATE_ENDPOINTS
                  value: {{ $name }}:{{ $.Values.service.port }}
                {{- with include "quorate.commandSecurityEnv" $ }}
                {{- . | trim | nindent 16 }}
                {{- end }}
              securityContext: {{- toYaml $.Values.containerSecurityContext | nindent 16 }}
              resources: {{- toYaml .resources | nindent 16 }}
              volumeMounts:
                - name: backup
                  mountPath: /backup
                - name: scripts
                  mountPath: /scripts
                  readOnly: true
                {{- if $clientSecret }}
                - name: client-tls
                  mountPath: /tls/client
                  readOnly: true
                {{- end }}
                {{- if ($.Values.auth).enabled }}
                - name: auth
                  mountPath: /auth
                  readOnly: true
                {{- end }}
          volumes:
            - name: backup
              persistentVolumeClaim:
                claimName: {{ default (printf "%s-backup" $name) .persistence.existingClaim }}
            - name: scripts
              configMap:
                name: {{ $name }}-scripts
            {{- with $clientSecret }}
            - name: client-tls
              secret:
                secretName: {{ . }}
            {{- end }}
            {{- if ($.Values.auth).enabled }}
            - name: auth
              secret:
                secretName: {{ include "quorate.authSecret" $ }}
                items: [{ key: root-password, path: root-password }]
            {{- end }}
{{- if not .persistence.existingClaim }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ $name }}-backup
  labels: {{- include "quorate.labels" $ | nindent 4 }}
  annotations:
    # Backups outlive the release.
    helm.sh/resource-policy: keep
spec:
  accessModes: {{- toYaml .persistence.accessModes | nindent 4 }}
  {{- with .persistence.storageClass }}
  storageClassName: {{ . }}
  {{- end }}
  resources:
    requests:
      storage: {{ .persistence.size }}
{{- end }}
{{- end }}
{{- end }}
