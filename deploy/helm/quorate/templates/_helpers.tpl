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

{{/* Takes a list: the chart's context, and maps of further labels. commonLabels cannot replace a label that a selector uses. */}}
{{- define "quorate.labelsWith" -}}
{{- $root := first . -}}
{{- $labels := dict "app.kubernetes.io/version" $root.Chart.AppVersion "helm.sh/chart" (printf "%s-%s" $root.Chart.Name $root.Chart.Version) -}}
{{- $common := omit ($root.Values.commonLabels | default dict) "app.kubernetes.io/component" -}}
{{- $fixed := set (include "quorate.selector" $root | fromYaml) "app.kubernetes.io/managed-by" $root.Release.Service -}}
{{- range concat (list $common $fixed) (rest .) -}}
{{- $labels = mergeOverwrite $labels (. | default dict) -}}
{{- end -}}
{{- toYaml $labels -}}
{{- end -}}

{{- define "quorate.labels" -}}
{{- include "quorate.labelsWith" (list .) -}}
{{- end -}}

{{- define "quorate.image" -}}
{{- with .Values.image.registry }}{{ . }}/{{ end }}{{ .Values.image.repository }}
{{- with .Values.image.digest }}@{{ . }}{{ else }}:{{ default .Chart.AppVersion .Values.image.tag }}{{ end }}
{{- end -}}

{{- define "quorate.serviceAccount" -}}
{{- .Values.serviceAccount.name | default (include "quorate.fullname" .) -}}
{{- end -}}

{{/*
The given affinity, and the rule that keeps members apart. The spread constraints are not enough: the scheduler ignores all of them for a
node without a zone label. The reused values of an older chart have no preset.
*/}}
{{- define "quorate.affinity" -}}
{{- $affinity := deepCopy (.Values.affinity | default dict) -}}
{{- with dig "podAntiAffinityPreset" "soft" .Values.AsMap -}}
{{- $selector := dict "matchLabels" (include "quorate.memberSelector" $ | fromYaml) -}}
{{- $rule := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $selector -}}
{{- $kind := "requiredDuringSchedulingIgnoredDuringExecution" -}}
{{- if eq . "soft" -}}
{{- $kind = "preferredDuringSchedulingIgnoredDuringExecution" -}}
{{- $rule = dict "weight" 100 "podAffinityTerm" $rule -}}
{{- end -}}
{{- $rules := $affinity.podAntiAffinity | default dict -}}
{{- $_ := set $affinity "podAntiAffinity" (set $rules $kind (append (get $rules $kind | default list) $rule)) -}}
{{- end -}}
{{- toYaml $affinity -}}
{{- end -}}

{{/* The settings that extraEnvVars and extraArgs give, as one text in the spelling of variables: --join-token becomes QUORATE_JOIN_TOKEN. */}}
{{- define "quorate.extraSettings" -}}
{{- list .Values.extraEnvVars .Values.extraArgs | toJson | upper | replace "-" "_" | replace `"__` `"QUORATE_` -}}
{{- end -}}

{{/*
A member's resources. The default limit yields the largest default quota, 2 GiB. A release that sizes its memory itself gets no limit from
the chart, because the limit could be below that release's request or data.
*/}}
{{- define "quorate.resources" -}}
{{- $resources := deepCopy (.Values.resources | default dict) -}}
{{- $hasDefaultRequest := eq (toString ($resources.requests).memory) "256Mi" -}}
{{- if and $hasDefaultRequest (not (regexMatch `QUORATE_QUOTA["=]` (include "quorate.extraSettings" .))) -}}
{{- $resources = merge $resources (dict "limits" (dict "memory" "4352Mi")) -}}
{{- end -}}
{{- toYaml $resources -}}
{{- end -}}

{{/*
The client addresses of the pods with the numbers from `from` to below `to`. Also takes `root`, the chart's context.
With TLS the pods have their long names, because Node.js matches no certificate's wildcard against a name of two labels. The short names
let rendered manifests work in any namespace.
*/}}
{{- define "quorate.podAddresses" -}}
{{- $name := include "quorate.fullname" .root -}}
{{- $domain := ternary "" (printf ".%s.svc" .root.Release.Namespace) (empty (include "quorate.clientSecret" .root)) -}}
{{- $addresses := list -}}
{{- range $ordinal := untilStep (int .from) (int .to) 1 -}}
{{- $addresses = append $addresses (printf "%s-%d.%s-headless%s:2379" $name $ordinal $name $domain) -}}
{{- end -}}
{{- join "," $addresses -}}
{{- end -}}
