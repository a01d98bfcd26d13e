{{- with .Values.apply }}
{{- if .file }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $.Release.Name }}-apply
  labels: {{- include "cairn.labels" $ | nindent 4 }}
data:
  apply.yml: {{ if kindIs "string" .file }}{{ toJson .file }}{{ else }}{{ toYaml .file | toJson }}{{ end }}
{{- end }}
{{- end }}
