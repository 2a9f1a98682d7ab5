{{- define "quorate.fullname" -}}
{{- if .Values.fullnameOverride -}}
{{- .Values.fullnameOverride | trunc 40 | trimSuffix "-" -}}
{{- else -}}
{{- $name := default .Chart.Name .Values.nameOverride -}}
{{- if contains $name .Release.Name -}}
{{- .Release.Name | trunc 40 | trimSuffix "-" -}}
{{- else -}}
{{- printf "%s-%s" .Release.Name $name | trunc 40 | trimSuffix "-" -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- define "quorate.selector" -}}
app.kubernetes.io/name: {{ default .Chart.Name .Values.nameOverride }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end -}}

{{- define "quorate.memberSelector" -}}
{{ include "quorate.selector" . }}
app.kubernetes.io/component: member
{{- end -}}

{{- define "quorate.labels" -}}
{{ include "quorate.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version }}
{{- end -}}

{{- define "quorate.image" -}}
{{- with .Values.image.registry }}{{ . }}/{{ end }}{{ .Values.image.repository }}:{{ default .Chart.AppVersion .Values.image.tag }}
{{- end -}}

{{/* The settings that extraEnvVars and extraArgs give, as one text in the spelling of variables. */}}
{{- define "quorate.extraSettings" -}}
{{- list .Values.extraEnvVars .Values.extraArgs | toJson | upper | replace "-" "_" -}}
{{- end -}}

{{/*
A member's resources. The default limit yields the largest default quota, 2 GiB. A release that sizes its memory itself gets no limit from
the chart, because the limit could be below that release's request or data.
*/}}
{{- define "quorate.resources" -}}
{{- $resources := deepCopy (.Values.resources | default dict) -}}
{{- $hasDefaultRequest := eq (toString ($resources.requests).memory) "256Mi" -}}
{{- if and $hasDefaultRequest (not (contains "QUOTA_BYTES" (include "quorate.extraSettings" .))) -}}
{{- $resources = merge $resources (dict "limits" (dict "memory" "4352Mi")) -}}
{{- end -}}
{{- toYaml $resources -}}
{{- end -}}

{{/*
Members that bootstrap the cluster together: three, or all where there are fewer. More pods join them.
A release without replicas counts as three, because it may be scaled up with kubectl.
*/}}
{{- define "quorate.founders" -}}
{{- min 3 (int .Values.replicaCount | default 3) -}}
{{- end -}}

{{/*
The pods, and then the client Service. Empty first pods must find the later ones, or they bootstrap a second cluster, and the Service leads
only to pods that are ready. The list has at least five pods, so that scaling up to five changes no setting and restarts no pod.
A single replica has no later pods, and would wait for ever in a network that does not refuse connections to an empty Service.
The pods have their long names, because Node.js matches no certificate's wildcard against a name of two labels.
*/}}
{{- define "quorate.joinAddresses" -}}
{{- $name := include "quorate.fullname" . -}}
{{- $isSingle := eq (int .Values.replicaCount) 1 -}}
{{- $addresses := list -}}
{{- range $ordinal := until (ternary 1 (max 5 .Values.replicaCount) $isSingle | int) -}}
{{- $addresses = append $addresses (printf "%s-%d.%s-headless.$(POD_NAMESPACE).svc:2379" $name $ordinal $name) -}}
{{- end -}}
{{- if not $isSingle -}}
{{- $addresses = append $addresses (printf "%s:%d" $name (int .Values.service.port)) -}}
{{- end -}}
{{- join "," $addresses -}}
{{- end -}}
