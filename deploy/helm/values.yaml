# docs/operate/kubernetes.md explains how to install this chart. You must set `host` and `database.host`, and
# `image.repository` if it is empty below.

# The public name of the relay, such as hooks.example.com.
host: ""

image:
  # What the names of the five images begin with, such as ghcr.io/owner/hooks for ghcr.io/owner/hooks-ingest.
  repository: ""
  # In quotes. The default is the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

database:
  host: ""
  # The network policies allow only this port.
  port: 5432
  name: hooks
  # Owns the database, and must have CREATEROLE. Only the migration and `admin reencrypt` connect as this user.
  user: hooks
  # The services connect as hooks_ingest and so on. A second relay on the same server needs another prefix.
  rolePrefix: hooks
  sslMode: verify-full
  # The Secret with the server's certificate authority, if that is a private one.
  caSecret:
    name: ""
    key: ca.crt

# The Secret with the encryption key, the passwords and the bootstrap token. The chart never generates them, because a
# rollback or a tool that only renders templates would replace them.
existingSecret: hooks
# An optional Secret for `secret_file` in hooks.yaml. Ingest gets each key as a file in /run/secrets/hooks/providers.
providerSecret: ""

# The text of hooks.yaml. The default is the file beside this one. It is text because Helm would change the file's
# meaning if it merged the keys: it drops `null`, and reads `off` as false.
config: ""

ingress:
  enabled: true
  # Traefik neither buffers streams nor limits or retries webhooks. For another controller, see the requirements in
  # docs/operate/reverse-proxy.md.
  className: traefik
  annotations:
    # HTTPS only. `websecure` is the name in Traefik's own chart.
    traefik.ingress.kubernetes.io/router.entrypoints: websecure
    traefik.ingress.kubernetes.io/router.tls: "true"
  # The Secret with the certificate of `host`. Without one, the controller uses its default certificate.
  tlsSecretName: ""

# The lists hold peers as in a NetworkPolicy: a namespaceSelector, a podSelector, both, or an ipBlock. To allow other
# traffic, add a NetworkPolicy of your own.
networkPolicy:
  enabled: true
  # Every pod of this namespace may send requests to hooks. Set it to "" to admit only `proxies`.
  ingressControllerNamespace: traefik
  # Who else may send requests. Keep this narrow, because a peer within hooks.yaml's `trusted_proxies` can claim any address.
  proxies: []
  # Whom the pods may reach on the ports of DNS, 53 and 5353. An empty list allows every address.
  resolvers: []
  # Whom the pods may reach on `database.port`. An empty list allows every address.
  databases: []
  # Prometheus may reach the metrics from here.
  monitoringNamespace: monitoring
  # Whom push-workers may reach besides public IPv4 addresses. They also need `push.allow_destinations` in hooks.yaml.
  receivers:
    - namespaceSelector: {matchLabels: {hooks-receivers: "true"}}

# How long a terminating pod keeps serving, because proxies still send it requests. What exceeds 5 is added to each
# terminationGracePeriodSeconds.
preStopSeconds: 5

# Run at least two replicas, so that one can be replaced while providers send.
ingest:
  replicaCount: 2
  # After the preStop pause, an ingest that holds webhooks tries to store them for 120 s.
  terminationGracePeriodSeconds: 135
  resources:
    requests: {cpu: 200m, memory: 128Mi}
    # ingest.byte_budget, 128 MiB for connections, and what verifying and storing take beside them.
    limits: {memory: 640Mi}
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []

# If a pod stops, clients reconnect with their cursor.
subscribe:
  replicaCount: 2
  terminationGracePeriodSeconds: 20
  resources:
    requests: {cpu: 100m, memory: 128Mi}
    limits: {memory: 512Mi}
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []

inspector:
  replicaCount: 1
  terminationGracePeriodSeconds: 20
  resources:
    requests: {cpu: 50m, memory: 64Mi}
    # Searching a JSON body of 50 MiB can take 340 MiB.
    limits: {memory: 512Mi}
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []

# A stopping pod returns its claims. If a pod is killed, others take over its claims when the leases end.
pushWorker:
  replicaCount: 2
  # Longer than `push.drain` and the preStop pause.
  terminationGracePeriodSeconds: 50
  resources:
    requests: {cpu: 100m, memory: 128Mi}
    limits: {memory: 384Mi}
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []
  # Replaces replicaCount. It needs a metrics adapter, for which templates/autoscaler.yaml has the rule.
  autoscaling:
    enabled: false
    minReplicas: 2
    # More workers need more than PostgreSQL's default 100 connections.
    maxReplicas: 4
    # Per worker. One that keeps up claims every 20 ms, and leaves fewer than this at 2,000 events per second.
    targetClaimableDeliveries: 50

maintenance:
  resources:
    requests: {cpu: 10m, memory: 32Mi}
    limits: {memory: 256Mi}
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []

# These also apply to `admin reencrypt`.
migrate:
  resources:
    requests: {cpu: 50m, memory: 32Mi}
    limits: {memory: 128Mi}
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []

# These apply to all pods.
podAnnotations: {}
podLabels: {}
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""

# The security context of all pods. Maintenance gets 10002 in place of 10001, so that it shares no user with the
# push-workers. On OpenShift, which assigns its own ids, set all three to "". Null works too, except in a parent chart.
securityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  seccompProfile: {type: RuntimeDefault}

# The service account of all pods. hooks doesn't use Kubernetes' API, so the account's token is never mounted.
serviceAccount:
  create: false
  # The default is the release's full name with `create`, and otherwise the namespace's default account.
  name: ""
  annotations: {}

# What the names of all objects begin with. The default is the release's name, followed by `-hooks` unless it has that word.
fullnameOverride: ""
