{{/*
Certificates, passwords and the join token: which Secrets hold them, and how pods get them.

`helm upgrade --reuse-values` from an older chart has no `auth`, hence the parentheses around it.
*/}}

{{/* The name of the Secret for the client port, or nothing without TLS. */}}
{{- define "quorate.clientSecret" -}}
{{- if .Values.tls.clientSecret }}{{ .Values.tls.clientSecret }}
{{- else if .Values.tls.generate }}{{ include "quorate.fullname" . }}-tls
{{- end -}}
{{- end -}}

{{/* The name of the Secret for the peer port, or nothing without TLS. */}}
{{- define "quorate.peerSecret" -}}
{{- if .Values.tls.peerSecret }}{{ .Values.tls.peerSecret }}
{{- else if .Values.tls.generate }}{{ include "quorate.fullname" . }}-peer-tls
{{- end -}}
{{- end -}}

{{/*
"true" if the chart gives members a join token. A member cannot join without one when there are users, or when it has a certificate but
the client port has no TLS at which to show it.
*/}}
{{- define "quorate.hasJoinToken" -}}
{{- $auth := .Values.auth | default dict -}}
{{- $isPeerTlsAlone := and (include "quorate.peerSecret" .) (not (include "quorate.clientSecret" .)) -}}
{{- $hasOwnRoot := regexMatch `QUORATE_ROOT_PASSWORD(_FILE)?["=]` (include "quorate.extraSettings" .) -}}
{{- $isWanted := or $auth.enabled $hasOwnRoot $auth.joinToken $auth.existingSecret $isPeerTlsAlone -}}
{{- $isGiven := regexMatch `QUORATE_JOIN_TOKEN(_FILE)?["=]` (include "quorate.extraSettings" .) -}}
{{- if and $isWanted (not $isGiven) }}true{{ end -}}
{{- end -}}

{{/* The name of the Secret with root's password and the join token, or nothing if neither is used. */}}
{{- define "quorate.authSecret" -}}
{{- if or (.Values.auth).enabled (include "quorate.hasJoinToken" .) -}}
{{- (.Values.auth).existingSecret | default (printf "%s-auth" (include "quorate.fullname" .)) -}}
{{- end -}}
{{- end -}}

{{/* Settings of `quorate serve`. The files in a Secret are named as cert-manager names them. */}}
{{- define "quorate.serverSecurityEnv" -}}
{{- if .Values.trustedNetwork }}
- name: QUORATE_TRUSTED_NETWORK
  value: "true"
{{- end }}
{{- if include "quorate.clientSecret" . }}
- name: QUORATE_TLS_CERT_FILE
  value: /tls/client/tls.crt
- name: QUORATE_TLS_KEY_FILE
  value: /tls/client/tls.key
- name: QUORATE_TLS_CA_FILE
  value: /tls/client/ca.crt
# The kubelet has no certificate.
- name: QUORATE_TLS_PLAIN
  value: {{ ternary "allowed" "probes" (eq .Values.tls.plain "allowed") }}
{{- end }}
{{- if include "quorate.peerSecret" . }}
- name: QUORATE_PEER_TLS_CERT_FILE
  value: /tls/peer/tls.crt
- name: QUORATE_PEER_TLS_KEY_FILE
  value: /tls/peer/tls.key
- name: QUORATE_PEER_TLS_CA_FILE
  value: /tls/peer/ca.crt
- name: QUORATE_PEER_TLS_PLAIN
  value: {{ .Values.tls.plain }}
{{- end }}
{{- if .Values.tls.clientRevocationList }}
- name: QUORATE_TLS_CRL_FILE
  value: /tls/revoked/client.crl
{{- end }}
{{- if .Values.tls.peerRevocationList }}
- name: QUORATE_PEER_TLS_CRL_FILE
  value: /tls/revoked/peer.crl
{{- end }}
{{- if (.Values.auth).enabled }}
- name: QUORATE_ROOT_PASSWORD_FILE
  value: /auth/root-password
{{- end }}
{{- if include "quorate.hasJoinToken" . }}
- name: QUORATE_JOIN_TOKEN_FILE
  value: /auth/join-token
{{- end }}
{{- end -}}

{{/* Credentials of the commands in a pod: the preStop hook, the backup, and `kubectl exec`. */}}
{{- define "quorate.commandSecurityEnv" -}}
{{- if include "quorate.clientSecret" . }}
- name: QUORATE_CACERT
  value: /tls/client/ca.crt
- name: QUORATE_CERT
  value: /tls/client/tls.crt
- name: QUORATE_KEY
  value: /tls/client/tls.key
{{- end }}
{{- if (.Values.auth).enabled }}
- name: QUORATE_USER
  value: root
- name: QUORATE_PASSWORD_FILE
  value: /auth/root-password
{{- end }}
{{- end -}}

{{/*
Call this with the chart's context and `cure` before generating a secret. `helm template` sees no installed Secret, so each run would
replace the token and the CAs of a running cluster. Only then is the result of a list empty: a cluster responds even without any item.
*/}}
{{- define "quorate.guardGenerating" -}}
{{- if not (lookup "v1" "Secret" .root.Release.Namespace "") -}}
{{- fail (printf "Helm has no access to the cluster here, as under Argo CD, so each rendering would replace the generated secrets. Supply your own in %s, or run Helm with --dry-run=server" .cure) -}}
{{- end -}}
{{- end -}}

{{/*
A Secret that the chart generates. It outlives the release, as the volumes do: their data knows the password, and clients know the CA.
Takes `root`, `name`, `type`, `data` (in base64) and optionally `annotations`.
*/}}
{{- define "quorate.keptSecret" }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ .name }}
  labels: {{- include "quorate.labels" .root | nindent 4 }}
  annotations: {{- merge (dict "helm.sh/resource-policy" "keep") (.annotations | default dict) | toYaml | nindent 4 }}
type: {{ .type }}
data: {{- toYaml .data | nindent 2 }}
{{- end -}}

{{/*
The Secret of a generated certificate. The installed certificate stays until its CA, names or validity change.
Takes `root`, `name`, `ca`, `commonName` and `hosts`.
*/}}
{{- define "quorate.certificateSecret" -}}
{{- $days := int (.root.Values.tls.days | default 1095) -}}
{{- $annotations := dict "quorate/issued-for" (list .ca.Cert .commonName .hosts $days | toJson | sha256sum) -}}
{{- $installed := lookup "v1" "Secret" .root.Release.Namespace .name -}}
{{- $data := $installed.data -}}
{{- if ne (dig "metadata" "annotations" "quorate/issued-for" "" $installed) (get $annotations "quorate/issued-for") -}}
{{- $addresses := list -}}
{{- $names := list -}}
{{- range .hosts -}}
{{- if regexMatch "^[0-9.]+$|:" . }}{{ $addresses = append $addresses . }}{{ else }}{{ $names = append $names . }}{{ end -}}
{{- end -}}
{{- $issued := genSignedCert .commonName $addresses $names $days .ca -}}
{{- $data = dict "ca.crt" (b64enc .ca.Cert) "tls.crt" (b64enc $issued.Cert) "tls.key" (b64enc $issued.Key) -}}
{{- end -}}
{{- include "quorate.keptSecret" (dict "root" .root "name" .name "type" "kubernetes.io/tls" "data" $data "annotations" $annotations) -}}
{{- end -}}
