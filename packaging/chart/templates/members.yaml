{{- $scheme := include "cairn.scheme" . }}
{{- $domain := include "cairn.domain" . }}
{{- $self := printf "%s://$(POD).%s" $scheme $domain }}
{{- $disks := until (int .Values.disks.count) }}
{{- /* With --reuse-values, a release from an older chart lacks the newer values and their defaults. */}}
{{- $apply := .Values.apply | default dict }}
{{- $backup := .Values.backup | default dict }}
{{- $restore := .Values.restore | default dict }}
{{- $account := .Values.serviceAccount | default dict }}
{{- $stopDelay := hasKey .Values "stopDelaySeconds" | ternary .Values.stopDelaySeconds 10 | int }}
{{- $rootSecret := include "cairn.rootSecret" . }}
{{- $closing := include "cairn.fileCloses" . }}
{{- if $rootSecret }}{{ $closing = "closed: {root-password-file: /root-password/root.password}" }}{{ end }}
{{- $cluster := list }}
{{- range until (int .Values.members) }}
{{- $pod := printf "%s-%d" $.Release.Name . }}
{{- $cluster = append $cluster (printf "%s=%s://%s.%s:2380" $pod $scheme $pod $domain) }}
{{- end }}
{{- if not $cluster }}{{ fail "members must be 1 or more" }}{{ end }}
{{- if and (not $disks) (or .Values.services.s3 .Values.services.mount) }}
{{- fail "services.s3 and services.mount need a disks.count of 1 or more" }}
{{- end }}
# The list is not in the pods' template, so that a change of it restarts no member.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-members
  labels: {{- include "cairn.memberLabels" . | nindent 4 }}
data:
  ETCD_INITIAL_CLUSTER: {{ join "," $cluster | quote }}
  ETCD_INITIAL_CLUSTER_STATE: {{ .Values.clusterState | default "new" | quote }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "cairn.memberLabels" . | nindent 4 }}
  annotations: {cairn/members: {{ len $cluster | quote }}}
