{{- $before := include "cairn.membersBefore" . | int }}
{{- $members := int .Values.members }}
{{- $shrink := .Values.shrink | default dict }}
{{- if $before }}
{{- range untilStep $before $members 1 }}
{{- $claims := include "cairn.claimsOf" (list $ .) }}
{{- if lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (splitList " " $claims | first) }}
{{- fail (printf "%s-%d would start with the data of a removed member. First run: kubectl -n %s delete pvc %s" $.Release.Name . $.Release.Namespace $claims) }}
{{- end }}
{{- end }}
{{- end }}
{{- if gt $before $members }}
{{- if and (eq $members 1) (int .Values.disks.count) }}
{{- fail "a cluster with disks cannot shrink to one member: see docs/operating/containers.md#the-number-of-members" }}
{{- end }}
{{- /* A Secret that this upgrade makes comes after the Job, and the cluster is still open. */}}
{{- $hasSecret := or .Values.rootSecret (include "cairn.drawnPassword" .) }}
{{- $passwordSecret := $shrink.passwordSecret | default (and $hasSecret (include "cairn.rootSecret" .)) }}
{{- $endpoints := list }}
{{- range until $members }}
{{- $endpoints = append $endpoints (printf "%s://%s-%d.%s:2379" (include "cairn.scheme" $) $.Release.Name . (include "cairn.domain" $)) }}
{{- end }}
# Kubernetes would stop all surplus pods at once, and they may have the majority of a store, or the only copies of bytes.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .Release.Name }}-shrink
  labels: {{- include "cairn.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  template:
    metadata:
      labels: {{- include "cairn.labels" . | nindent 8 }}
        app.kubernetes.io/component: shrink
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      {{- include "cairn.pod" . | nindent 6 }}
        {{- with .Values.tlsSecret }}
        - {name: tls, secret: {secretName: {{ quote . }}, items: [{key: ca.crt, path: ca.crt}]}}
        {{- end }}
        {{- with $passwordSecret }}
        - {name: password, secret: {secretName: {{ quote . }}, defaultMode: 0440}}
        {{- end }}
        {{- include "cairn.more" .Values.extraVolumes | indent 8 }}
      containers:
        - name: shrink
          image: {{ quote .Values.image }}
          workingDir: /tmp
          resources: {requests: {cpu: 10m, memory: 16Mi}, limits: {memory: 256Mi}}
          {{- include "cairn.security" . | nindent 10 }}
          env:
            - {name: LEAVING, value: "{{ range untilStep $members $before 1 | reverse }}{{ $.Release.Name }}-{{ . }} {{ end }}"}
            - {name: DISKS, value: {{ int .Values.disks.count | quote }}}
            {{- include "cairn.more" .Values.extraEnv | indent 12 }}
          envFrom: {{ .Values.extraEnvFrom | default list | toJson }}
          volumeMounts: {{- include "cairn.mounts" . | nindent 12 }}
            {{- if $passwordSecret }}
            - {name: password, mountPath: /password, readOnly: true}
            {{- end }}
            {{- include "cairn.more" .Values.extraVolumeMounts | indent 12 }}
          {{- include "cairn.script" (list . "sh" "shrink") | nindent 10 }}
          args:
            - --endpoints={{ join "," $endpoints }}
            {{- if .Values.tlsSecret }}
            - --cacert=/tls/ca.crt
            {{- end }}
            {{- if $passwordSecret }}
            - --user=root
            - --password-file=/password/root.password
            {{- end }}
            {{- range $shrink.flags }}
            - {{ quote . }}
            {{- end }}
          terminationMessagePolicy: FallbackToLogsOnError
{{- end }}
