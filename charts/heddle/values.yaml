# `heddle deploy kubernetes` writes image, network, nodes, public and disruptionBudget.orderers. Put your own settings in a second file.

# Default: heddle:VERSION, as `npm run image` names it.
image: ''
imagePullPolicy: IfNotPresent
imagePullSecrets: []

# The pods' network.yaml. Kafka, PostgreSQL and CouchDB are external services: name them under `ordering` and `stateDb`.
network: {}

# By name, such as peer0.buyer. A node can override `pod`, `storage` and `service`, and can have:
#   stopped: true    its pod runs without the node, for commands that need a stopped one
nodes: {}

# The files of the data folder's `public`, in base64.
public: {}

pod:
  annotations: {}
  labels: {}
  # A busy peer with two chaincodes needs this much. Add 100Mi for each further chaincode, which is a process in the peer's pod.
  resources:
    requests: { cpu: 100m, memory: 512Mi }
  # Keeps nodes of one role apart: required, preferred or none.
  antiAffinity: preferred
  topologyKey: kubernetes.io/hostname
  nodeSelector: {}
  tolerations: []
  priorityClassName: ''
  hostAliases: []
  env: []
  volumes: []
  volumeMounts: []
  securityContext: { runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000 }
  # How long a stopping node keeps serving, until Services and load balancers have dropped it.
  shutdownDelaySeconds: 5

# Each node's volume. It cannot be changed by an upgrade, and is kept when the chart is uninstalled.
storage:
  size: 20Gi
  # Default: the cluster's.
  className: ''

service:
  type: ClusterIP
  annotations: {}

probes:
  # The channels that decide whether a node is ready. Default: all for an orderer. A peer must have caught up on all, and work on one.
  channels: []
  # The problems that do not make it unready.
  exclude: [maintenance]

# How many pods of each role an eviction may take at once.
disruptionBudget:
  enabled: true
  orderers: 1
  peers: 1

# After an upgrade, a Job replaces the changed pods one at a time. Without it, delete them yourself.
rollout:
  enabled: true
  # How long it waits for each pod to become ready.
  timeoutSeconds: 600

# Routes that pass TLS through to the hosts that are not in the cluster's own domain.
routes:
  # none, TLSRoute (Gateway API) or Ingress
  kind: none
  # Whether the orderers' admin listeners get routes too.
  admin: false
  parentRefs: []
  # Default: the newest version of TLSRoute that the cluster serves.
  apiVersion: ''
  className: ''
  annotations:
    nginx.ingress.kubernetes.io/ssl-passthrough: 'true'
    # Some controllers leave out pods that are not ready, but an orderer becomes ready only once the others reach it.
    nginx.ingress.kubernetes.io/service-upstream: 'true'

# A ServiceMonitor and the alert rules, for the Prometheus Operator.
monitoring:
  enabled: false
  labels: {}

# Backups of each peer and orderer, to a second volume that its pod has at /backups.
backup:
  enabled: false
  schedule: 0 3 * * *
  keep: 7
  storage:
    size: 100Gi
    className: ''
