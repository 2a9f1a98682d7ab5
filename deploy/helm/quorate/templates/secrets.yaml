{{- /* Generated values are looked up in the cluster first, so that `helm upgrade` keeps them. */ -}}
{{- $name := include "quorate.fullname" . -}}
{{- $namespace := .Release.Namespace -}}
{{- $auth := .Values.auth | default dict -}}

{{- if and $auth.rootPassword (not $auth.enabled) }}
{{- fail "auth.rootPassword has no effect without auth.enabled=true" }}
{{- end }}
{{- if and $auth.existingSecret (or $auth.rootPassword $auth.joinToken) }}
{{- fail "auth.existingSecret holds root's password and the join token: leave auth.rootPassword and auth.joinToken empty" }}
{{- end }}
{{- if and .Values.tls.clientSecret (eq .Values.tls.clientSecret .Values.tls.peerSecret) (not (regexMatch `PEER_TLS_ALLOWED_` (include "quorate.extraSettings" .))) }}
{{- fail "With one Secret for both ports, every client could act as a member: give tls.peerSecret a Secret with a CA of its own" }}
{{- end }}

{{- if and (include "quorate.authSecret" .) (not $auth.existingSecret) }}
{{- $secret := include "quorate.authSecret" . }}
{{- $installed := (lookup "v1" "Secret" $namespace $secret).data | default dict }}
{{- $needsPassword := and $auth.enabled (not $auth.rootPassword) }}
{{- $needsToken := and (include "quorate.hasJoinToken" .) (not $auth.joinToken) }}
{{- if and (or $needsPassword $needsToken) (not $installed) }}
{{- include "quorate.guardGenerating" (dict "root" . "cure" "auth.existingSecret") }}
{{- end }}
{{- $data := dict }}
{{- range $key, $given := dict "root-password" $auth.rootPassword "join-token" $auth.joinToken }}
{{- $_ := set $data $key (coalesce ($given | default "" | b64enc) (get $installed $key) (randAlphaNum 32 | b64enc)) }}
{{- end }}
{{- include "quorate.keptSecret" (dict "root" . "name" $secret "type" "Opaque" "data" $data) }}
{{- end }}

{{- if and .Values.tls.generate (not (and .Values.tls.clientSecret .Values.tls.peerSecret)) }}
{{- /* No pod mounts the CAs' keys. The files are named as `quorate certificates` names them, so that it can issue and revoke with them. */}}
{{- $secret := printf "%s-ca" $name }}
{{- $data := (lookup "v1" "Secret" $namespace $secret).data | default dict }}
{{- if not $data }}
{{- include "quorate.guardGenerating" (dict "root" . "cure" "tls.clientSecret and tls.peerSecret") }}
{{- end }}
{{- range $file := list "ca" "members-ca" }}
{{- if not (hasKey $data (printf "%s.key" $file)) }}
{{- $ca := genCA (printf "%s %s" $name $file) 3650 }}
{{- $_ := set $data (printf "%s.crt" $file) (b64enc $ca.Cert) }}
{{- $_ := set $data (printf "%s.key" $file) (b64enc $ca.Key) }}
{{- end }}
{{- end }}
{{- include "quorate.keptSecret" (dict "root" . "name" $secret "type" "Opaque" "data" $data) }}

{{- $headless := printf "%s-headless.%s.svc" $name $namespace }}
{{- if not .Values.tls.clientSecret }}
{{- $ca := buildCustomCert (get $data "ca.crt") (get $data "ca.key") }}
{{- $service := printf "%s.%s.svc" $name $namespace }}
{{- $hosts := list "localhost" "127.0.0.1" $name (printf "%s.%s" $name $namespace) $service (printf "%s.cluster.local" $service) }}
{{- $hosts = concat $hosts (list (printf "*.%s" $headless) (printf "*.%s.cluster.local" $headless)) (.Values.tls.extraHosts | default list) }}
{{- include "quorate.certificateSecret" (dict "root" . "name" (include "quorate.clientSecret" .) "ca" $ca "commonName" $name "hosts" $hosts) }}
{{- include "quorate.certificateSecret" (dict "root" . "name" (printf "%s-client" $name) "ca" $ca "commonName" "client" "hosts" list) }}
{{- end }}
{{- if not .Values.tls.peerSecret }}
{{- $ca := buildCustomCert (get $data "members-ca.crt") (get $data "members-ca.key") }}
{{- /* Members check a peer's address against its names. The headless Service resolves to every pod, whatever the cluster's domain is. */}}
{{- $hosts := list (printf "*.%s" $headless) $headless }}
{{- include "quorate.certificateSecret" (dict "root" . "name" (include "quorate.peerSecret" .) "ca" $ca "commonName" $name "hosts" $hosts) }}
{{- end }}
{{- end }}
