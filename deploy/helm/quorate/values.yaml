# docs/operating/kubernetes.md and this chart's README.md have the procedures that use these values.

# Number of members. Scaling needs nothing else: new pods join, and leaving pods remove their members first.
replicaCount: 3

image:
  registry: ""
  repository: quorate
  # Default: the chart's appVersion.
  tag: ""
  # sha256:..., in place of the tag.
  digest: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

nameOverride: ""
fullnameOverride: ""
# Labels of every object and pod.
commonLabels: {}

updateStrategy:
  # With OnDelete, an upgrade restarts no pod: each gets the change when you delete it.
  type: RollingUpdate

# Further settings of every member, such as QUORATE_QUOTA; see `quorate serve --help`.
# To override an address that the chart sets, use extraArgs.
extraEnvVars: []
# - name: QUORATE_ELECTION_TIMEOUT
#   value: 1s

# Settings that members reload without a restart, within about a minute; docs/operating/changing-settings.md lists them.
# They stand in a ConfigMap, so secrets are refused.
# They override extraEnvVars. A quota here does not change the memory limit, which must be twice the quota and 256 MiB more.
liveSettings: {}
#  QUORATE_LOG_LEVEL: debug

# Further flags of `quorate serve`.
extraArgs: []

# Further volumes of the members' pods, and their mounts.
extraVolumes: []
extraVolumeMounts: []

tls:
  # Makes CAs and certificates for each port that has no Secret below. Clients get theirs in the Secret <fullname>-client.
  # <fullname>-ca has both CAs with their keys. <fullname>-tls and <fullname>-peer-tls have the ports' certificates.
  generate: false
  # Validity of generated certificates. Another number issues them again. The CAs last ten years.
  days: 1095
  # Further names and addresses in the generated certificate of the client port, such as those of a load balancer.
  extraHosts: []
  # Your own Secrets with tls.crt, tls.key and ca.crt, as cert-manager makes them. Members read them again when they change.
  # Both certificates must be valid for servers and for clients.
  # For clients, who then need a certificate of that CA. Names: localhost, <fullname> and *.<fullname>-headless.<namespace>.svc.
  clientSecret: ""
  # For the peer port. Its CA must sign nothing else.
  # Names: <fullname>-headless.<namespace>.svc and *.<fullname>-headless.<namespace>.svc.
  peerSecret: ""
  # Revocation lists in PEM, best given with --set-file. Members read a changed list without a restart.
  clientRevocationList: ""
  peerRevocationList: ""
  # "allowed" serves members and clients without TLS too, while a running cluster moves to TLS.
  plain: refused

auth:
  # Every call needs a user, from the first start on. The chart's backups and scaling act as root.
  # The chart needs either this value or trustedNetwork.
  enabled: false
  # At least 8 characters. Default: generated, in the Secret <fullname>-auth. Another value becomes root's password when a pod restarts.
  rootPassword: ""
  # The secret with which members join, 16 to 256 characters. Default: generated where members need one.
  # Another value can lock out the next pod that restarts: README.md has the steps to change it.
  joinToken: ""
  # Your own Secret in place of the two values, with the keys root-password and join-token.
  existingSecret: ""

# Runs without users: every pod that reaches the members can read and write all keys. With TLS, it needs a client certificate for that.
trustedNetwork: false

# The web page at /ui/ of the clients' port.
ui:
  # "on", "read-only" or "off", in quotes. Default: "on" with authentication, else "read-only".
  mode: ""
  # The name of the environment, such as production, and its colour: red, amber, green, blue or purple.
  name: ""
  color: ""
  # Origins that may show the page in a frame, such as https://portal.example.org.
  frameAncestors: []

persistence:
  # Without it a pod that restarts has lost its data and gets it back from the others. If all stop, everything is lost.
  enabled: true
  # A later change of the size or the class needs the steps in README.md.
  size: 8Gi
  storageClass: ""
  accessModes: [ReadWriteOnce]
  annotations: {}
  # Whether volumes are kept after scaling down, and after uninstalling the release.
  retentionPolicy:
    whenScaled: Retain
    whenDeleted: Retain

# Keys, values and their history are in memory. By default they may take half of what the limit leaves beyond 256 MiB, and at most 2 GiB.
# The limit is 4352Mi, enough for those 2 GiB, unless you give a limit, another request or QUORATE_QUOTA.
resources:
  requests:
    cpu: 100m
    memory: 256Mi

service:
  type: ClusterIP
  # For etcd's protocol, HTTP and metrics.
  port: 2379
  annotations: {}

podDisruptionBudget:
  enabled: true
  maxUnavailable: 1

networkPolicy:
  # Only members reach the port between members.
  enabled: true
  # False: only pods with the label <fullname>-client: "true", and those below, reach the clients' port.
  allowExternal: true
  # Further sources for the clients' port, as in a NetworkPolicy.
  extraFrom: []
  # Egress is open while this is empty. With rules, as in a NetworkPolicy, members and jobs reach only members, DNS and these targets.
  # Allow the bucket of continuousBackup, and the Kubernetes API for scaleDown.removeMembers.
  egress: []
  # - ports: [{ port: 443 }, { port: 6443 }]

