{{/* The template of the members' pods. It must not depend on replicaCount, or scaling would restart the pods that stay. */}}
{{- define "quorate.memberPod" -}}
{{- $name := include "quorate.fullname" . -}}
{{- $clientSecret := include "quorate.clientSecret" . -}}
{{- $peerSecret := include "quorate.peerSecret" . -}}
{{- $authSecret := include "quorate.authSecret" . -}}
{{- $hasRevocationList := or .Values.tls.clientRevocationList .Values.tls.peerRevocationList -}}
{{- $backup := include "quorate.continuousBackup" . | fromYaml -}}
metadata:
  labels: {{- include "quorate.labelsWith" (list . (dict "app.kubernetes.io/component" "member") .Values.podLabels) | nindent 4 }}
  {{- with .Values.podAnnotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  serviceAccountName: {{ include "quorate.serviceAccount" . }}
  automountServiceAccountToken: {{ .Values.scaleDown.removeMembers }}
  terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
  securityContext: {{- toYaml .Values.podSecurityContext | nindent 4 }}
  {{- with .Values.image.pullSecrets }}
  imagePullSecrets: {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with .Values.priorityClassName }}
  priorityClassName: {{ . }}
  {{- end }}
  {{- with .Values.nodeSelector }}
  nodeSelector: {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with .Values.tolerations }}
  tolerations: {{- toYaml . | nindent 4 }}
  {{- end }}
  affinity: {{- include "quorate.affinity" . | nindent 4 }}
  topologySpreadConstraints:
    {{- if .Values.topologySpreadConstraints }}
    {{- toYaml .Values.topologySpreadConstraints | nindent 4 }}
    {{- else }}
    {{- range list "topology.kubernetes.io/zone" "kubernetes.io/hostname" }}
    - maxSkew: 1
      topologyKey: {{ . }}
      whenUnsatisfiable: ScheduleAnyway
      labelSelector:
        matchLabels: {{- include "quorate.memberSelector" $ | nindent 10 }}
    {{- end }}
    {{- end }}
  containers:
    - name: quorate
      image: {{ include "quorate.image" . }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      args:
        - serve
        {{- with .Values.extraArgs }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      envFrom:
        - configMapRef:
            name: {{ $name }}-bootstrap
      env:
        - name: POD_NAME
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: POD_NAMESPACE
          valueFrom:
            fieldRef:
              fieldPath: metadata.namespace
        - name: QUORATE_LISTEN
          value: ":2379"
        - name: QUORATE_PEER_LISTEN
          value: ":2380"
        - name: QUORATE_DATA_DIR
          value: /data/member
        - name: QUORATE_NAME
          value: $(POD_NAME)
        - name: QUORATE_ADVERTISE
          value: $(POD_NAME).{{ $name }}-headless.$(POD_NAMESPACE).svc:2379
        - name: QUORATE_PEER_ADVERTISE
          value: $(POD_NAME).{{ $name }}-headless.$(POD_NAMESPACE).svc:2380
        # A pod that was scaled away and comes back finds its old volume.
        - name: QUORATE_REJOIN
          value: "true"
        {{- with .Values.scaleDown.removeAbsentAfter }}
        - name: QUORATE_REMOVE_ABSENT_AFTER
          value: {{ . }}
        {{- end }}
        - name: QUORATE_ENDPOINTS
          value: localhost:2379
        - name: QUORATE_SETTINGS_FILE
          value: /settings/live.env
        {{- if eq (toString (.Values.continuousBackup).url) "none" }}
        - name: QUORATE_BACKUP_URL
          value: none
        {{- end }}
        {{- with $backup }}
        {{- include "quorate.continuousBackupEnv" . | trim | nindent 8 }}
        {{- if .restoreIfEmpty }}
        - name: QUORATE_RESTORE
          value: {{ if .restoreRequired }}required{{ else }}if-empty{{ end }}
        {{- end }}
        {{- end }}
        {{- with .Values.ui }}
        {{- $ancestors := join "," .frameAncestors }}
        {{- range $setting, $value := dict "QUORATE_UI" .mode "QUORATE_UI_NAME" .name "QUORATE_UI_COLOR" .color "QUORATE_UI_FRAME_ANCESTORS" $ancestors }}
        {{- with $value }}
        - name: {{ $setting }}
          value: {{ . | quote }}
        {{- end }}
        {{- end }}
        {{- end }}
        {{- with include "quorate.serverSecurityEnv" . }}
        {{- . | trim | nindent 8 }}
        {{- end }}
        {{- with include "quorate.commandSecurityEnv" . }}
        {{- . | trim | nindent 8 }}
        {{- end }}
        {{- with .Values.extraEnvVars }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      ports:
        - name: client
          containerPort: 2379
        - name: peer
          containerPort: 2380
      startupProbe:
        # This check needs no leader, because a restart does not help a member that waits for a majority.
        httpGet: { path: /readyz/serializable_read, port: client }
        {{- include "quorate.startupProbe" . | nindent 8 }}
      readinessProbe:
        httpGet: { path: /readyz, port: client }
        {{- toYaml .Values.readinessProbe | nindent 8 }}
      livenessProbe:
        httpGet: { path: /livez, port: client }
        {{- toYaml .Values.livenessProbe | nindent 8 }}
      {{- if .Values.scaleDown.removeMembers }}
      lifecycle:
        preStop:
          exec:
            command:
              - /usr/local/bin/node
              - /scripts/leave.mjs
              - {{ $name }}
              - /var/run/secrets/kubernetes.io/serviceaccount
      {{- end }}
      securityContext: {{- toYaml .Values.containerSecurityContext | nindent 8 }}
      resources: {{- include "quorate.resources" . | nindent 8 }}
      volumeMounts:
        - name: data
          mountPath: /data
        - name: settings
          mountPath: /settings
          readOnly: true
        {{- with and $backup (include "quorate.continuousBackupMounts" $backup) }}
        {{- . | trim | nindent 8 }}
        {{- end }}
        {{- if .Values.scaleDown.removeMembers }}
        - name: scripts
          mountPath: /scripts
          readOnly: true
        {{- end }}
        {{- if $clientSecret }}
        - name: client-tls
          mountPath: /tls/client
          readOnly: true
        {{- end }}
        {{- if $peerSecret }}
        - name: peer-tls
          mountPath: /tls/peer
          readOnly: true
        {{- end }}
        {{- if $hasRevocationList }}
        - name: revoked
          mountPath: /tls/revoked
          readOnly: true
        {{- end }}
        {{- if $authSecret }}
        - name: auth
          mountPath: /auth
          readOnly: true
        {{- end }}
        {{- with .Values.extraVolumeMounts }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumes:
    - name: settings
      configMap:
        name: {{ $name }}-settings
    {{- with and $backup (include "quorate.continuousBackupVolumes" $backup) }}
    {{- . | trim | nindent 4 }}
    {{- end }}
    {{- if .Values.scaleDown.removeMembers }}
    - name: scripts
      configMap:
        name: {{ $name }}-scripts
    {{- end }}
    {{- with $clientSecret }}
    - name: client-tls
      secret:
        secretName: {{ . }}
    {{- end }}
    {{- with $peerSecret }}
    - name: peer-tls
      secret:
        secretName: {{ . }}
    {{- end }}
    {{- if $hasRevocationList }}
    - name: revoked
      configMap:
        name: {{ $name }}-revoked
    {{- end }}
    {{- with $authSecret }}
    - name: auth
      secret:
        secretName: {{ . }}
    {{- end }}
    {{- with .Values.extraVolumes }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    {{- if not .Values.persistence.enabled }}
    - name: data
      emptyDir: {}
    {{- end }}
{{- end -}}
