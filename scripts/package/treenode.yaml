# Configuration of a treenode node: treenode serve --config FILE.
#
# Each option of "treenode serve" is a key here. What the command line or the
# environment says (TREENODE_<KEY>) wins over this file; an unknown key is an
# error. Options that are commented out show their default.
#
# Three nodes: give each its node_id, its addresses and, as join, the peer ports of
# all. Leave bootstrap_expect at 0, so that nodes that lose their data serve no
# empty cluster. To create the cluster, run this on each node (with 1 for one node):
#   systemctl set-environment TREENODE_BOOTSTRAP_EXPECT=3
#   systemctl enable --now treenode
#   systemctl unset-environment TREENODE_BOOTSTRAP_EXPECT

# name of this node (default: the host's name at the first start)
#node_id: ""

# directory for this node's data; created if missing
#data_dir: ""

# host:port of the HTTP API
#listen: 127.0.0.1:8778

# host:port for the other nodes
#peer_listen: 127.0.0.1:8779

# host:port at which the other nodes reach this one (default: where it listens)
#advertise: ""

# number of new nodes that form a cluster together, for their first start; if
# you give 0, the node never creates a cluster
bootstrap_expect: 0

# host:port of other nodes' peer ports, comma-separated; may include this node
#join: []

# keep a copy and serve reads, but never vote
#nonvoter: false

# ID of a lost member that this node replaces when it joins
#replace: ""

# on-disk log format: wal or bolt (default: that of the data directory; wal for
# a new one)
#raft_log: ""

# MiB of disk to keep free; with less, the node gives up leadership (default: 5%
# of the file system, at most 256)
#disk_reserve: 0

# directory for hourly archives of the state, of which at most 31 are kept;
# created if missing (default: no automatic backups)
#backup_dir: ""

# private file with the URL of a chat's webhook, for messages to the lab;
# reloaded when it changes (default: the file "webhook" beside --config, if it
# exists)
#webhook_file: ""

# PEM file with the API's certificate and intermediate CAs; all TLS files are
# reloaded when they change
#tls_cert: ""

# PEM file with the key for --tls-cert
#tls_key: ""

# PEM file with the CAs of clients' certificates; clients may still connect
# without a certificate
#tls_client_ca: ""

# PEM file with the CAs of the nodes' certificates, for mutual TLS on the peer
# port
#peer_ca: ""

# PEM file with this node's certificate, which names its node id (see "treenode
# cert node")
#peer_cert: ""

# PEM file with the key for --peer-cert
#peer_key: ""

# file with the token that lets this new node join a cluster (see "treenode
# cluster token new")
#join_token_file: ""

# with --peer-cert: require a join token from new nodes; use the same value on
# all nodes
#join_token_required: true

# file with revocation lists of the nodes' CAs, PEM or DER
#peer_crl: ""

# allow listening on non-loopback addresses without TLS or authentication
#insecure_listen: false

# order of waiting claims: arrival, or fair, which serves the user with the
# least recent GPU time first; use the same on every node
#queue_order: arrival

# how long a request may take
#request_timeout: 10s

# maximum concurrent API connections per client address, except loopback and
# --trusted-proxies; 0 for no limit
#connections_per_address: 4096

# addresses and prefixes (10.0.0.0/24) of load balancers whose Forwarded and
# X-Forwarded-* headers are trusted
#trusted_proxies: []

# further host names by which clients may call a node without authentication; IP
# addresses, names without a dot and the node's own names always work
#allowed_hosts: []

# maximum size of a request's URL and headers, in KiB
#request_head_kib: 64

# how often to compare the nodes' states while they change; 0 for never
#checkpoint_interval: 1m0s

# highest format level to write; one below that of "treenode version" keeps a
# downgrade possible (default: the highest)
#entry_level: 0

# interval between checks of the files on disk for corruption
#scrub_interval: 1h0m0s

# write a snapshot after this many log entries, or at most 32 MiB of log
# (default: 16384)
#snapshot_threshold: 0

# authentication: noauth2 trusts the token (user:project), keystone asks
# Keystone, tokens accepts stored users and a token file, certificates uses a
# file
#auth: noauth2

# YAML file with the keys of a section keystone_authtoken: auth_url, username,
# password, …
#auth_keystone_file: ""

# YAML file with tokens for --auth tokens, beside the stored users; see
# "treenode token"
#auth_tokens_file: ""

# file with the first users of a new cluster, which stores them once; "treenode
# join" writes it
#auth_founding_file: ""

# YAML file that maps client certificates to users; for --auth keystone, tokens
# or certificates
#auth_client_certs: ""

# requests per second for each user of a project; 0 for no limit
#rate_limit: 0

# burst size for --rate-limit (default: two seconds of requests)
#rate_limit_burst: 0

# file (mode 0600) with the keys that encrypt the data directory: one
# name:base64 per line, the active key first; TREENODE_ENCRYPTION_KEYS can hold
# the keys instead (default: no encryption)
#encryption_key_file: ""

# authorization policy for both APIs: secure, legacy or open
#policy_mode: secure

# serve /metrics to everyone, without authentication
#metrics_for_all: false

# YAML file with oslo.policy rules that override those of the mode; reloaded
# when it changes
#policy_file: ""

# directories with more policy files, comma-separated; later files override
# earlier ones (default: policy.d next to --policy-file, if it exists)
#policy_dir: []

# origins allowed to make cross-origin requests, comma-separated
#cors_origin: []

# project for claims made with Placement microversions below 1.8 (default: the
# zero UUID)
#incomplete_project: ""

# user for claims made with Placement microversions below 1.8 (default: the zero
# UUID)
#incomplete_user: ""

# shuffle allocation candidates before applying a request's limit
#candidates_random: false

# maximum allocation candidates to generate per request; 0 for no limit
#candidates_max: 0

# maximum concurrent searches, each for the Placement API and /v1; further ones
# wait 2 s, then get 503 (default: twice the number of CPUs)
#searches_max: 0

# depth-first: all candidates of a tree, then the next tree's; breadth-first:
# trees take turns
#candidates_order: depth-first

# return the best allocation candidates first, one per tree: pack (fullest
# afterwards) or spread (emptiest); overrides --candidates-order and
# --candidates-random
#candidates_prefer: ""

# gzip Placement responses of at least this many bytes; 0 for never
#compress_from: 0

# directory for the audit log of every change and who made it; created if
# missing (default: no audit log)
#audit_dir: ""

# audit directory to use if --audit-dir is not set; write errors leave a gap
# instead of stopping the node; ignored if the data directory is encrypted
#default_audit_dir: ""

# size in MiB at which a new audit file is started
#audit_file_mib: 64

# number of audit files to keep
#audit_files: 16

# URL of an OpenTelemetry collector for traces (OTLP over HTTP), such as
# http://127.0.0.1:4318 (default: $OTEL_EXPORTER_OTLP_ENDPOINT, or no tracing)
#otlp_endpoint: ""

# fraction of requests to trace, from 0 to 1; a traceparent header overrides it
# (also $OTEL_TRACES_SAMPLER)
#trace_sample: 0.01

# flavors file, as for "treenode fit"; the metric treenode_flavor_fits and the
# web page show how many more of each fit
#flavors_file: ""

# exit with code 70 if the node is removed from the cluster or its state
# diverges; if false, log it and stay idle, for supervisors that always restart
#exit_when_removed: true

# serve a read-only web page at /ui with capacity, claims, changes and cluster
# status
#ui: true

# host:port on loopback for Go's profiles (default: off)
#pprof: ""

# trace, debug, info, warn or error
#log_level: info

# text or json
#log_format: text
