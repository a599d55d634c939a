{{- $secret := .Values.existingSecret | default .Release.Name }}
{{- $s3 := .Values.s3 | default dict }}
{{- $hasS3Files := or $s3.credentialsSecret $s3.webIdentityAudience $s3.standbyCredentialsSecret }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "folkmoot.selector" . | nindent 4 }}
spec:
  serviceName: {{ .Release.Name }}-nodes
  replicas: {{ .Values.replicas }}
  # No pod is ready alone.
  podManagementPolicy: Parallel
  # Kubernetes would restart the last pod even while another is down. The job of roll.yaml restarts them instead.
  updateStrategy: {type: OnDelete}
  minReadySeconds: {{ .Values.minReadySeconds }}
  selector:
    matchLabels: {{- include "folkmoot.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "folkmoot.selector" . | nindent 8 }}
    spec:
      {{- with .Values.serviceAccountName }}
      serviceAccountName: {{ . | quote }}
      {{- end }}
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ . | quote }}
        {{- end }}
      {{- end }}
      nodeSelector: {{- toYaml .Values.nodeSelector | nindent 8 }}
      tolerations: {{- toYaml .Values.tolerations | nindent 8 }}
      {{- if .Values.onePodPerMachine }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "folkmoot.selector" . | nindent 18 }}
      {{- end }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "folkmoot.selector" . | nindent 14 }}
      containers:
        - name: folkmoot
          image: {{ include "folkmoot.image" . }}
          args:
            - start
            {{- with .Values.external.domain }}
            # Nodes reach each other where they listen; only clients are told the outer name.
            - --listen=$(FOLKMOOT_HOST)
            - --announce=$(FOLKMOOT_NAME).{{ . }}
            {{- else }}
            - "--listen={{ if .Values.ipv6 }}::{{ else }}0.0.0.0{{ end }}"
            - --announce=$(FOLKMOOT_HOST)
            {{- end }}
            - --join={{ include "folkmoot.join" . }}
            - --auto-init
            - {{ printf "--superuser=%s" .Values.superuser | quote }}
            - --postgres={{ if .Values.postgres }}on{{ else }}off{{ end }}
            {{- if gt (.Values.processes | default 1 | int) 1 }}
            - --processes={{ .Values.processes }}
            {{- end }}
            # Port forwards and sidecars arrive on loopback.
            - --admin-trust=none
            {{- if .Values.tlsSecret }}
            - --tls-dir=/tls
            {{- end }}
          env:
            - name: FOLKMOOT_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            {{- if not (hasKey .Values.options "zone") }}
            # Kubernetes copies it from the machine. Where it does not, the variable is empty, which means no zone.
            - name: FOLKMOOT_ZONE
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            {{- end }}
            # Also for commands that are run in the pod.
            - {name: FOLKMOOT_HOST, value: "$(FOLKMOOT_NAME).{{ include "folkmoot.domain" . }}"}
            {{- if .Values.tlsSecret }}
            - {name: FOLKMOOT_CA, value: /tls/ca.crt}
            {{- end }}
            - name: FOLKMOOT_SUPERUSER_PASSWORD
              valueFrom: {secretKeyRef: {name: {{ $secret | quote }}, key: superuser-password}}
            - name: FOLKMOOT_PEER_SECRET
              valueFrom: {secretKeyRef: {name: {{ $secret | quote }}, key: peer-secret}}
            {{- if $s3.credentialsSecret }}
            - {name: FOLKMOOT_S3_CREDENTIALS_FILE, value: "/s3/credentials"}
            {{- end }}
            {{- if $s3.webIdentityAudience }}
            - {name: FOLKMOOT_S3_WEB_IDENTITY_TOKEN_FILE, value: "/s3/token"}
            {{- end }}
            {{- if $s3.standbyCredentialsSecret }}
            - {name: FOLKMOOT_STANDBY_S3_CREDENTIALS_FILE, value: "/s3/standby-credentials"}
            {{- end }}
            {{- range $name, $value := .Values.options }}
            - {name: FOLKMOOT_{{ $name | upper | replace "-" "_" }}, value: {{ kindIs "float64" $value | ternary (int64 $value) $value | quote }}}
            {{- end }}
          {{- with .Values.environmentSecret }}
          envFrom:
            - secretRef: {name: {{ . | quote }}}
          {{- end }}
          ports:
            - {name: redis, containerPort: 6379}
            - {name: redis-single, containerPort: 6380}
            - {name: cql, containerPort: 9042}
            - {name: postgres, containerPort: 5432}
            - {name: postgres-read, containerPort: 5433}
            - {name: admin, containerPort: 7070}
            - {name: peer, containerPort: 7071}
            - {name: peer-udp, containerPort: 7071, protocol: UDP}
          startupProbe:
            failureThreshold: 720
            {{- include "folkmoot.probe" (dict "root" . "path" "/healthz") | nindent 12 }}
          # Two minutes: a busy node must not be killed.
          livenessProbe:
            failureThreshold: 24
            {{- include "folkmoot.probe" (dict "root" . "path" "/healthz") | nindent 12 }}
          readinessProbe:
            failureThreshold: 2
            {{- include "folkmoot.probe" (dict "root" . "path" "/readyz/node?standby") | nindent 12 }}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tmp, mountPath: /tmp}
            - {name: shm, mountPath: /dev/shm}
            {{- if .Values.tlsSecret }}
            - {name: tls, mountPath: /tls, readOnly: true}
            {{- end }}
            {{- if $hasS3Files }}
            - {name: s3, mountPath: /s3, readOnly: true}
            {{- end }}
      volumes:
        - {name: tmp, emptyDir: {}}
        - {name: shm, emptyDir: {medium: Memory}}
        {{- with .Values.tlsSecret }}
        - name: tls
          projected:
            defaultMode: 0440
            sources:
              - secret:
                  name: {{ . | quote }}
                  items:
                    - {key: ca.crt, path: ca.crt}
                    - {key: tls.crt, path: node.crt}
                    - {key: tls.key, path: node.key}
              # Without peers.key, as in a Secret of cert-manager, the nodes take the peer secret.
              - secret:
                  name: {{ . | quote }}
                  optional: true
                  items:
                    - {key: peers.key, path: peers.key}
                    - {key: revoked, path: revoked}
              {{- with $.Values.clientCaSecret }}
              - secret:
                  name: {{ . | quote }}
                  optional: true
                  items:
                    - {key: ca.crt, path: client-ca.crt}
                    - {key: ca.crl, path: client-ca.crl}
              {{- end }}
        {{- end }}
        {{- if $hasS3Files }}
        - name: s3
          projected:
            defaultMode: 0440
            sources:
              {{- with $s3.credentialsSecret }}
              - secret: {name: {{ . | quote }}, items: [{key: credentials, path: credentials}]}
              {{- end }}
              {{- with $s3.webIdentityAudience }}
              - serviceAccountToken: {audience: {{ . | quote }}, path: token}
              {{- end }}
              {{- with $s3.standbyCredentialsSecret }}
              - secret: {name: {{ . | quote }}, items: [{key: credentials, path: standby-credentials}]}
              {{- end }}
        {{- end }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . | quote }}
        {{- end }}
        resources: {requests: {storage: {{ .Values.storage.size }}}}
