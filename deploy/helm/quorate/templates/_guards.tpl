{{/*
Refuses upgrades that Kubernetes cannot carry out safely. These guards take:

  root        the chart's context
  installed   the StatefulSet in the cluster
  members     its replicas, or the last number above 0
  checksum    the checksum of the new pod template and update strategy
  rolls       whether Kubernetes will restart outdated pods
*/}}

{{/* A quantity in bytes, because Kubernetes stores 1024Mi as 1Gi. */}}
{{- define "quorate.bytes" -}}
{{- $units := dict "m" 1e-3 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "Ki" 0x1p10 "Mi" 0x1p20 "Gi" 0x1p30 "Ti" 0x1p40 -}}
{{- $unit := regexFind "[A-Za-z]*$" . -}}
{{- mulf (trimSuffix $unit .) (get $units $unit | default 1) | int64 -}}
{{- end -}}

{{- define "quorate.guardVolumes" -}}
{{- $wanted := .root.Values.persistence -}}
{{- range .installed.spec.volumeClaimTemplates -}}
{{- if eq .metadata.name "data" -}}
{{- $size := .spec.resources.requests.storage -}}
{{- $isResized := ne (include "quorate.bytes" $size) (include "quorate.bytes" $wanted.size) -}}
{{- $hasOtherClass := and $wanted.storageClass (ne $wanted.storageClass (.spec.storageClassName | default "")) -}}
{{- if or $isResized $hasOtherClass -}}
{{- fail (printf "Kubernetes cannot change the size (%s) or the storage class in a StatefulSet. Enlarge each claim with `kubectl patch pvc`, run `kubectl delete statefulset %s --cascade=orphan`, and upgrade again. See \"Change the volumes\" in the chart's README.md" $size $.installed.metadata.name) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* A restarted pod would demand the first join token of pods that lack it, and would never become ready. */}}
{{- define "quorate.guardFirstToken" -}}
{{- $before := .installed.spec.template.spec.containers | toJson | upper | replace "-" "_" | replace `"__` `"QUORATE_` -}}
{{- $wasOpen := not (regexMatch `QUORATE_(JOIN_TOKEN(_FILE)?|PEER_TLS_CA_FILE)["=]` $before) -}}
{{- $isStaged := regexMatch `QUORATE_JOIN_TOKEN_PROOF` (include "quorate.extraSettings" .root) -}}
{{- $isServing := gt (int (.installed.status).readyReplicas) 1 -}}
{{- if and .rolls $isServing $wasOpen (include "quorate.hasJoinToken" .root) (not $isStaged) -}}
{{- fail "The running pods have no join token, so a restarted pod with one could not reach them. Add QUORATE_JOIN_TOKEN_PROOF=optional to extraEnvVars for one upgrade. See \"Add users\" in the chart's README.md" -}}
{{- end -}}
{{- end -}}

{{- define "quorate.guardMajority" -}}
{{- $set := .installed -}}
{{- $name := $set.metadata.name -}}
{{- $wanted := int .root.Values.replicaCount -}}
{{- $replicas := int $set.spec.replicas -}}
{{- $status := $set.status | default dict -}}
{{- /* The pods of an earlier scale-down count until they are gone. */ -}}
{{- $pods := max $replicas $status.replicas | int -}}
{{- $restarts := and .rolls (ne .checksum (dig "annotations" "quorate/pod-checksum" "" $set.metadata)) -}}
{{- $isRestarting := and .rolls (lt (int $status.updatedReplicas) $replicas) -}}

{{- if and $wanted (not $replicas) (le (mul 2 $wanted) .members) -}}
{{- fail (printf "The cluster was stopped with %d members, so %d would have no majority. Upgrade with replicaCount=%d first, and scale down when the pods are ready" .members $wanted .members) -}}
{{- end -}}

{{- /* The leaving pods may have the only data. Empty pods that stay would no longer see them, and would bootstrap a new cluster. */ -}}
{{- if and $wanted (lt $wanted $replicas) $status.replicas (not $status.readyReplicas) -}}
{{- fail (printf "No pod is ready, so no member can be removed: replicaCount=%d would not restore the quorum, and could bootstrap an empty cluster. Repair the pods, or see \"In Kubernetes\" in docs/operating/restoring.md. If the release has never been ready, uninstall it and install it again" $wanted) -}}
{{- end -}}

{{- /* A cluster without a majority has none to lose, and may need any other change to recover. */ -}}
{{- if and $wanted $replicas (gt (mul 2 $status.readyReplicas) $replicas) -}}
{{- $down := list -}}
{{- $staying := 0 -}}
{{- $leaving := 0 -}}
{{- range $ordinal := until $pods -}}
{{- $podName := printf "%s-%d" $name $ordinal -}}
{{- $isReady := eq (int $status.readyReplicas) $pods -}}
{{- if not $isReady -}}
{{- range ((lookup "v1" "Pod" $set.metadata.namespace $podName).status).conditions -}}
{{- if and (eq .type "Ready") (eq .status "True") }}{{ $isReady = true }}{{ end -}}
{{- end -}}
{{- end -}}
{{- if not $isReady -}}
{{- $down = append $down $podName -}}
{{- else if ge $ordinal $wanted -}}
{{- $leaving = add1 $leaving -}}
{{- else -}}
{{- $staying = add1 $staying -}}
{{- /* Kubernetes restarts a pod once all pods with higher numbers are ready, and does not look at the lower ones. */ -}}
{{- if and $restarts $down (ge (mul 2 (add1 (len $down))) (min $wanted $replicas)) -}}
{{- fail (printf "This upgrade would restart %s, which the majority needs (not ready: %s). Wait until all pods are ready. If the upgrade is the repair, add updateStrategy.type=OnDelete, and delete the broken pod. See \"Upgrade while a pod is down\" in docs/operating/kubernetes.md" $podName (join ", " $down)) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- /* A pod that is down cannot remove its member, which then still counts. */ -}}
{{- if and (lt $wanted $replicas) (le $staying (len $down)) -}}
{{- fail (printf "replicaCount=%d would leave no majority (not ready: %s). Wait until all pods are ready, or remove fewer pods" $wanted (join ", " $down)) -}}
{{- end -}}
{{- if and $leaving (or $restarts (and $isRestarting (lt $wanted $replicas))) -}}
{{- fail (printf "Pods would restart while others leave, which can lose the quorum. Upgrade with replicaCount=%d first, wait for `kubectl rollout status statefulset %s`, and then change only replicaCount. After a scale-down, wait until its pods are gone" $replicas $name) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* Refuses a release that every pod could read. Takes `root`, and `installed`, which is empty at the first install. */}}
{{- define "quorate.guardAccess" -}}
{{- if not (or (.root.Values.auth).enabled .root.Values.trustedNetwork) -}}
{{- if not .installed -}}
{{- fail "Without users, every pod that reaches the members can read and write all keys. Set auth.enabled=true, or trustedNetwork=true to accept that" -}}
{{- else if contains "/auth/root-password" (toJson .installed.spec.template) -}}
{{- fail "The installed release has users, but these values lack auth.enabled=true. Add --reuse-values, or Helm drops your earlier values" -}}
{{- else -}}
{{- fail "The installed release has no users, so every pod that reaches the members can read and write all keys. Set trustedNetwork=true to upgrade it as it is. \"Add users\" in the chart's README.md closes it afterwards" -}}
{{- end -}}
{{- end -}}
{{- end -}}
