{{- $ports := include "cairn.clientPorts" . | fromYaml }}
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "cairn.labels" . | nindent 4 }}
spec:
  selector: {{- include "cairn.memberLabels" . | nindent 4 }}
  # A login to the console is valid at one member.
  sessionAffinity: ClientIP
  ports:
    {{- range $name, $port := $ports }}
    - {name: {{ $name }}, port: {{ $port }}}
    {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-pods
  labels: {{- include "cairn.labels" . | nindent 4 }}
spec:
  clusterIP: None
  # Members must find each other to become ready.
  publishNotReadyAddresses: true
  selector: {{- include "cairn.memberLabels" . | nindent 4 }}
  ports:
    - {name: data, port: 2382}
{{- if .Values.networkPolicy }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "cairn.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "cairn.labels" . | nindent 6 }}
  ingress:
    - ports: [{port: 2381}{{ range $ports }}, {port: {{ . }}}{{ end }}]
    - ports: [{port: 2380}]
      from:
        - podSelector:
            matchLabels: {{- include "cairn.memberLabels" . | nindent 14 }}
    - ports: [{port: 2382}]
      from:
        - podSelector:
            matchLabels: {{- include "cairn.labels" . | nindent 14 }}
{{- end }}
