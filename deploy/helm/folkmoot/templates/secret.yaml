{{- if not .Values.existingSecret }}
{{- $kept := (lookup "v1" "Secret" .Release.Namespace .Release.Name).data | default dict }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "folkmoot.selector" . | nindent 4 }}
  annotations:
    # The volumes stay too, and are of no use without it.
    helm.sh/resource-policy: keep
data:
  superuser-password: {{ get $kept "superuser-password" | default (randAlphaNum 24 | b64enc) }}
  peer-secret: {{ get $kept "peer-secret" | default (randAlphaNum 48 | b64enc) }}
{{- end }}
