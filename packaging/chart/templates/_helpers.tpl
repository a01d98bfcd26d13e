{{- define "cairn.labels" -}}
app.kubernetes.io/name: cairn
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "cairn.memberLabels" -}}
{{ include "cairn.labels" . }}
app.kubernetes.io/component: member
{{- end }}

{{/* A pod's address changes at each start, but its name in this domain stays. */}}
{{- define "cairn.domain" -}}
{{ .Release.Name }}-pods.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "cairn.scheme" -}}
{{ if .Values.tlsSecret }}https{{ else }}http{{ end }}
{{- end }}

{{- define "cairn.clientPorts" -}}
client: 2379
{{- range $name, $port := dict "zookeeper" 2181 "s3" 9000 "mount" 9400 }}
{{- if get $.Values.services $name }}
{{ $name }}: {{ $port }}
{{- end }}
{{- end }}
{{- end }}

{{- define "cairn.peerTls" -}}
- --peer-cert-file=/tls/tls.crt
- --peer-key-file=/tls/tls.key
- --peer-trusted-ca-file=/tls/ca.crt
{{- end }}

{{/* What all pods share. It ends with the list of volumes. */}}
{{- define "cairn.pod" -}}
# A Service named etcd would set variables that look like flags.
enableServiceLinks: false
imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
nodeSelector: {{ toJson .Values.nodeSelector }}
tolerations: {{ toJson .Values.tolerations }}
securityContext:
  runAsNonRoot: true
  {{- $id := hasKey .Values "userId" | ternary .Values.userId 2379 }}
  {{- if ne (toString $id) "platform" }}
  {{- if lt (int64 $id) 1 }}{{ fail "userId is a number above 0, or platform" }}{{ end }}
  runAsUser: {{ int64 $id }}
  runAsGroup: {{ int64 $id }}
  fsGroup: {{ int64 $id }}
  {{- end }}
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
volumes:
  - {name: tmp, emptyDir: {}}
{{- end }}

{{- define "cairn.security" -}}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{- define "cairn.env" -}}
- {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
- {name: TMPDIR, value: /tmp}
# For commands under `kubectl exec`.
- {name: ETCDCTL_ENDPOINTS, value: "{{ include "cairn.scheme" . }}://$(POD).{{ include "cairn.domain" . }}:2379"}
{{- if .Values.tlsSecret }}
- {name: ETCDCTL_CACERT, value: /tls/ca.crt}
{{- end }}
{{- end }}

{{- define "cairn.mounts" -}}
- {name: tmp, mountPath: /tmp}
{{- if .Values.tlsSecret }}
- {name: tls, mountPath: /tls, readOnly: true}
{{- end }}
{{- end }}

{{/* The start of a container without variables of its own. It ends with the list of mounts. */}}
{{- define "cairn.container" -}}
{{ include "cairn.security" . }}
env: {{- include "cairn.env" . | nindent 2 }}
volumeMounts: {{- include "cairn.mounts" . | nindent 2 }}
{{- end }}

{{/* Continues a list with the entries of another, which may be missing. */}}
{{- define "cairn.more" -}}
{{- range . }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{/* Takes the chart's root, a shell and a file of scripts/. Kubernetes would expand a single $. */}}
{{- define "cairn.script" -}}
{{- $name := index . 2 -}}
command:
  - {{ index . 1 }}
  - -ec
  - | {{- (first .).Files.Get (printf "scripts/%s.sh" $name) | trim | replace "$" "$$" | nindent 4 }}
  - {{ $name }}
{{- end }}

{{/* How many members the installed release has; empty if Helm cannot look. `kubectl scale` does not change that. */}}
{{- define "cairn.membersBefore" -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name }}
{{- dig "metadata" "annotations" "cairn/members" .spec.replicas . }}
{{- end }}
{{- end }}

{{/* The stored password of root, in base64, if the chart has drawn one. */}}
{{- define "cairn.drawnPassword" -}}
{{- lookup "v1" "Secret" .Release.Namespace (print .Release.Name "-root") | dig "data" "root.password" "" }}
{{- end }}

{{/* If apply.file closes the cluster, with a password of its own: only that part of it, in JSON. */}}
{{- define "cairn.fileCloses" -}}
{{- $file := (.Values.apply | default dict).file | default dict }}
{{- if kindIs "string" $file }}{{ $file = fromYaml $file }}{{ end }}
{{- if and (kindIs "map" $file) (hasKey $file "closed") }}{{ pick $file "closed" | toJson }}{{ end }}
{{- end }}

{{/*
The name of the Secret with root's password, if the chart closes the cluster.

Only a new cluster is closed unasked, because the clients of an existing one may have no logins. Without a look at
Kubernetes, as under `helm template`, the two cannot be told apart, and each run would draw another password.
*/}}
{{- define "cairn.rootSecret" -}}
{{- $own := print .Release.Name "-root" }}
{{- $closed := .Values.closed }}
{{- if not (or (kindIs "bool" $closed) (kindIs "invalid" $closed)) }}{{ fail "closed is true, false or null" }}{{ end }}
{{- if or (include "cairn.fileCloses" .) (and (kindIs "bool" $closed) (not $closed)) }}
{{- else if .Values.rootSecret }}
{{- .Values.rootSecret }}
{{- else if include "cairn.drawnPassword" . }}
{{- $own }}
{{- else if not (lookup "apps/v1" "StatefulSet" .Release.Namespace "") }}
{{- fail "Helm cannot look at Kubernetes here, so it cannot keep a password for root. To close the cluster, make a Secret with root.password, and name it in rootSecret. For a cluster that shall stay open, set closed=false" }}
{{- else }}
{{- $exists := or .Release.IsUpgrade (lookup "v1" "PersistentVolumeClaim" .Release.Namespace (printf "data-%s-0" .Release.Name)) }}
{{- if and (not $exists) (.Values.restore | default dict).repository }}
{{- fail "a restored cluster has the users of its backup. Name a Secret with the saved cluster's root.password in rootSecret. For a cluster that shall stay open, set closed=false" }}
{{- end }}
{{- if or $closed (not $exists) }}{{ $own }}{{ end }}
{{- end }}
{{- end }}

{{/* Takes the chart's root and the number of a member. Gives the names of its claims, with spaces between them. */}}
{{- define "cairn.claimsOf" -}}
{{- $pod := printf "%s-%d" (first .).Release.Name (last .) -}}
data-{{ $pod }}{{ range until (int (first .).Values.disks.count) }} disk-{{ . }}-{{ $pod }}{{ end }}
{{- end }}

{{- define "cairn.claim" -}}
accessModes: [ReadWriteOnce]
resources: {requests: {storage: {{ quote .size }}}}
{{- with .storageClass }}
storageClassName: {{ quote . }}
{{- end }}
{{- end }}
