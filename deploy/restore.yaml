# Fills the first pod's volume from a backup: docs/operating/restoring.md, "Restore a backup file in Kubernetes", has the steps. Set the
# image, the file in `args`, and its claim in the last line, which the pod mounts at /backup. The other names assume the release quorate
# in the namespace quorate. If the members have a nodeSelector, an affinity or tolerations, give this pod the same: the new volume may
# stay on this pod's node.
apiVersion: v1
kind: Pod
metadata:
  name: quorate-restore
  labels:
    # The last step deletes this pod together with the old volumes.
    quorate/replace: "true"
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    runAsGroup: 65532
    fsGroup: 65532
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: restore
      image: quorate:0.17.0
      args:
        - snapshot
        - restore
        - /backup/quorate-2026-01-31T06-17-00.db
        - --data-dir
        - /data/member
        - --name
        - quorate-0
        - --initial-advertise-peer-urls
        - http://quorate-0.quorate-headless.quorate.svc:2380
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop: [ALL]
      volumeMounts:
        - name: data
          mountPath: /data
        - name: backup
          mountPath: /backup
          readOnly: true
  volumes:
    - name: data
      persistentVolumeClaim:
        claimName: data-quorate-0
    - name: backup
      persistentVolumeClaim:
        claimName: quorate-backup
