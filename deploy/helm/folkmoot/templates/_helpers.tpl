{{- define "folkmoot.selector" -}}
app.kubernetes.io/name: folkmoot
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{/* Not those of the nodes: Services and the disruption budget must not count this pod. */}}
{{- define "folkmoot.rollLabels" -}}
app.kubernetes.io/name: folkmoot-roll
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "folkmoot.image" -}}
"{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
{{- end }}

{{- define "folkmoot.domain" -}}
{{ .Release.Name }}-nodes.{{ .Release.Namespace }}.svc
{{- end }}

{{/* Always the first three pods: were it to change with the number of replicas, scaling would restart every pod. */}}
{{- define "folkmoot.join" -}}
{{- $members := list }}
{{- range until (min 3 .Values.replicas | int) }}
{{- $members = append $members (printf "%s-%d.%s" $.Release.Name . (include "folkmoot.domain" $)) }}
{{- end }}
{{- join "," $members }}
{{- end }}

{{- define "folkmoot.probe" -}}
timeoutSeconds: 5
periodSeconds: 5
httpGet: {port: admin, path: {{ .path | quote }}, scheme: {{ if .root.Values.tlsSecret }}HTTPS{{ else }}HTTP{{ end }}}
{{- end }}
