{{- if int .Values.workers.count }}
{{- $scheme := include "cairn.scheme" . }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}-worker
  labels: {{- include "cairn.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.workers.count }}
  serviceName: {{ .Release.Name }}-pods
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "cairn.labels" . | nindent 6 }}
      app.kubernetes.io/component: worker
  template:
    metadata:
      labels: {{- include "cairn.labels" . | nindent 8 }}
        app.kubernetes.io/component: worker
    spec:
      {{- include "cairn.pod" . | nindent 6 }}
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
            - --advertise-url={{ $scheme }}://$(POD).{{ include "cairn.domain" . }}:2382
            {{- if .Values.tlsSecret }}
            {{- include "cairn.peerTls" . | nindent 12 }}
            {{- end }}
            {{- range .Values.workers.flags }}
            - {{ quote . }}
            {{- end }}
{{- end }}
