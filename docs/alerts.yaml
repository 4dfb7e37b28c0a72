# Prometheus alerting rules. Each region has its own scrape job with all of its nodes as targets (docs/metrics.md), so rules about a
# region aggregate by `job`. The `region` label identifies a peer. test/cli/testdata/alerts_test.yaml shows when each rule fires.
groups:
  - name: supercluster-region
    rules:
      - alert: RegionNoLeader
        expr: min by (job) (supercluster_region_leaderless_seconds) > 10
        annotations:
          summary: "{{ $labels.job }} has had no leader for {{ $value | humanizeDuration }} and cannot accept writes"
          runbook: docs/operations/runbook.md#no-leader
      - alert: RegionQuorumAtRisk # as seen by the node that reaches the most other nodes
        expr: |
          max by (job) (sum by (job, instance) (supercluster_region_node_up{voting!="no"}))
            == floor((max by (job) (count by (job, instance) (supercluster_region_node_up{voting!="no"})) + 1) / 2)
          and max by (job) (sum by (job, instance) (supercluster_region_node_up{voting!="no"}))
            < max by (job) (count by (job, instance) (supercluster_region_node_up{voting!="no"}))
        for: 1m
        annotations:
          summary: "If one more node of {{ $labels.job }} fails, the region cannot accept writes"
          runbook: docs/operations/runbook.md#node-down
      - alert: NodeDead # no other node reaches it
        expr: max by (job, node) (supercluster_region_node_up) == 0
        for: 1m
        annotations:
          summary: "No node of {{ $labels.job }} can reach {{ $labels.node }}"
          runbook: docs/operations/runbook.md#node-down
      - alert: NodeNotScraped # the target was a SuperCluster node within the last week
        expr: up == 0 and on (job, instance) last_over_time(supercluster_region_leaderless_seconds[7d])
        for: 2m
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }}"
          runbook: docs/operations/runbook.md#node-down
      - alert: NodeNotReady
        expr: supercluster_api_ready == 0
        for: 1m
        annotations:
          summary: "/readyz of {{ $labels.instance }} returns 503"
          runbook: docs/operations/runbook.md#node-not-ready
      - alert: DiskFills
        expr: supercluster_region_disk_free_bytes < 2 * supercluster_region_disk_reserve_bytes
        for: 10m
        annotations:
          summary: "The disk of {{ $labels.instance }} has {{ $value | humanize1024 }}B left; the region will soon reject writes that add data"
          runbook: docs/operations/runbook.md#disk-full
      - alert: DiskFull
        expr: max by (job) (supercluster_region_no_space) == 1
        annotations:
          summary: "The disk of a node of {{ $labels.job }} is full: the region rejects writes that add data"
          runbook: docs/operations/runbook.md#disk-full
      - alert: LeasesOverdue
        expr: max by (job) (supercluster_lease_overdue_seconds) > 10
        for: 2m
        annotations:
          summary: "Leases of {{ $labels.job }} expire {{ $value | humanizeDuration }} late; their keys and locks remain until then"
          runbook: docs/operations/runbook.md#leases-overdue
      - alert: CertificateExpires # within a fifth of its lifetime, capped at 14 days
        expr: supercluster_certificate_expiry_seconds - time() < clamp_max(supercluster_certificate_lifetime_seconds / 5, 14 * 86400)
        for: 5m
        annotations:
          summary: "The {{ $labels.use }} certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          runbook: docs/operations/runbook.md#certificate-expiring-or-rejected
      - alert: CertificateRefused
        expr: supercluster_certificate_refused == 1
        for: 5m
        annotations:
          summary: "The new certificate files of {{ $labels.instance }} cannot be loaded; the previous certificate remains in use"
          runbook: docs/operations/runbook.md#certificate-expiring-or-rejected
      - alert: GatewayCertificateExpires
        expr: max by (job, tenant, namespace, name) (supercluster_gateway_certificate_expiry_seconds and supercluster_gateway_certificate_expiring == 1)
        for: 5m
        annotations:
          summary: "Certificate {{ $labels.tenant }}/{{ $labels.namespace }}/{{ $labels.name }} of {{ $labels.job }} expires at {{ $value | humanizeTimestamp }}; if it is a copy from a lost region, apply its original document here, without `regions`"
          runbook: docs/operations/runbook.md#gateway-certificate-expiring-or-not-renewed
      - alert: CertificateOrderFailing
        expr: max by (job, tenant, namespace, name) (supercluster_gateway_certificate_failing) == 1
        for: 1h
        annotations:
          summary: "{{ $labels.job }} cannot obtain a certificate with ACME; `supercluster certificate status {{ $labels.name }} -t {{ $labels.tenant }} -n {{ $labels.namespace }}` shows the last error"
          runbook: docs/operations/runbook.md#gateway-certificate-expiring-or-not-renewed
      - alert: MeshCertificatesFailing
        expr: increase(supercluster_mesh_certificates_total{outcome="failed"}[5m]) > 0
        for: 5m
        annotations:
          summary: "{{ $labels.instance }} cannot issue workload certificates"
          runbook: docs/operations/runbook.md#workload-ca
      - alert: MeshRotationStuck
        expr: max by (job) (supercluster_mesh_ca_rotation_wait_seconds) > 3600
        for: 5m
        annotations:
          summary: "A new root of the workload CA has waited for proxies or peers for {{ $value | humanizeDuration }}"
          runbook: docs/operations/runbook.md#workload-ca
      - alert: MeshRootUnconfirmed
        expr: max by (job) (supercluster_mesh_ca_unconfirmed) == 1
        for: 5m
        annotations:
          summary: "The workload CA signs with a root that some proxies or peers have not acknowledged"
          runbook: docs/operations/runbook.md#workload-ca
      - alert: MeshPeerRootsRejected
        expr: max by (job) (supercluster_mesh_ca_rejected_peers) > 0
        for: 5m
        annotations:
          summary: "The workload roots of a peer are not trusted"
          runbook: docs/operations/runbook.md#workload-ca
      - alert: NodeSealed
        expr: supercluster_secrets_sealed == 1
        for: 2m
        annotations:
          summary: "{{ $labels.instance }} is sealed: it cannot decrypt secrets"
          runbook: docs/operations/runbook.md#node-sealed
      - alert: SecretsKeyNeedsAttention
        expr: supercluster_secrets_key_warning == 1
        for: 15m
        annotations:
          summary: "The key file or KMS of {{ $labels.instance }} needs attention; a restart may seal the node"
          runbook: docs/operations/runbook.md#node-sealed
      - alert: UpgradeStopped # a node has supported a higher feature level than the region's for a day
        expr: max by (job) (supercluster_region_version_level) > max by (job) (supercluster_region_feature_level)
        for: 1d
        annotations:
          summary: "Some nodes of {{ $labels.job }} run an older version than the others"
          runbook: docs/operations/runbook.md#upgrade-incomplete
      - alert: ProxiesRejectChange
        expr: supercluster_xds_held_back > 0
        for: 5m
        annotations:
          summary: "Proxies reject the latest {{ $labels.type }} {{ $labels.resource }}, probably because of {{ $labels.record }}"
          runbook: docs/operations/runbook.md#proxies-reject-a-change
      - alert: ProxiesTurnedAway
        expr: rate(supercluster_xds_overloaded_total[2m]) > 0
        for: 10m
        annotations:
          summary: "{{ $labels.instance }} has no room for more proxies"
          runbook: docs/operations/runbook.md#proxies-are-turned-away
      - alert: RolloutRolledBack
        expr: max without (instance) (supercluster_rollout_state{state="rolled_back"}) > 0
        annotations:
          summary: "The new version of {{ $labels.kind }} {{ $labels.name }} in {{ $labels.tenant }}/{{ $labels.namespace }} was rolled back"
          runbook: docs/operations/runbook.md#rollout-rolled-back-or-waiting
      - alert: RolloutWaits
        expr: max without (instance) (supercluster_rollout_state{state="waiting"}) > 0
        for: 15m
        annotations:
          summary: "The rollout of {{ $labels.kind }} {{ $labels.name }} in {{ $labels.tenant }}/{{ $labels.namespace }} is waiting: its step cannot pass or fail"
          runbook: docs/operations/runbook.md#rollout-rolled-back-or-waiting
  - name: supercluster-federation
    rules:
      - alert: FederationCopyOld # +Inf while unknown: from a start until the first contact with the peer
        expr: supercluster_federation_age_seconds > 30
        for: 1m
        annotations:
          summary: "The data replicated from {{ $labels.region }} is {{ $value | humanizeDuration }} old"
          runbook: docs/operations/runbook-federation.md#link-down
      - alert: FederationBehind
        expr: max by (job, region, class) (supercluster_federation_behind) > 1000 # reported by the leader, which can change
        for: 5m
        annotations:
          summary: "{{ $value }} records of class {{ $labels.class }} from {{ $labels.region }} have not been replicated yet"
          runbook: docs/operations/runbook-federation.md#replication-lag
      - alert: FederationLinkDown
        expr: max by (job, region) (supercluster_federation_link_up) == 0
        for: 2m
        annotations:
          summary: "The link to {{ $labels.region }} is down: its data is relayed by another region or not replicated at all"
          runbook: docs/operations/runbook-federation.md#link-down
      - alert: FederationRegionAway
        expr: supercluster_federation_region_state == 2
        for: 30s
        annotations:
          summary: "Region {{ $labels.region }} is unreachable and has the lowest failover priority"
          runbook: docs/operations/runbook-federation.md#region-unreachable-or-isolated
      - alert: FederationIsland
        expr: supercluster_federation_island == 1
        for: 30s
        annotations:
          summary: "This region cannot reach any other region"
          runbook: docs/operations/runbook-federation.md#region-unreachable-or-isolated
      - alert: FederationRegionFlaps
        expr: increase(supercluster_federation_region_turns_total{state="away"}[1h]) > 3
        annotations:
          summary: "Region {{ $labels.region }} repeatedly becomes unreachable"
          runbook: docs/operations/runbook-federation.md#region-unreachable-or-isolated
      - alert: FederationClockOff
        expr: abs(supercluster_federation_clock_offset_seconds) > 60
        for: 5m
        annotations:
          summary: "The clock of {{ $labels.region }}{{ $labels.node }} is off by {{ $value | humanizeDuration }}"
          runbook: docs/operations/runbook-federation.md#clock-skew
      - alert: FederationLinkStalls
        expr: increase(supercluster_link_stalls_total[10m]) > 3
        annotations:
          summary: "Links are being reset because replication is stalled"
          runbook: docs/operations/runbook-federation.md#link-down
      - alert: FederationPulledAnew
        expr: sum by (job, reason) (rate(supercluster_federation_repulls_total[10m])) > 0.2
        for: 10m
        annotations:
          summary: "Channels are repeatedly resynchronized from scratch ({{ $labels.reason }})"
          runbook: docs/operations/runbook-federation.md
      - alert: FederationNameShared
        expr: supercluster_federation_names_shared > 0
        for: 1m
        annotations:
          summary: "Two regions have the same name, so the name resolves to neither: run `supercluster region rename NAME` in one of them"
          runbook: docs/operations/runbook-federation.md#duplicate-region-name
      - alert: FederationFenced
        expr: supercluster_federation_fence == 1
        for: 1m
        annotations:
          summary: "This region started with outdated data and is healing from its peers"
          runbook: docs/operations/runbook-federation.md#region-restored-from-old-data
      - alert: FederationHealed
        # Healing happens right after a start, possibly before the first scrape, so there may be no increase.
        expr: |
          increase(supercluster_federation_fences_total{kind="healing"}[1h]) > 0
          or supercluster_federation_fences_total{kind="healing"} > 0 and on (job, instance) time() - process_start_time_seconds < 3600
        annotations:
          summary: "This region detected outdated data within the last hour: review the healing report"
          runbook: docs/operations/runbook-federation.md#region-restored-from-old-data
      - alert: FederationClone
        expr: supercluster_federation_fence == 2
        annotations:
          summary: "Another copy of this region is running; this copy exports nothing. Stop the other copy, then run `supercluster region unfence`"
          runbook: docs/operations/runbook-federation.md#cloned-region
      - alert: FederationQuarantine
        expr: supercluster_federation_quarantined > 0
        for: 15m
        annotations:
          summary: "{{ $value }} records from {{ $labels.region }} are quarantined: `supercluster federation quarantine` lists them"
          runbook: docs/operations/runbook-federation.md#quarantine-and-disagreements
      - alert: FederationNeedsOperator # the excluded codes have their own alerts above
        expr: max by (job, code) (supercluster_federation_problems{code!~"clone-fence|shared-name|quarantined-records|link-down|no-quorum|survival-degraded|survival-no-majority"}) > 0
        for: 2m
        annotations:
          summary: "The federation needs an operator ({{ $labels.code }}): `supercluster federation status` shows the next command"
          runbook: docs/operations/runbook-federation.md#problem-codes
  - name: supercluster-group
    rules:
      - alert: GroupNoMajority
        expr: max by (job) (supercluster_group_available) == 0
        for: 1m
        annotations:
          summary: "No server of {{ $labels.job }} reaches a majority of the group, so it cannot write to the surviving namespaces"
          runbook: docs/operations/runbook-federation.md#problem-codes
      - alert: GroupDegraded
        expr: max by (job) (supercluster_group_survives_loss) == 0 and max by (job) (supercluster_group_available) == 1
        for: 5m
        annotations:
          summary: "The surviving namespaces of {{ $labels.job }} cannot lose another region: `supercluster federation status` shows the voters"
          runbook: docs/operations/runbook-federation.md#problem-codes
      - alert: GroupReplicaUnavailable
        expr: supercluster_group_available == 0 and on (job) max by (job) (supercluster_group_available) == 1
        for: 5m
        annotations:
          summary: "{{ $labels.instance }} cannot serve the keys of the surviving namespaces: `supercluster doctor` shows why"
          runbook: docs/operations/doctor.md#checks
  - name: supercluster-backup
    rules:
      - alert: BackupOld
        expr: |
          time() - max by (job) (max_over_time(supercluster_backup_last_time_seconds[30d])) > 26 * 3600
          and on (job) supercluster_api_ready
        for: 10m
        annotations:
          summary: "The last backup of {{ $labels.job }} is {{ $value | humanizeDuration }} old"
          runbook: docs/operations/backup.md
      - alert: BackupNone
        expr: |
          max by (job) (time() - process_start_time_seconds and on (job, instance) supercluster_api_ready) > 26 * 3600
          unless on (job) max_over_time(supercluster_backup_last_time_seconds[30d])
        for: 10m
        annotations:
          summary: "{{ $labels.job }} has run for more than a day and has no backup"
          runbook: docs/operations/backup.md
      - alert: BackupScheduleLate
        expr: |
          max by (job, schedule, type) (time() - supercluster_backup_schedule_last_good_time_seconds > 1.5 * supercluster_backup_schedule_interval_seconds + 120)
        for: 15m
        annotations:
          summary: "Backup schedule {{ $labels.schedule }} of {{ $labels.job }} is late ({{ $labels.type }})"
          runbook: docs/operations/backup.md#monitor-backups
      - alert: BackupScheduleFailing
        expr: max by (job, schedule) (supercluster_backup_schedule_problems) > 0
        for: 15m
        annotations:
          summary: "Backup schedule {{ $labels.schedule }} of {{ $labels.job }} is failing"
          runbook: docs/operations/backup.md#monitor-backups
      - alert: BackupFileLost
        expr: increase(supercluster_backup_schedule_losses_total[1h]) > 0
        annotations:
          summary: "A backup file of {{ $labels.job }} has disappeared"
          runbook: docs/operations/backup.md#monitor-backups
      - alert: BackupFailed
        expr: increase(supercluster_backup_failures_total[1h]) > 0
        annotations:
          summary: "A backup started but did not complete ({{ $labels.outcome }})"
          runbook: docs/operations/backup.md
  - name: supercluster-audit
    rules:
      - alert: AuditLogFailing
        expr: supercluster_audit_failing > 0
        for: 1m
        annotations:
          summary: "{{ $labels.instance }} cannot write its audit log, and rejects writes when its buffer is full"
          runbook: docs/operations/audit-log.md#audit-disk-full
      - alert: AuditEntriesDropped
        expr: increase(supercluster_audit_dropped_total[10m]) > 0
        annotations:
          summary: "{{ $labels.instance }} counts calls instead of recording them in its audit log"
          runbook: docs/operations/audit-log.md#audit-disk-full
      - alert: AuditExportFailing
        expr: supercluster_audit_export_failing > 0
        for: 10m
        annotations:
          summary: "{{ $labels.instance }} cannot export its audit log ({{ $labels.target }})"
          runbook: docs/operations/audit-log.md#export-entries
  - name: secret-replication
    rules:
      - alert: SecretNotReplicated
        expr: max by (job, reason) (supercluster_secrets_replication_problems) > 0
        for: 10m
        annotations:
          summary: "{{ $value }} secrets are not replicated as configured: {{ $labels.reason }}"
          runbook: docs/guides/secret-replication.md#troubleshoot
  - name: supercluster-service-graph
    rules:
      - alert: MeshCallsDenied
        expr: sum by (job, tenant, namespace, service) (rate(supercluster_mesh_calls_total{outcome="denied"}[5m])) > 1
        for: 10m
        annotations:
          summary: "The sidecars of {{ $labels.tenant }}/{{ $labels.namespace }}/{{ $labels.service }} have denied more than one call per second for 10 minutes"
          runbook: docs/traffic/service-graph.md#log-audited-and-denied-calls
      - alert: ServiceGraphIncomplete
        expr: increase(supercluster_mesh_graph_dropped_total[15m]) > 0
        annotations:
          summary: "{{ $labels.instance }} has reached a limit of the service graph, so suggested intentions may be incomplete"
          runbook: docs/traffic/service-graph.md#storage-and-limits
  - name: supercluster-key-watchers
    rules:
      - alert: KeyWatchersBehind
        expr: supercluster_kv_slow_watchers > 0
        for: 10m
        annotations:
          summary: "{{ $labels.instance }} has had watchers of keys that are behind for 10 minutes"
          runbook: docs/operations/runbook.md#watchers-of-keys-are-behind
  - name: supercluster-webhooks
    rules:
      - alert: WebhookFailing
        expr: max by (job, tenant, namespace, webhook) (supercluster_webhook_failing_seconds) > 600
        annotations:
          summary: "Webhook {{ $labels.tenant }}/{{ $labels.namespace }}/{{ $labels.webhook }} has been failing or disabled for more than 10 minutes"
          runbook: docs/guides/webhooks.md#troubleshoot
      - alert: WebhookMissedChanges
        expr: max by (job, tenant, namespace, webhook) (supercluster_webhook_last_gap_time_seconds > 0) > time() - 3600
        annotations:
          summary: "The receiver of webhook {{ $labels.tenant }}/{{ $labels.namespace }}/{{ $labels.webhook }} has missed changes"
          runbook: docs/guides/webhooks.md#troubleshoot
  - name: supercluster-discovery
    rules:
      - alert: DiscoveryFailing
        expr: max by (job, tenant, namespace, discovery) (supercluster_discovery_failing) > 0
        for: 5m
        annotations:
          summary: "Discovery provider {{ $labels.tenant }}/{{ $labels.namespace }}/{{ $labels.discovery }} has been failing for 5 minutes"
          runbook: docs/migration/discovery.md#troubleshoot
      - alert: DiscoveryHoldingRemovals
        expr: max by (job, tenant, namespace, discovery) (supercluster_discovery_held_instances) > 0
        for: 2m
        annotations:
          summary: "Discovery provider {{ $labels.tenant }}/{{ $labels.namespace }}/{{ $labels.discovery }} keeps instances that its source no longer has"
          runbook: docs/migration/discovery.md#the-removal-guard
  - name: supercluster-secret-rotation
    rules:
      - alert: DatabaseLoginNotDropped
        expr: max by (job, tenant, namespace) (supercluster_secrets_leases_failing) > 0
        for: 15m
        annotations:
          summary: "Database logins of ended leases in {{ $labels.tenant }}/{{ $labels.namespace }} have not been dropped for 15 minutes"
          runbook: docs/reference/vault-engines.md#leases
      - alert: SecretRotationFailing
        expr: max by (job, tenant, namespace) (supercluster_secrets_rotation_failing) > 0
        for: 15m
        annotations:
          summary: "The rotation of secrets in {{ $labels.tenant }}/{{ $labels.namespace }} has been failing for 15 minutes"
          runbook: docs/guides/secret-rotation.md#troubleshoot
