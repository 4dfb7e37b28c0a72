# Prometheus rules. All nodes of a region are targets of one scrape job, and each region has a job of its own (docs/metrics.md): rules about a
# region sum up by `job`. `region` is the peer that a figure is about. cmd/supercluster/testdata/alerts_test.yaml shows when each rule fires.
groups:
  - name: supercluster-region
    rules:
      - alert: RegionNoLeader
        expr: min by (job) (supercluster_region_leaderless_seconds) > 10
        annotations:
          summary: "{{ $labels.job }} has had no leader for {{ $value | humanizeDuration }}: it takes no writes"
          runbook: docs/operations/runbook.md#a-region-has-no-leader
      - alert: RegionQuorumAtRisk # as seen by the node that hears most of the others
        expr: |
          max by (job) (sum by (job, instance) (supercluster_region_node_up{voting!="no"}))
            == floor((max by (job) (count by (job, instance) (supercluster_region_node_up{voting!="no"})) + 1) / 2)
          and max by (job) (sum by (job, instance) (supercluster_region_node_up{voting!="no"}))
            < max by (job) (count by (job, instance) (supercluster_region_node_up{voting!="no"}))
        for: 1m
        annotations:
          summary: "If one more node of {{ $labels.job }} fails, it takes no writes"
          runbook: docs/operations/runbook.md#a-node-is-dead
      - alert: NodeDead # no other node hears it
        expr: max by (job, node) (supercluster_region_node_up) == 0
        for: 1m
        annotations:
          summary: "No node of {{ $labels.job }} hears {{ $labels.node }}"
          runbook: docs/operations/runbook.md#a-node-is-dead
      - alert: NodeNotScraped # was a node of ours within a week, and does not answer Prometheus
        expr: up == 0 and on (job, instance) last_over_time(supercluster_region_leaderless_seconds[7d])
        for: 2m
        annotations:
          summary: "{{ $labels.instance }} gives no metrics"
          runbook: docs/operations/runbook.md#a-node-is-dead
      - alert: NodeNotReady
        expr: supercluster_api_ready == 0
        for: 1m
        annotations:
          summary: "/readyz of {{ $labels.instance }} is 503"
          runbook: docs/operations/runbook.md#a-node-is-not-ready
      - alert: DiskFills
        expr: supercluster_region_disk_free_bytes < 2 * supercluster_region_disk_reserve_bytes
        for: 10m
        annotations:
          summary: "The disk of {{ $labels.instance }} has {{ $value | humanize1024 }}B left; soon the region refuses growth"
          runbook: docs/operations/runbook.md#a-disk-is-full
      - alert: DiskFull
        expr: max by (job) (supercluster_region_no_space) == 1
        annotations:
          summary: "The disk of a node of {{ $labels.job }} is full: the region refuses growth"
          runbook: docs/operations/runbook.md#a-disk-is-full
      - alert: CertificateExpires # in a fifth of its lifetime, 14 days at most
        expr: supercluster_certificate_expiry_seconds - time() < clamp_max(supercluster_certificate_lifetime_seconds / 5, 14 * 86400)
        for: 5m
        annotations:
          summary: "The certificate {{ $labels.use }} of {{ $labels.instance }} ends in {{ $value | humanizeDuration }}"
          runbook: docs/operations/runbook.md#a-certificate-expires
      - alert: CertificateRefused
        expr: supercluster_certificate_refused == 1
        for: 5m
        annotations:
          summary: "The new certificate files of {{ $labels.instance }} cannot be used; it goes on with the old ones"
          runbook: docs/operations/runbook.md#a-certificate-expires
      - alert: UpgradeStopped # a node can do more than the region does, for a day
        expr: max by (job) (supercluster_region_version_level) > max by (job) (supercluster_region_feature_level)
        for: 1d
        annotations:
          summary: "Some nodes of {{ $labels.job }} have an older version than the others"
          runbook: docs/operations/runbook.md#an-upgrade-stopped-half-way
      - alert: ProxiesRejectChange
        expr: supercluster_xds_held_back > 0
        for: 5m
        annotations:
          summary: "Proxies reject the newest {{ $labels.type }} {{ $labels.resource }}, probably because of {{ $labels.record }}"
          runbook: docs/operations/runbook.md#proxies-reject-a-change
      - alert: RolloutRolledBack
        expr: max without (instance) (supercluster_rollout_state{state="rolled_back"}) > 0
        annotations:
          summary: "The new version of {{ $labels.kind }} {{ $labels.name }} in {{ $labels.tenant }}/{{ $labels.namespace }} was rolled back"
          runbook: docs/operations/runbook.md#a-rollout-was-rolled-back-or-waits
      - alert: RolloutWaits
        expr: max without (instance) (supercluster_rollout_state{state="waiting"}) > 0
        for: 15m
        annotations:
          summary: "The rollout of {{ $labels.kind }} {{ $labels.name }} in {{ $labels.tenant }}/{{ $labels.namespace }} can neither pass nor fail"
          runbook: docs/operations/runbook.md#a-rollout-was-rolled-back-or-waits
  - name: supercluster-federation
    rules:
      - alert: FederationCopyOld # +Inf where nobody knows: after a start until the peer is heard
        expr: supercluster_federation_age_seconds > 30
        for: 1m
        annotations:
          summary: "What this region has of {{ $labels.region }} is {{ $value | humanizeDuration }} old"
          runbook: docs/operations/runbook-federation.md#a-region-is-cut-off
      - alert: FederationBehind
        expr: max by (job, region, class) (supercluster_federation_behind) > 1000 # of the node that leads, which may change
        for: 5m
        annotations:
          summary: "{{ $value }} records of class {{ $labels.class }} that {{ $labels.region }} has did not come yet"
          runbook: docs/operations/runbook-federation.md#a-region-is-behind
      - alert: FederationLinkDown
        expr: max by (job, region) (supercluster_federation_link_up) == 0
        for: 2m
        annotations:
          summary: "The link to {{ $labels.region }} is down: what is here of it comes through another region, or not at all"
          runbook: docs/operations/runbook-federation.md#a-region-is-cut-off
      - alert: FederationRegionAway
        expr: supercluster_federation_region_state == 2
        for: 30s
        annotations:
          summary: "Region {{ $labels.region }} is not reached: traffic goes to it last"
          runbook: docs/operations/runbook-federation.md#a-region-is-away-or-this-one-is-an-island
      - alert: FederationIsland
        expr: supercluster_federation_island == 1
        for: 30s
        annotations:
          summary: "This region reaches no other"
          runbook: docs/operations/runbook-federation.md#a-region-is-away-or-this-one-is-an-island
      - alert: FederationRegionFlaps
        expr: increase(supercluster_federation_region_turns_total{state="away"}[1h]) > 3
        annotations:
          summary: "Region {{ $labels.region }} goes away again and again"
          runbook: docs/operations/runbook-federation.md#a-region-is-away-or-this-one-is-an-island
      - alert: FederationClockOff
        expr: abs(supercluster_federation_clock_offset_seconds) > 60
        for: 5m
        annotations:
          summary: "The clock of {{ $labels.region }}{{ $labels.node }} is {{ $value | humanizeDuration }} off"
          runbook: docs/operations/runbook-federation.md#a-clock-is-wrong
      - alert: FederationLinkStalls
        expr: increase(supercluster_link_stalls_total[10m]) > 3
        annotations:
          summary: "Links are torn down because what is behind does not advance"
          runbook: docs/operations/runbook-federation.md#a-region-is-cut-off
      - alert: FederationPulledAnew
        expr: sum by (job, reason) (rate(supercluster_federation_repulls_total[10m])) > 0.2
        for: 10m
        annotations:
          summary: "Channels are pulled anew again and again ({{ $labels.reason }})"
          runbook: docs/operations/runbook-federation.md
      - alert: FederationNameShared
        expr: supercluster_federation_names_shared > 0
        for: 1m
        annotations:
          summary: "Two regions have one name, which stands for none of them"
          runbook: docs/operations/runbook-federation.md#two-regions-with-one-name
      - alert: FederationFenced
        expr: supercluster_federation_fence == 1
        for: 1m
        annotations:
          summary: "This region runs on old data and heals from its peers"
          runbook: docs/operations/runbook-federation.md#a-region-came-back-from-an-old-backup-or-disk-image
      - alert: FederationHealed
        # It happens right after a start, perhaps before the first scrape: then Prometheus sees no increase.
        expr: |
          increase(supercluster_federation_fences_total{kind="healing"}[1h]) > 0
          or supercluster_federation_fences_total{kind="healing"} > 0 and on (job, instance) time() - process_start_time_seconds < 3600
        annotations:
          summary: "This region was found on old data within the last hour: read the report of the healing"
          runbook: docs/operations/runbook-federation.md#a-region-came-back-from-an-old-backup-or-disk-image
      - alert: FederationClone
        expr: supercluster_federation_fence == 2
        annotations:
          summary: "Another copy of this region lives; this one exports nothing"
          runbook: docs/operations/runbook-federation.md#two-copies-of-a-region-live-fence_clone
      - alert: FederationQuarantine
        expr: supercluster_federation_quarantined > 0
        for: 15m
        annotations:
          summary: "{{ $value }} records of {{ $labels.region }} are kept and not shown"
          runbook: docs/operations/runbook-federation.md#quarantine-and-disagreements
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
          runbook: docs/operations/backup.md#metrics
      - alert: BackupScheduleFailing
        expr: max by (job, schedule) (supercluster_backup_schedule_problems) > 0
        for: 15m
        annotations:
          summary: "Backup schedule {{ $labels.schedule }} of {{ $labels.job }} fails"
          runbook: docs/operations/backup.md#metrics
      - alert: BackupFileLost
        expr: increase(supercluster_backup_schedule_losses_total[1h]) > 0
        annotations:
          summary: "A backup file of {{ $labels.job }} has disappeared"
          runbook: docs/operations/backup.md#metrics
      - alert: BackupFailed
        expr: increase(supercluster_backup_failures_total[1h]) > 0
        annotations:
          summary: "A backup was begun and not taken ({{ $labels.outcome }})"
          runbook: docs/operations/backup.md
