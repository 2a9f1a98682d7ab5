{{- $backup := include "quorate.continuousBackup" . | fromYaml -}}
{{- if ($backup.verify).enabled }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "quorate.fullname" . }}-verify
  labels: {{- include "quorate.labels" . | nindent 4 }}
spec:
  schedule: {{ $backup.verify.schedule | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 1
      activeDeadlineSeconds: {{ int $backup.verify.deadlineSeconds }}
      template:
        metadata:
          labels:
            {{- include "quorate.labels" . | nindent 12 }}
            app.kubernetes.io/component: verify
        spec:
          restartPolicy: Never
          # A cloud's role for the bucket is bound to this account.
          serviceAccountName: {{ include "quorate.serviceAccount" . }}
          automountServiceAccountToken: false
          securityContext: {{- toYaml .Values.podSecurityContext | nindent 12 }}
          {{- with .Values.image.pullSecrets }}
          imagePullSecrets: {{- toYaml . | nindent 12 }}
          {{- end }}
          {{- with .Values.nodeSelector }}
          nodeSelector: {{- toYaml . | nindent 12 }}
          {{- end }}
          {{- with .Values.tolerations }}
          tolerations: {{- toYaml . | nindent 12 }}
          {{- end }}
          containers:
            - name: verify
              image: {{ include "quorate.image" . }}
              imagePullPolicy: {{ .Values.image.pullPolicy }}
              args: [backup, verify]
              env: {{- include "quorate.continuousBackupEnv" $backup | trim | nindent 16 }}
              securityContext: {{- toYaml .Values.containerSecurityContext | nindent 16 }}
              {{- with $backup.verify.resources }}
              resources: {{- toYaml . | nindent 16 }}
              {{- else }}
              resources: {{- include "quorate.resources" . | nindent 16 }}
              {{- end }}
              volumeMounts: {{- include "quorate.continuousBackupMounts" $backup | trim | default "[]" | nindent 16 }}
          volumes: {{- include "quorate.continuousBackupVolumes" $backup | trim | default "[]" | nindent 12 }}
{{- end }}
