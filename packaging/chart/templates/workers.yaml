{{- if int .Values.workers.count }}
{{- $scheme := include "cairn.scheme" . }}
{{- $service := printf "%s-workers" .Release.Name }}
{{- $tls := .Values.workers.tlsSecret | default .Values.tlsSecret }}
{{- if and .Values.tlsSecret (eq $tls .Values.tlsSecret) }}
{{- fail "jobs can read a worker's key, so set workers.tlsSecret to another Secret than tlsSecret" }}
{{- end }}
# Workers have their own domain, because a certificate for that of the members opens the peer port.
apiVersion: v1
kind: Service
metadata:
  name: {{ $service }}
  labels: {{- include "cairn.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "cairn.labels" . | nindent 4 }}
    app.kubernetes.io/component: worker
  ports:
    - {name: data, port: 2382}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}-worker
  labels: {{- include "cairn.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.workers.count }}
  serviceName: {{ $service }}
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "cairn.labels" . | nindent 6 }}
      app.kubernetes.io/component: worker
  template:
    metadata:
      labels: {{- include "cairn.labels" . | nindent 8 }}
        app.kubernetes.io/component: worker
    spec:
      automountServiceAccountToken: false
      {{- include "cairn.pod" . | nindent 6 }}
        {{- if .Values.tlsSecret }}
        - {name: tls, secret: {secretName: {{ quote $tls }}, defaultMode: 0440}}
        {{- end }}
        - {name: scratch, emptyDir: {}}
        - name: tokens
          secret:
            secretName: {{ required "workers need workers.tokenSecret" .Values.workers.tokenSecret | quote }}
            defaultMode: 0440
      containers:
        - name: worker
          image: {{ .Values.workers.image | default .Values.image | quote }}
          resources: {{ toJson .Values.workers.resources }}
          {{- include "cairn.container" . | nindent 10 }}
            - {name: scratch, mountPath: /var/lib/cairn}
            - {name: tokens, mountPath: /tokens, readOnly: true}
          args:
            - worker
            - --token=/tokens/$(POD)
            - --scratch=/var/lib/cairn/scratch
            - --listen-url={{ $scheme }}://0.0.0.0:2382
            - --advertise-url={{ $scheme }}://$(POD).{{ $service }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}:2382
            {{- if .Values.tlsSecret }}
            {{- include "cairn.peerTls" . | nindent 12 }}
            {{- end }}
            {{- range .Values.workers.flags }}
            - {{ quote . }}
            {{- end }}
{{- end }}
