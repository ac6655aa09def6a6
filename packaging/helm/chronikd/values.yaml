# The manual's page is docs/operate/kubernetes.md.

# Nodes: three or more.
replicas: 3

image:
  repository: chronikd
  tag: "" # the chart's appVersion
  pullPolicy: IfNotPresent
  pullSecrets: [] # names of secrets

# Clients use TLS, log in, and need ACLs. Links between nodes are always encrypted.
secure: true

# The super user as whom chronikctl logs in inside the pods. With another name, or with
# config.super.users, no client may get this name from Kerberos, OAuth or a certificate.
adminUser: admin

# The name of your own secret, with the keys cluster, password and id. Without one, the first
# install makes a secret.
existingSecret: ""

storage:
  disks: 1 # volumes of each node
  size: 20Gi # of each volume
  className: "" # the cluster's default

# A quarter of the memory limit is for requests and the newest records. A CPU limit causes elections.
resources:
  requests: {cpu: 500m, memory: 1Gi}
  limits: {memory: 2Gi}

# "preferred", or "required": a pod then waits until the scheduler can meet the rule.
spread:
  zones: preferred # the same number of nodes in each zone
  machines: preferred # one node on a machine

# A new pod has a new address. For this long it gets no leadership back, and is not ready, so
# that no other pod is restarted or evicted. CoreDNS keeps the old address for up to 30 s.
dnsDelaySeconds: 40

# A rollout stops no node while another node is down. True turns that protection off, for a change
# that is needed to bring the node back. Reset it afterwards, which restarts no pod.
forceRollout: false

# The DNS domain of the Kubernetes cluster, for the names in the certificates.
clusterDomain: cluster.local

# A second listener, EXTERNAL, with a service for each node.
external:
  enabled: false
  type: LoadBalancer # or NodePort; or ClusterIP, behind a gateway of your own
  # The name that clients use, such as kafka-{index}.example.com; {index} is the pod's number.
  # With NodePort the default is the address of the pod's machine.
  host: ""
  # One name or address for all nodes, such as kafka-bootstrap.example.com. It adds the service
  # NAME-bootstrap, which also serves the registry, and whose {index} is "bootstrap". With NodePort,
  # the name must lead to any machine, and the ports are firstNodePort - 1 and, for the registry, - 2.
  bootstrapHost: ""
  port: 9094
  firstNodePort: 30094 # with NodePort: pod N has this port plus N
  annotations: {} # of each service; values may have {index}
  sourceRanges: [] # the networks that a load balancer admits
  tlsSecret: "" # a secret with tls.key and tls.crt, in place of the cluster's own certificates

# For tiered storage and backups.
bucket:
  url: "" # as chronik.remote: s3://BUCKET/PREFIX, azure://ACCOUNT/CONTAINER/PREFIX
  region: ""
  # A secret whose keys become variables: AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY,
  # AZURE_STORAGE_KEY, or AZURE_STORAGE_SAS_TOKEN.
  credentialsSecret: ""
  # Empty volumes begin with the bucket's backup. "copy" leaves the old cluster alone; "take"
  # replaces it, even if it still runs.
  restore: ""

# The schema registry, on port 8081.
registry:
  enabled: false

# The shared web console, on port 8080 of the service NAME-console. The manual's page is
# docs/operate/console.md#sharing-the-console.
console:
  enabled: false
  authority: "" # by --set-file: /var/lib/chronikd/authority.pem of a node
  tlsSecret: "" # a secret with tls.key and tls.crt, for HTTPS
  plainHttp: false # instead of tlsSecret, behind an ingress that provides TLS
  noLogin: false # required with secure=false: every visitor can then use the cluster
  readOnly: false
  hostNames: [] # the DNS names under which browsers open the console
  trustedProxies: [] # the ingress's IP addresses or ranges
  sessionIdle: 30m
  sessionLifetime: 8h
  oidc: # single sign-on; the nodes need OAUTHBEARER in `config`
    issuer: "" # the provider's URL; empty: no single sign-on
    clientId: ""
    clientSecret: "" # a secret with the key client-secret; empty: a public client
    redirectUri: "" # the URL at which browsers open the console
    token: "" # "id" presents the ID token to the nodes, instead of the access token
    logoutUrl: "" # replaces the logout URL of the provider's discovery document
    scope: openid
    parameters: {} # further parameters of the authorization request
    userClaim: sub
    authority: "" # by --set-file, if the provider has a private certificate authority
  resources:
    requests: {cpu: 50m, memory: 128Mi}
    limits: {memory: 1Gi}
  httpProxy: "" # as chronik.http.proxy, for requests to the provider
  # These go into the console's pod as they are.
  env: []
  podLabels: {}
  podAnnotations: {}

prometheus:
  namespace: monitoring # the network policy admits it to the metrics
  # The rest needs the Prometheus Operator.
  podMonitor: false
  rules: "" # by --set-file: the output of `chronikctl generate alerts --job NAME`
  labels: {} # by which Prometheus selects these two

networkPolicy:
  enabled: true
  clients: [] # the peers that may use the internal listener and the registry; by default all

# For a workload identity. The pods get no token for the API of Kubernetes.
serviceAccount:
  create: false
  name: ""
  annotations: {}
  preflightName: "" # the account of the preflight jobs; by default the nodes' account, if it exists

# Jobs before each install, upgrade and rollback. They refuse wrong settings, dangerous changes, a
# rollout while a pod is down, and the removal of pods whose nodes are still members.
preflight: true

# Broker settings, such as `num.partitions: 6`.
config: {}

# Topics, schemas, quotas, users and ACLs, as described in docs/operate/apply.md. Pod 0 applies
# them when it starts, and whenever they change.
apply:
  file: "" # by --set-file, or as a block of text
  passwordsSecret: "" # a secret whose key NAME becomes the file passwords/NAME
  flags: [] # further flags of `chronikctl apply`

# The name of all objects. By default the release's, with "-chronikd" unless it has that word.
# Another name is another cluster, with other volumes.
fullnameOverride: ""

# These go into the pods as they are.
env: []
volumes: []
volumeMounts: []
podLabels: {}
podAnnotations: {}
nodeSelector: {}
tolerations: []
priorityClassName: ""
# On OpenShift, set runAsUser and fsGroup to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 9092
  fsGroup: 9092
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
