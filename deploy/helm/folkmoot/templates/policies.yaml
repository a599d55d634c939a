apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "folkmoot.selector" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "folkmoot.selector" . | nindent 6 }}
{{- if .Values.networkPolicy.enabled }}
---
# Until the cluster is formed, whoever reaches the admin port can form it.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "folkmoot.selector" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "folkmoot.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 6379}, {port: 6380}, {port: 9042}, {port: 5432}, {port: 5433}]
    # Further processes of a pod. Their ports stay open when the number falls, since they first have to give their data away.
    - ports: [{port: 7104, endPort: 7134}]
    - ports:
        - {port: 7070}
        - {port: 7071}
        - {port: 7071, protocol: UDP}
        - {port: 7072, endPort: 7102}
        - {port: 7072, endPort: 7102, protocol: UDP}
        - {port: 7136, endPort: 7166}
      from:
        - podSelector:
            matchLabels: {{- include "folkmoot.selector" . | nindent 14 }}
    - ports: [{port: 7070}]
      from:
        - podSelector:
            matchLabels: {{- include "folkmoot.rollLabels" . | nindent 14 }}
    {{- with .Values.networkPolicy.adminFrom }}
    - ports: [{port: 7070}]
      from: {{- toYaml . | nindent 8 }}
    {{- end }}
{{- end }}
