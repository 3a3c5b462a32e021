# Runs a campaign on a Kubernetes cluster, 1.29 or later: a Job with a shard for each index, and one that
# waits for all of them and merges them.
#
#     sed "s/LAUNCH: ''/LAUNCH: '$(date +%s)'/" kubernetes.yaml | kubectl apply -f -
#     kubectl logs --follow job/quorate-merge
#
# Set the image (the Dockerfile beside this file makes one), COMMAND and its args.
# The volume has to be ReadWriteMany. 'run' and 'test' need x86-64 hosts with kernel.yama.ptrace_scope at most 1,
# but neither root nor CAP_SYS_PTRACE. A test runner that builds, as cargo does, needs readOnlyRootFilesystem: false.
# Shards whose pods are lost go on where they were. To go on with a
# campaign whose Jobs have ended, delete these, and not the volume, add --continue to the args, and apply
# the file in the same way. For a new campaign, as after a rebuild, delete the volume too.
#
#     kubectl delete job quorate quorate-merge
apiVersion: v1
kind: ConfigMap
metadata:
  name: quorate
data:
  COMMAND: sim # or run, or test
  LAUNCH: '' # new each time, so that nothing takes earlier results for those of these Jobs
---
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
              shard=$((JOB_COMPLETION_INDEX + 1))/$SHARDS
              exec quorate "${COMMAND:-sim}" --shard "$shard" --shared /results/campaign \
                --launch "$LAUNCH" "$@"
            - sh
          # Of run:  [compose.yaml, --images, saved, --from, "1", --for, 8h]
          # Of test: [--from, "1", --for, 1h, --, go, test, ./...]
          args: [swarm, power-loss, --from, "1", --runs, "2000000"]
          envFrom:
            - configMapRef:
                name: quorate
          env:
            - name: SHARDS
              value: "16"
            - name: HOME # for unpacked images, and the caches of builds
              value: /scratch
          resources: # as many seeds run at the same time as the limit has processors
            requests: &resources
              cpu: "4"
              memory: 2Gi # 'run' and 'test' need that of four clusters, and of their checkpoints
            limits: *resources
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true # false for a 'test' that builds in the project's folder
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: results
              mountPath: /results
            - name: scratch
              mountPath: /scratch
            - name: tmp
              mountPath: /tmp
      volumes:
        - name: scratch
          emptyDir: {}
        - name: tmp
          emptyDir: {}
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
              exec quorate "${COMMAND:-sim}" --merge /results/campaign \
                --launch "$LAUNCH" --wait "${MAX_IDLE_SECONDS}s"
          envFrom:
            - configMapRef:
                name: quorate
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
