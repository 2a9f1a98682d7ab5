{{- $name := include "quorate.fullname" . -}}
{{- $clientSecret := include "quorate.clientSecret" . -}}
{{- $peerSecret := include "quorate.peerSecret" . -}}
{{- $authSecret := include "quorate.authSecret" . -}}
{{- $hasRevocationList := or .Values.tls.clientRevocationList .Values.tls.peerRevocationList -}}
{{- $backup := include "quorate.continuousBackup" . | fromYaml -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "quorate.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicaCount }}
  serviceName: {{ $name }}-headless
  # Members wait for each other: one after the other none would ever be ready.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
  selector:
    matchLabels: {{- include "quorate.memberSelector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "quorate.labels" . | nindent 8 }}
        app.kubernetes.io/component: member
        {{- with .Values.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ $name }}
      automountServiceAccountToken: {{ .Values.scaleDown.removeMembers }}
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      securityContext: {{- toYaml .Values.podSecurityContext | nindent 8 }}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.affinity }}
      affinity: {{- toYaml . | nindent 8 }}
      {{- end }}
      topologySpreadConstraints:
        {{- if .Values.topologySpreadConstraints }}
        {{- toYaml .Values.topologySpreadConstraints | nindent 8 }}
        {{- else }}
        {{- range list "topology.kubernetes.io/zone" "kubernetes.io/hostname" }}
        - maxSkew: 1
          topologyKey: {{ . }}
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "quorate.memberSelector" $ | nindent 14 }}
        {{- end }}
        {{- end }}
      containers:
        - name: quorate
          image: {{ include "quorate.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - serve
            {{- with .Values.extraArgs }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: SERVER_ADDRESS
              value: ":2379"
            - name: SERVICE_RAFT_ADDR
              value: ":2380"
            - name: SERVICE_RAFT_STORE_DIR
              value: /data/member
            - name: SERVICE_RAFT_NODE_ID
              value: $(POD_NAME)
            - name: QUORATE_ADVERTISE_ADDRESS
              value: $(POD_NAME).{{ $name }}-headless.$(POD_NAMESPACE).svc:2379
            - name: QUORATE_RAFT_ADVERTISE_ADDRESS
              value: $(POD_NAME).{{ $name }}-headless.$(POD_NAMESPACE).svc:2380
            - name: QUORATE_EXPECT
              value: {{ include "quorate.founders" . | quote }}
            - name: SERVICE_RAFT_JOIN_ADDR
              value: {{ include "quorate.joinAddresses" . }}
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
            {{- with $backup }}
            {{- include "quorate.continuousBackupEnv" . | trim | nindent 12 }}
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
            {{- . | trim | nindent 12 }}
            {{- end }}
            {{- with include "quorate.commandSecurityEnv" . }}
            {{- . | trim | nindent 12 }}
            {{- end }}
            {{- with .Values.extraEnvVars }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - name: client
              containerPort: 2379
            - name: peer
              containerPort: 2380
          startupProbe:
            httpGet: { path: /readyz, port: client }
            {{- include "quorate.startupProbe" . | nindent 12 }}
          readinessProbe:
            httpGet: { path: /readyz, port: client }
            {{- toYaml .Values.readinessProbe | nindent 12 }}
          livenessProbe:
            httpGet: { path: /livez, port: client }
            {{- toYaml .Values.livenessProbe | nindent 12 }}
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
          securityContext: {{- toYaml .Values.containerSecurityContext | nindent 12 }}
          resources: {{- include "quorate.resources" . | nindent 12 }}
          volumeMounts:
            - name: data
              mountPath: /data
            - name: settings
              mountPath: /settings
              readOnly: true
            {{- with and $backup (include "quorate.continuousBackupMounts" $backup) }}
            {{- . | trim | nindent 12 }}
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
      volumes:
        - name: settings
          configMap:
            name: {{ $name }}-settings
        {{- with and $backup (include "quorate.continuousBackupVolumes" $backup) }}
        {{- . | trim | nindent 8 }}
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
        {{- if not .Values.persistence.enabled }}
        - name: data
          emptyDir: {}
        {{- end }}
  {{- if .Values.persistence.enabled }}
  persistentVolumeClaimRetentionPolicy: {{- toYaml .Values.persistence.retentionPolicy | nindent 4 }}
  volumeClaimTemplates:
    - metadata:
        name: data
        {{- with .Values.persistence.annotations }}
        annotations: {{- toYaml . | nindent 10 }}
        {{- end }}
      spec:
        accessModes: {{- toYaml .Values.persistence.accessModes | nindent 10 }}
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.persistence.size }}
  {{- end }}
