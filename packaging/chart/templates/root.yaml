{{- if and (include "cairn.rootSecret" .) (not .Values.rootSecret) }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ .Release.Name }}-root
  labels: {{- include "cairn.labels" . | nindent 4 }}
  # The members' volumes outlast the release, and the password must too.
  annotations: {helm.sh/resource-policy: keep}
data:
  root.password: {{ include "cairn.drawnPassword" . | default (randAlphaNum 32 | b64enc) | quote }}
{{- end }}
