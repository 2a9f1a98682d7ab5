# release.sh fills in the image's tag.
apiVersion: v1
kind: Pod
metadata:
  name: writer
spec:
  restartPolicy: Never
  terminationGracePeriodSeconds: 1
  automountServiceAccountToken: false
  containers:
    - name: writer
      image: registry.example/quorate:VERSION
      command: [node, /program/writer.mjs, /usr/local/lib/node_modules/quorate/dist/programs/client.js]
      securityContext:
        allowPrivilegeEscalation: false
        capabilities:
          drop: [ALL]
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      volumeMounts:
        - name: program
          mountPath: /program
        - name: client
          mountPath: /client
  volumes:
    - name: program
      configMap:
        name: writer
    - name: client
      secret:
        secretName: quorate-client
