# A name for each pod: for peers, and for Redis Cluster and Cassandra clients. Pods must find each other to become ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-nodes
  labels: {{- include "folkmoot.selector" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "folkmoot.selector" . | nindent 4 }}
  ports:
    - {name: redis, port: 6379}
    - {name: cql, port: 9042}
    - {name: admin, port: 7070}
    - {name: peer, port: 7071}
    - {name: peer-udp, port: 7071, protocol: UDP}
---
# The ports at which any ready node serves everything.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "folkmoot.selector" . | nindent 4 }}
  annotations: {{- toYaml .Values.service.annotations | nindent 4 }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "folkmoot.selector" . | nindent 4 }}
  ports:
    - {name: redis-single, port: 6380}
    {{- if .Values.postgres }}
    - {name: postgres, port: 5432}
    - {name: postgres-read, port: 5433}
    {{- end }}
{{- if .Values.external.domain }}
{{- range $number := until (int .Values.replicas) }}
{{- $pod := printf "%s-%d" $.Release.Name $number }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $pod }}
  labels: {{- include "folkmoot.selector" $ | nindent 4 }}
  {{- $name := dict "external-dns.alpha.kubernetes.io/hostname" (printf "%s.%s" $pod $.Values.external.domain) }}
  annotations: {{- merge $name $.Values.external.annotations | toYaml | nindent 4 }}
spec:
  type: LoadBalancer
  # A pod that drains or starts still redirects its clients.
  publishNotReadyAddresses: true
  selector:
    statefulset.kubernetes.io/pod-name: {{ $pod }}
  ports:
    - {name: redis, port: 6379}
    {{- range untilStep 2 (add1 ($.Values.processes | default 1) | int) 1 }}
    - {name: redis-{{ . }}, port: {{ add 7102 . }}}
    {{- end }}
    - {name: cql, port: 9042}
{{- end }}
{{- end }}
