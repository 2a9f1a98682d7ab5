---
# Source: quorate/templates/networkpolicy.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: quorate
  labels:
    app.kubernetes.io/instance: quorate
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: 0.17.0
    helm.sh/chart: quorate-0.17.0
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: quorate
      app.kubernetes.io/instance: quorate
      app.kubernetes.io/component: member
  policyTypes: [Ingress]
  ingress:
    - ports:
        - port: peer
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: quorate
              app.kubernetes.io/instance: quorate
              app.kubernetes.io/component: member
    - ports:
        - port: client

---
# Source: quorate/templates/poddisruptionbudget.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: quorate
  labels:
    app.kubernetes.io/instance: quorate
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: 0.17.0
    helm.sh/chart: quorate-0.17.0
spec:
  maxUnavailable: 1
  # Without a majority no pod is ready, and the budget would block the drain of every member's node.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: quorate
      app.kubernetes.io/instance: quorate
      app.kubernetes.io/component: member

---
# Source: quorate/templates/serviceaccount.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: quorate
  labels:
    app.kubernetes.io/instance: quorate
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: 0.17.0
    helm.sh/chart: quorate-0.17.0
automountServiceAccountToken: false
---
# Source: quorate/templates/bootstrap.yaml
# The settings that depend on the number of replicas. A container reads them when it starts, so a change restarts no pod.
apiVersion: v1
kind: ConfigMap
metadata:
  name: quorate-bootstrap
  labels:
    app.kubernetes.io/instance: quorate
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: 0.17.0
    helm.sh/chart: quorate-0.17.0
data:
  # The first pods bootstrap the cluster together, once every pod of the next list has responded as empty.
  QUORATE_BOOTSTRAP_EXPECT: "3"
  QUORATE_JOIN: quorate-0.quorate-headless:2379,quorate-1.quorate-headless:2379,quorate-2.quorate-headless:2379
  # These need not respond: further pods that may have been members, and the Service, which leads only to ready pods.
  QUORATE_JOIN_ALSO: quorate-3.quorate-headless:2379,quorate-4.quorate-headless:2379,quorate:2379

---
# Source: quorate/templates/scripts.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: quorate-scripts
  labels:
    app.kubernetes.io/instance: quorate
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: 0.17.0
    helm.sh/chart: quorate-0.17.0