spec:
  replicas: {{ .Values.members }}
  serviceName: {{ .Release.Name }}-pods
  # No member is ready before a majority runs.
  podManagementPolicy: Parallel
  # A ready pod may still be out of reach, because DNS caches its old address for 30 s. The probe is also only about the
  # default store. So an update waits before it stops the next member.
  minReadySeconds: 30
  selector:
    matchLabels: {{- include "cairn.memberLabels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "cairn.memberLabels" . | nindent 8 }}
      annotations:
        kubectl.kubernetes.io/default-container: member
        {{- if $apply.file }}
        # A changed file replaces the pods one by one, so a wrong one stops at the first.
        checksum/apply: {{ toJson $apply.file | sha256sum | quote }}
        {{- end }}
    spec:
      terminationGracePeriodSeconds: {{ add $stopDelay 30 }}
      {{- with $account.name }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      automountServiceAccountToken: {{ $account.mountToken | default false }}
      {{- include "cairn.pod" . | nindent 6 }}
        {{- range $name, $secret := dict "tls" .Values.tlsSecret "root-password" $rootSecret "master-key" .Values.masterKeySecret "backup-key" $backup.keySecret "restore-key" (and $restore.repository $restore.keySecret) }}
        {{- if $secret }}
        - {name: {{ $name }}, secret: {secretName: {{ quote $secret }}, defaultMode: 0440}}
        {{- end }}
        {{- end }}
        {{- include "cairn.more" .Values.extraVolumes | indent 8 }}
        {{- if $apply.file }}
        - {name: apply, configMap: {name: {{ .Release.Name }}-apply}}
        {{- with $apply.secret }}
        - {name: secrets, secret: {secretName: {{ quote . }}, defaultMode: 0440}}
        {{- end }}
        {{- end }}
      {{- if .Values.spreadBy }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: {{ .Values.spreadBy }}
              labelSelector:
                matchLabels: {{- include "cairn.memberLabels" . | nindent 18 }}
      {{- end }}
      {{- if $restore.repository }}
      initContainers:
        - name: restore
          image: {{ quote .Values.image }}
          resources: {{ toJson .Values.resources }}
          {{- include "cairn.security" . | nindent 10 }}
          env: {{- include "cairn.env" . | nindent 12 }}
            - {name: DOMAIN, value: {{ quote $domain }}}
            {{- include "cairn.more" .Values.extraEnv | indent 12 }}
          envFrom:
            - configMapRef: {name: {{ .Release.Name }}-members}
            {{- include "cairn.more" .Values.extraEnvFrom | indent 12 }}
            {{- with $restore.credentialsSecret }}
            - secretRef: {name: {{ quote . }}}
            {{- end }}
          volumeMounts: {{- include "cairn.mounts" . | nindent 12 }}
            - {name: data, mountPath: /var/lib/cairn}
            {{- if $restore.keySecret }}
            - {name: restore-key, mountPath: /restore-key, readOnly: true}
            {{- end }}
            {{- include "cairn.more" .Values.extraVolumeMounts | indent 12 }}
          {{- include "cairn.script" (list . "bash" "restore") | nindent 10 }}
          args:
            - {{ print "--repository=" $restore.repository | quote }}
            - --initial-advertise-peer-urls={{ $self }}:2380
            - --initial-cluster=$(POD)={{ $self }}:2380
            {{- if $restore.keySecret }}
            - --encryption-key-file=/restore-key/backup.key
            {{- end }}
            {{- range $restore.flags }}
            - {{ quote . }}
            {{- end }}
          terminationMessagePolicy: FallbackToLogsOnError
      {{- end }}
      containers:
        - name: member
          image: {{ required "set image to the one that you have built" .Values.image | quote }}
          resources: {{ toJson .Values.resources }}
          {{- include "cairn.security" . | nindent 10 }}
          env: {{- include "cairn.env" . | nindent 12 }}
            {{- if $closing }}
            - {name: CLOSED_MARK, value: /var/lib/cairn/closed}
            {{- end }}
            {{- with $rootSecret }}
            # Whoever may run commands here can read all data anyway.
            - {name: ROOT_PASSWORD, valueFrom: {secretKeyRef: {name: {{ quote . }}, key: root.password}}}
            - {name: ETCDCTL_USER, value: "root:$(ROOT_PASSWORD)"}
            {{- end }}
            {{- include "cairn.more" .Values.extraEnv | indent 12 }}
          envFrom:
            - configMapRef: {name: {{ .Release.Name }}-members}
            {{- include "cairn.more" .Values.extraEnvFrom | indent 12 }}
            {{- with $backup.credentialsSecret }}
            - secretRef: {name: {{ quote . }}}
            {{- end }}
          volumeMounts: {{- include "cairn.mounts" . | nindent 12 }}
            - {name: data, mountPath: /var/lib/cairn}
            {{- range $disks }}
            - {name: disk-{{ . }}, mountPath: /disks/{{ . }}}
            {{- end }}
            {{- if .Values.masterKeySecret }}
            - {name: master-key, mountPath: /master-key, readOnly: true}
            {{- end }}
            {{- if $backup.keySecret }}
            - {name: backup-key, mountPath: /backup-key, readOnly: true}
            {{- end }}
            {{- include "cairn.more" .Values.extraVolumeMounts | indent 12 }}
          {{- include "cairn.script" (list . "sh" "start") | nindent 10 }}
          args:
            - server
            - --name=$(POD)
            - --data-dir=/var/lib/cairn/data
            - --listen-peer-urls={{ $scheme }}://0.0.0.0:2380
            - --initial-advertise-peer-urls={{ $self }}:2380
            - --listen-client-urls={{ $scheme }}://0.0.0.0:2379
            - --advertise-client-urls={{ $self }}:2379
            - --listen-metrics-urls=http://0.0.0.0:2381
            {{- range $disks }}
            - --disk=/disks/{{ . }}/objects
            {{- end }}
            {{- if $disks }}
            - --listen-data-urls={{ $scheme }}://0.0.0.0:2382
            {{- end }}
            {{- if .Values.services.zookeeper }}
            - --listen-zookeeper-urls={{ if .Values.tlsSecret }}tls://{{ end }}0.0.0.0:2181
            - --advertise-zookeeper-url=$(POD).{{ $domain }}:2181
            {{- end }}
            {{- if .Values.services.s3 }}
            - --listen-s3-urls={{ $scheme }}://0.0.0.0:9000
            {{- end }}
            {{- if .Values.services.mount }}
            - --listen-mount-urls={{ $scheme }}://0.0.0.0:9400
            {{- end }}
            {{- if .Values.tlsSecret }}
            - --cert-file=/tls/tls.crt
            - --key-file=/tls/tls.key
            {{- include "cairn.peerTls" . | nindent 12 }}
            - --peer-client-cert-auth
            # A new pod dials before DNS has its address. So its certificate's name counts instead.
            - --peer-skip-client-san-verification=true
            - --peer-cert-allowed-hostname=$(POD).{{ $domain }}
            {{- end }}
            {{- if .Values.masterKeySecret }}
            - --master-key-file=/master-key/master.key
            {{- end }}
            {{- with $backup.repository }}
            - {{ print "--backup-repository=" . | quote }}
            {{- if $backup.keySecret }}
            - --backup-encryption-key-file=/backup-key/backup.key
            {{- else if $backup.plain }}
            - --backup-plain
            {{- end }}
            {{- end }}
            {{- range .Values.flags }}
            - {{ quote . }}
            {{- end }}
          terminationMessagePolicy: FallbackToLogsOnError
          {{- if $stopDelay }}
          # Kubernetes stops a pod and takes it out of the Service at once, but each node learns the latter a bit later.
          lifecycle:
            preStop: {exec: {command: [sleep, {{ quote $stopDelay }}]}}
          {{- end }}
          ports:
            - {name: metrics, containerPort: 2381}
            {{- range $name, $port := include "cairn.clientPorts" . | fromYaml }}
            - {name: {{ $name }}, containerPort: {{ $port }}}
            {{- end }}
          # A restart helps neither a member that repairs its data nor one without a majority.
          livenessProbe:
            httpGet: {path: "/livez?exclude=serializable_read", port: metrics}
            timeoutSeconds: 5
            failureThreshold: 6
          # An upgrade may convert the data first.
          startupProbe:
            httpGet: {path: "/livez?exclude=serializable_read", port: metrics}
            periodSeconds: 2
            failureThreshold: 1800
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 5
            timeoutSeconds: 5
        {{- if or $apply.file $rootSecret }}
        # It needs a majority of running members. So it cannot be an init container or a postStart hook, which would
        # hold those up, and it dials its pod by a name that DNS has before the pod is ready.
        - name: apply
          image: {{ quote .Values.image }}
          # Only the user 2379 may enter the image's own working directory.
          workingDir: /tmp
          resources: {{ $apply.resources | default dict | toJson }}
          {{- include "cairn.security" . | nindent 10 }}
          env: {{- include "cairn.env" . | nindent 12 }}
            {{- with $closing }}
            - {name: CLOSING, value: {{ replace "$" "$$" . | quote }}}
            {{- end }}
            {{- if $rootSecret }}
            - {name: ROOT_PASSWORD_FILE, value: /root-password/root.password}
            {{- end }}
            {{- if $apply.file }}
            - {name: APPLY_FILE, value: /apply/apply.yml}
            {{- end }}
          volumeMounts: {{- include "cairn.mounts" . | nindent 12 }}
            {{- if $rootSecret }}
            - {name: root-password, mountPath: /root-password, readOnly: true}
            {{- end }}
            {{- if $apply.file }}
            - {name: apply, mountPath: /apply, readOnly: true}
            {{- if $apply.secret }}
            - {name: secrets, mountPath: /secrets, readOnly: true}
            {{- end }}
            {{- end }}
          {{- include "cairn.script" (list . "sh" "apply") | nindent 10 }}
          args: {{ $apply.flags | default list | toJson }}
          terminationMessagePolicy: FallbackToLogsOnError
          readinessProbe:
            exec: {command: [test, -e, /tmp/applied]}
            periodSeconds: 5
            timeoutSeconds: 5
        {{- end }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {{- include "cairn.claim" .Values.data | nindent 8 }}
    {{- range $disks }}
    - metadata: {name: disk-{{ . }}}
      spec: {{- include "cairn.claim" $.Values.disks | nindent 8 }}
    {{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "cairn.memberLabels" . | nindent 4 }}
spec:
  # Also with five members, because a named store has three copies.
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "cairn.memberLabels" . | nindent 6 }}
