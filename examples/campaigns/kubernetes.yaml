# Runs a campaign on a Kubernetes cluster, 1.29 or later: a Job with a shard for each index, and one that
# waits for all of them and merges them.
#
#     kubectl apply -f kubernetes.yaml
#     kubectl logs --follow job/quorate-merge
#
# Set the image (the Dockerfile beside this file makes one) and the arguments of 'quorate sim'. Shards whose
# pods are lost go on where they were. To go on with a campaign whose Jobs have ended, delete these, and not
# the volume, and apply the file again:
#
#     kubectl delete job quorate quorate-merge
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: quorate
spec:
  accessModes: [ReadWriteMany]
  resources:
    requests:
      storage: 10Gi
---
apiVersion: batch/v1
kind: Job
metadata:
  name: quorate
spec:
  completionMode: Indexed
  completions: 16 # shards: SHARDS below has to be the same
  parallelism: 16 # of them at a time
  backoffLimitPerIndex: 5
  podFailurePolicy:
    rules:
      # The node was drained, or the pod had to make room: another one goes on.
      - action: Ignore
        onPodConditions:
          - type: DisruptionTarget
            status: "True"
      # The shard has found something, or cannot run: another pod would say the same. 'quorate --help' has
      # these codes. Only 3 may also be one that was interrupted.
      - action: FailIndex
        onExitCodes:
          containerName: quorate
          operator: In
          values: [1, 2, 4]
  template:
    spec:
      restartPolicy: Never
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        fsGroup: 1000
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: quorate
          image: quorate
          command:
            - sh
            - -euc
            - |
              shard=$((JOB_COMPLETION_INDEX + 1))
              out=/results/campaign/$shard
              if [ -e "$out/campaign.json" ]; then
                  set -- --resume "$out"
              else
                  set -- "$@" --shard "$shard/$SHARDS" --out "$out"
              fi
              exec quorate sim "$@"
            - sh
          args: [swarm, power-loss, --from, "1", --seeds, "1000000"]
          env:
            - name: SHARDS
              value: "16"
          resources: # as many seeds run at the same time as the limit has processors
            requests: &resources
              cpu: "4"
              memory: 2Gi
            limits: *resources
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: results
              mountPath: /results
      volumes:
        - name: results
          persistentVolumeClaim:
            claimName: quorate
---
apiVersion: batch/v1
kind: Job
metadata:
  name: quorate-merge
spec:
  backoffLimit: 0 # it fails if the campaign has found something
  podFailurePolicy:
    rules:
      - action: Ignore
        onPodConditions:
          - type: DisruptionTarget
            status: "True"
  template:
    spec:
      restartPolicy: Never
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        fsGroup: 1000
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: quorate
          image: quorate
          command:
            - sh
            - -uc
            - |
              ended='"ended":"(complete|time-limit|too-many-failures)"'
              # A running shard saves its progress every ten seconds. One that has failed for good
              # may have saved nothing, and then the merge says what is missing.
              saved= idle=0
              until quorate sim --merge /results/campaign/*/ --format json 2>/dev/null | grep -qE "$ended"; do
                  before=$saved saved=$(cat /results/campaign/*/campaign.json 2>/dev/null | cksum)
                  if [ "$saved" = "$before" ]; then idle=$((idle + 10)); else idle=0; fi
                  if [ "$idle" -ge "$MAX_IDLE_SECONDS" ]; then
                      echo "no shard has run for $idle seconds: see 'kubectl describe job quorate'" >&2
                      break
                  fi
                  sleep 10
              done
              exec quorate sim --merge /results/campaign/*/
          env:
            - name: MAX_IDLE_SECONDS # longer than a shard's pod may wait for a node
              value: "1800"
          resources:
            requests:
              cpu: 10m
              memory: 128Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: results
              mountPath: /results
              readOnly: true
      volumes:
        - name: results
          persistentVolumeClaim:
            claimName: quorate