data:
  leave.mjs: |
    // Runs in a pod before it stops. If the StatefulSet is to have fewer pods than before, the member of this one leaves
    // the cluster first: left behind, it would count towards the majority for ever. A pod that only restarts finds its
    // number still wanted, and changes nothing.
    //
    //   node leave.mjs <StatefulSet> <directory of the service account>
    import { spawnSync } from 'node:child_process';
    import { readFileSync } from 'node:fs';
    import { request } from 'node:https';
    import { setTimeout as delay } from 'node:timers/promises';
    
    const [set, account] = process.argv.slice(2);
    const { POD_NAME: self, POD_NAMESPACE: namespace } = process.env;
    const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port } = process.env;
    // The deadline is shorter than the pod's grace period, so that the member can still stop in peace.
    const deadline = Date.now() + 45_000;
    // Exit codes of `quorate`.
    const [OK, NOT_FOUND] = [0, 3];
    
    function askKubernetes() {
      const options = {
        host,
        port,
        path: `/apis/apps/v1/namespaces/${namespace}/statefulsets/${set}`,
        ca: readFileSync(`${account}/ca.crt`),
        headers: { authorization: `Bearer ${readFileSync(`${account}/token`, 'utf8').trim()}` },
        timeout: 5000,
      };
      return new Promise((resolve, reject) => {
        const asked = request(options, (answer) => {
          let body = '';
          answer.setEncoding('utf8').on('data', (part) => (body += part));
          answer.on('end', () => resolve({ status: answer.statusCode, body }));
        });
        asked.on('timeout', () => asked.destroy(new Error('no response from Kubernetes')));
        asked.on('error', reject).end();
      });
    }
    
    // 0 is a cluster that is to rest, and a StatefulSet that is deleted may come back: neither removes anybody.
    async function podsWanted() {
      const { status, body } = await askKubernetes();
      // `helm uninstall` also deletes the pod's account (401) and its role (403).
      if ([401, 403, 404].includes(status)) return 0;
      if (status !== 200) throw new Error(`Kubernetes answers ${status}: ${body}`);
      const { metadata, spec } = JSON.parse(body);
      return metadata.deletionTimestamp === undefined ? spec.replicas : 0;
    }
    
    // The command takes the endpoint, the certificates and the user from the pod's environment.
    function quorate(...words) {
      return spawnSync('quorate', words, { encoding: 'utf8', timeout: Math.max(1000, deadline - Date.now()) });
    }
    
    async function remove(name) {
      for (;;) {
        const { status, stderr, error } = quorate('member', 'remove', name, '--rejoin');
        if (status === OK || status === NOT_FOUND) return;
        if (Date.now() >= deadline) {
          throw new Error(`${name} is still a member, remove it with quorate member remove ${name}: ${error ?? stderr}`);
        }
        await delay(500);
      }
    }
    
    const wanted = await podsWanted();
    if (wanted > 0 && Number(self.slice(set.length + 1)) >= wanted) await remove(self);
  backup.mjs: |
    // Saves the cluster to a new file. Old files make room for it, but the newest one stays until its successor is
    // complete.
    //
    //   node backup.mjs <directory> <files to keep> [--first]
    import { spawnSync } from 'node:child_process';
    import { readdirSync, rmSync, statfsSync, statSync } from 'node:fs';
    
    const [folder, keep, flag] = process.argv.slice(2);
    const name = `quorate-${new Date().toISOString().slice(0, 19).replaceAll(':', '-')}.db`;
    const BACKUP = /^quorate-[\d-]+T[\d-]+\.db$/;
    // A job that was killed leaves such a file behind.
    const UNFINISHED = /^\.quorate-[\d-]+T[\d-]+\.db\.\d+\.part$/;
    
    /** Returns the paths of the matching files, oldest first. */
    function files(pattern) {
      const names = readdirSync(folder).filter((file) => pattern.test(file));
      return names.toSorted().map((file) => `${folder}/${file}`);
    }
    
    /** Returns false if only the newest backup is left. */
    function removeOldest() {
      const [oldest, ...newer] = files(BACKUP);
      if (newer.length === 0) return false;
      process.stderr.write(`removing ${oldest} to make room: the volume is too small for ${keep} backups\n`);
      rmSync(oldest);
      return true;
    }
    
    function hasRoomForAnother() {
      const newest = files(BACKUP).at(-1);
      const { bavail, bsize } = statfsSync(folder);
      return newest === undefined || bavail * bsize >= statSync(newest).size;
    }
    
    // A release that is installed again is empty until its restore. Its first backup must not displace the file that the
    // restore needs.
    if (flag === '--first' && files(BACKUP).length > 0) process.exit(0);
    for (const file of files(UNFINISHED)) rmSync(file);
    while (!hasRoomForAnother() && removeOldest());
    for (;;) {
      const options = { encoding: 'utf8', stdio: ['ignore', 'inherit', 'pipe'] };
      const { status, stderr, error } = spawnSync('quorate', ['snapshot', 'save', `${folder}/${name}`], options);
      if (error !== undefined) throw error;
      process.stderr.write(stderr);
      if (status === 0) break;
      // The data may have grown since the newest backup. No other failure costs a backup.
      if (!/\b(?:ENOSPC|EDQUOT)\b/.test(stderr) || !removeOldest()) process.exit(1);
    }
    for (const old of files(BACKUP).slice(0, -Number(keep))) rmSync(old);

---
# Source: quorate/templates/settings.yaml
# Members watch this file. It exists even if it is empty, so that the first setting needs no restart either.
apiVersion: v1
kind: ConfigMap
metadata:
  name: quorate-settings
  labels:
    app.kubernetes.io/instance: quorate
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: 0.17.0
    helm.sh/chart: quorate-0.17.0
data:
  live.env: |
    # The chart's value liveSettings.

---
# Source: quorate/templates/serviceaccount.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: quorate
  labels:
    app.kubernetes.io/instance: quorate
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: 0.17.0
    helm.sh/chart: quorate-0.17.0
rules:
  # To see how many pods there are to be.
  - apiGroups: [apps]
    resources: [statefulsets]
    resourceNames: [quorate]
    verbs: [get]
---
# Source: quorate/templates/serviceaccount.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: quorate
  labels:
    app.kubernetes.io/instance: quorate
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: 0.17.0
    helm.sh/chart: quorate-0.17.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: quorate
subjects:
  - kind: ServiceAccount
    name: quorate
    namespace: quorate

---
# Source: quorate/templates/services.yaml
# For clients: the members that are ready.
apiVersion: v1
kind: Service
metadata:
  name: quorate
  labels:
    app.kubernetes.io/instance: quorate
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: 0.17.0
    helm.sh/chart: quorate-0.17.0
    app.kubernetes.io/component: client
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: quorate
    app.kubernetes.io/component: member
  ports:
    - name: client
      port: 2379
      targetPort: client