# "soft": members share a node only if they must. "hard": a pod stays Pending until it has a node of its own. "": no such rule.
# The rule is added to `affinity`.
podAntiAffinityPreset: soft
# Default: spread over zones and nodes where possible.
topologySpreadConstraints: []
affinity: {}
nodeSelector: {}
tolerations: []
priorityClassName: ""

podAnnotations: {}
podLabels: {}

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault

containerSecurityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]

serviceAccount:
  # False: the account `name` exists already.
  create: true
  # Default: <fullname>.
  name: ""
  annotations: {}

scaleDown:
  # Pods may read their own StatefulSet, to tell a scale-down from a restart. False: run `quorate member remove --rejoin` yourself first.
  removeMembers: true
  # The leader removes members that are silent for this long, as long as three remain: their pods could not do it. They may rejoin.
  # "" never removes them.
  removeAbsentAfter: 10m

# A stop usually ends within SERVER_SHUTDOWN_TIMEOUT (5 s). A scale-down first removes the member, and a member that has lost files
# first writes all its data again.
terminationGracePeriodSeconds: 300

startupProbe:
  periodSeconds: 2
  timeoutSeconds: 5
  # A member that reads a large log, or is empty and waits for the others, gets ten minutes to start.
  failureThreshold: 300
readinessProbe:
  periodSeconds: 5
  timeoutSeconds: 5
  failureThreshold: 2
livenessProbe:
  periodSeconds: 10
  timeoutSeconds: 10
  failureThreshold: 6

metrics:
  # The next three need the Prometheus operator, or Grafana's sidecar. By default, kube-prometheus-stack ignores monitors and rules
  # without its label: set labels.release in the first two to the name of the stack's Helm release.
  # If you scrape without the ServiceMonitor, label the targets with the release's `namespace`, and with the Service's name as `job`.
  serviceMonitor:
    enabled: false
    interval: 30s
    # Further fields of the endpoint, such as scheme, tlsConfig and basicAuth. With users, the names of queues need a login.
    # HTTPS needs the Service's name in tlsConfig.serverName, because the certificate lacks the pods' IP addresses.
    # README.md has an example.
    endpoint: {}
    labels: {}
  # With replicaCount=0, the chart leaves the rules out.
  prometheusRule:
    enabled: false
    labels: {}
  dashboard:
    enabled: false
    labels:
      grafana_dashboard: "1"

backup:
  # Saves the whole cluster to a volume of its own, with `quorate snapshot save`.
  enabled: false
  schedule: "17 */6 * * *"
  # Most files to keep. If the volume is too small for them, older files make room; the newest always stays.
  keep: 28
  # A job that has not finished by then fails, and the next one can start.
  deadlineSeconds: 3600
  persistence:
    # Default: a volume that the chart claims.
    existingClaim: ""
    size: 8Gi
    storageClass: ""
    accessModes: [ReadWriteOnce]
  resources: {}
  # The job does not inherit the members' values of these names.
  nodeSelector: {}
  tolerations: []
  podAnnotations: {}

# The leader uploads every write within about a second. This is independent of `backup` above.
continuousBackup:
  # s3://bucket/prefix, or file:///archive with existingClaim. Give each release a prefix of its own. "none" ends a backup.
  url: ""
  # Your Secret with the key `keys`: the encryption keys, one a line. The chart makes none, because it would be lost with the cluster.
  keySecret: ""
  # In place of keySecret: keys, values and password hashes are readable in the bucket.
  unencrypted: false
  # How long every revision stays restorable. Default: 7d.
  keep: ""
  # Time between uploads. Default: 1s.
  interval: ""
  s3:
    # URL of a service other than Amazon's.
    endpoint: ""
    region: ""
    # "path" or "host": where the bucket's name goes in a request.
    addressing: ""
    # Your Secret with the key `ca.crt`, for an endpoint with a private CA.
    caSecret: ""
    # Your Secret with the key `credentials`, like ~/.aws/credentials with one profile. Members read it again when it changes.
    credentialsSecret: ""
  # Your ReadWriteMany claim for a url of file:///archive.
  existingClaim: ""
  # Further variables of the members and the verify job. For IRSA, set QUORATE_BACKUP_S3_AWS_SDK to "true" here, and name the role in
  # serviceAccount.annotations.
  extraEnvVars: []
  # Pods that are all empty restore the backup. False: they refuse to start beside a backup. They wait while the bucket cannot be read.
  restoreIfEmpty: true
  # With restoreIfEmpty, empty pods also wait while the bucket holds no backup. Turn it on once the first backup is there.
  restoreRequired: false
  # With restoreIfEmpty, the startup probe waits at least this long.
  restoreSeconds: 3600
  # Rehearses a restore with `quorate backup verify`.
  verify:
    enabled: true
    schedule: "43 3 * * *"
    deadlineSeconds: 7200
    # Default: a member's resources, because the job holds the whole state in memory.
    resources: {}
