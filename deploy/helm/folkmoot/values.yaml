image:
  # Where you have pushed the image of deploy/Dockerfile. Required.
  repository: ""
  # Default: the version of the chart.
  tag: ""
  pullSecrets: []

# Before you lower it, run "folkmoot remove" for the last pod.
replicas: 3
# Of each pod, from 1 to 32. Give a pod two cores and at least 1Gi of memory for each.
processes: 1
postgres: true
# Set it where pods have only IPv6 addresses, or have those first. Nodes then listen on both families.
ipv6: false
# How long a restarted pod has to be ready before an upgrade goes on to the next.
minReadySeconds: 30

superuser: admin
# A Secret with the keys superuser-password and peer-secret. Without it one is made, which outlasts "helm uninstall".
existingSecret: ""
# A Secret with ca.crt, tls.crt and tls.key, as cert-manager writes it. The certificate is for *.NAME-nodes.NAMESPACE.svc and the Service.
tlsSecret: ""
# Beside tlsSecret: a Secret with ca.crt, the authority of the certificates that users log in with, and perhaps its revocation list ca.crl.
clientCaSecret: ""

# Further options of "folkmoot start", such as {backup-to: "s3://backups/shop"}. With standby-of the cluster is a standby.
# A bucket that demands encryption needs s3-encryption, and perhaps s3-kms-key.
options: {}
# A Secret whose keys become environment variables, such as FOLKMOOT_S3_SECRET_KEY.
environmentSecret: ""
# S3 keys that change while the pods run. Set at most one of the first two, or else the option s3-credentials-command.
s3:
  # A Secret whose key "credentials" is a credentials file of AWS.
  credentialsSecret: ""
  # The audience of a token of the service account. It needs the options s3-role-arn and s3-sts-endpoint.
  webIdentityAudience: ""
  # As credentialsSecret, for the bucket that a standby follows.
  standbyCredentialsSecret: ""
# One that exists. Default: that of the namespace.
serviceAccountName: ""

storage:
  size: 20Gi
  # Default: that of the Kubernetes cluster.
  className: ""

resources:
  requests: { cpu: "1", memory: 4Gi }
  limits: { memory: 4Gi }

service:
  type: ClusterIP
  annotations: {}

# For Redis Cluster and Cassandra clients outside Kubernetes, which connect to each pod: a load balancer for each,
# which clients and pods find as NAME-0.DOMAIN and so on. ExternalDNS makes these names; otherwise make them yourself.
external:
  domain: ""
  annotations: {}

# False lets pods share a machine, for trials.
onePodPerMachine: true
nodeSelector: {}
tolerations: []

networkPolicy:
  enabled: true
  # Who beside the nodes may reach the admin port, such as Prometheus: entries of a NetworkPolicy's "from".
  adminFrom: []