---
# Source: quorate/templates/services.yaml
# For members, which have to find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: quorate-headless
  labels:
    app.kubernetes.io/instance: quorate
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: 0.17.0
    helm.sh/chart: quorate-0.17.0
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: quorate
    app.kubernetes.io/component: member
  ports:
    - name: client
      port: 2379
    - name: peer
      port: 2380

---
# Source: quorate/templates/statefulset.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: quorate
  labels:
    app.kubernetes.io/instance: quorate
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: 0.17.0
    helm.sh/chart: quorate-0.17.0
  # The next `helm upgrade` reads these, to refuse a change that would cost the majority.
  annotations:
    quorate/members: "3"
    quorate/pod-checksum: "1961fd486fa4d4d462ef6a4459256a8ddf01177caf98653c6ccc619d12959d4a"
spec:
  replicas: 3
  serviceName: quorate-headless
  # Members wait for each other: one after the other none would ever be ready.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
  selector:
    matchLabels:
      app.kubernetes.io/name: quorate
      app.kubernetes.io/instance: quorate
      app.kubernetes.io/component: member
  template:
    metadata:
      labels:
        app.kubernetes.io/component: member
        app.kubernetes.io/instance: quorate
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: quorate
        app.kubernetes.io/version: 0.17.0
        helm.sh/chart: quorate-0.17.0
    spec:
      serviceAccountName: quorate
      automountServiceAccountToken: true
      terminationGracePeriodSeconds: 300
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  app.kubernetes.io/component: member
                  app.kubernetes.io/instance: quorate
                  app.kubernetes.io/name: quorate
              topologyKey: kubernetes.io/hostname
            weight: 100
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: quorate
              app.kubernetes.io/instance: quorate
              app.kubernetes.io/component: member
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: quorate
              app.kubernetes.io/instance: quorate
              app.kubernetes.io/component: member
      containers:
        - name: quorate
          image: quorate:0.17.0
          imagePullPolicy: IfNotPresent
          args:
            - serve
          envFrom:
            - configMapRef:
                name: quorate-bootstrap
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
              value: $(POD_NAME).quorate-headless.$(POD_NAMESPACE).svc:2379
            - name: QUORATE_PEER_ADVERTISE
              value: $(POD_NAME).quorate-headless.$(POD_NAMESPACE).svc:2380
            # A pod that was scaled away and comes back finds its old volume.
            - name: QUORATE_REJOIN
              value: "true"
            - name: QUORATE_REMOVE_ABSENT_AFTER
              value: 10m
            - name: QUORATE_ENDPOINTS
              value: localhost:2379
            - name: QUORATE_SETTINGS_FILE
              value: /settings/live.env
            - name: QUORATE_ROOT_PASSWORD_FILE
              value: /auth/root-password
            - name: QUORATE_JOIN_TOKEN_FILE
              value: /auth/join-token
            - name: QUORATE_USER
              value: root
            - name: QUORATE_PASSWORD_FILE
              value: /auth/root-password
          ports:
            - name: client
              containerPort: 2379
            - name: peer
              containerPort: 2380
          startupProbe:
            # This check needs no leader, because a restart does not help a member that waits for a majority.
            httpGet: { path: /readyz/serializable_read, port: client }
            failureThreshold: 300
            periodSeconds: 2
            timeoutSeconds: 5
          readinessProbe:
            httpGet: { path: /readyz, port: client }
            failureThreshold: 2
            periodSeconds: 5
            timeoutSeconds: 5
          livenessProbe:
            httpGet: { path: /livez, port: client }
            failureThreshold: 6
            periodSeconds: 10
            timeoutSeconds: 10
          lifecycle:
            preStop:
              exec:
                command:
                  - /usr/local/bin/node
                  - /scripts/leave.mjs
                  - quorate
                  - /var/run/secrets/kubernetes.io/serviceaccount
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          resources:
            limits:
              memory: 4352Mi
            requests:
              cpu: 100m
              memory: 256Mi
          volumeMounts:
            - name: data
              mountPath: /data
            - name: settings
              mountPath: /settings
              readOnly: true
            - name: scripts
              mountPath: /scripts
              readOnly: true
            - name: auth
              mountPath: /auth
              readOnly: true
      volumes:
        - name: settings
          configMap:
            name: quorate-settings
        - name: scripts
          configMap:
            name: quorate-scripts
        - name: auth
          secret:
            secretName: quorate-auth
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes:
          - ReadWriteOnce
        resources:
          requests:
            storage: 8Gi
