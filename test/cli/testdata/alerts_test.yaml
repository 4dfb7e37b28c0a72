# Which alerts of docs/alerts.yaml fire, and which do not: at each time all that are named and no other. TestAlerts runs it, and
# `promtool test rules test/cli/testdata/alerts_*test.yaml`. The series change at times, so that each rule is seen both ways.
rule_files: [../../../docs/alerts.yaml]
evaluation_interval: 15s
tests:
  # Steps of 15 s. 0: all start, n3 last. 40: n2 restarts. 60: n1 restarts. 80: Prometheus is away for 6 minutes. 124: n3 leaves, and the
  # others are told.
  - name: nothing fires while all is well
    interval: 15s
    input_series:
      - {series: 'up{job="dc1",instance="n1"}', values: '1x59 0 1x18 _x24 1x56'}
      - {series: 'up{job="dc1",instance="n2"}', values: '1x39 0 1x38 _x24 1x56'}
      - {series: 'up{job="dc1",instance="n3"}', values: '0 1x78 _x24 1x19 0x2 stale'}
      - {series: 'process_start_time_seconds{job="dc1",instance="n1"}', values: '0x59 stale 910x18 _x24 910x56'}
      - {series: 'supercluster_region_leaderless_seconds{job="dc1",instance="n1"}', values: '2 0x58 stale 1 0x17 _x24 0x56'}
      - {series: 'supercluster_region_leaderless_seconds{job="dc1",instance="n2"}', values: '2 0x38 stale 1 0x37 _x24 0x56'}
      - {series: 'supercluster_region_leaderless_seconds{job="dc1",instance="n3"}', values: '_ 0x78 _x24 0x19 stale'}
      - {series: 'supercluster_region_node_up{job="dc1",instance="n1",node="n2"}', values: '1x39 0 1x18 stale 1x18 _x24 1x56'}
      - {series: 'supercluster_region_node_up{job="dc1",instance="n1",node="n3"}', values: '0 1x58 stale 1x18 _x24 1x19 0x2 stale'}
      - {series: 'supercluster_region_node_up{job="dc1",instance="n2",node="n1"}', values: '1x39 stale 1x18 0 1x18 _x24 1x56'}
      - {series: 'supercluster_region_node_up{job="dc1",instance="n2",node="n3"}', values: '0 1x38 stale 1x38 _x24 1x19 0x2 stale'}
      - {series: 'supercluster_region_node_up{job="dc1",instance="n3",node="n1"}', values: '_ 1x58 0 1x18 _x24 1x19 stale'}
      - {series: 'supercluster_region_node_up{job="dc1",instance="n3",node="n2"}', values: '_ 1x38 0 1x38 _x24 1x19 stale'}
      - {series: 'supercluster_api_ready{job="dc1",instance="n1"}', values: '0x1 1x57 stale 0 1x17 _x24 1x56'}
      - {series: 'supercluster_api_ready{job="dc1",instance="n2"}', values: '0x1 1x37 stale 0 1x37 _x24 1x56'}
      - {series: 'supercluster_api_ready{job="dc1",instance="n3"}', values: '_ 0x1 1x76 _x24 1x19 stale'}
      - {series: 'supercluster_federation_age_seconds{job="dc1",instance="n1",region="dc2"}', values: 'Inf Inf Inf 1x56 stale Inf Inf 1x16 _x24 1x56'}
      - {series: 'supercluster_federation_link_up{job="dc1",instance="n1",region="dc2"}', values: '0x2 1x56 stale'}
      - {series: 'supercluster_federation_link_up{job="dc1",instance="n2",region="dc2"}', values: '_x60 0x2 1x16 _x24 1x56'}
      - {series: 'supercluster_federation_region_state{job="dc1",instance="n1",region="dc2"}', values: '0x59 stale 0x18 _x24 0x56'}
      - {series: 'supercluster_federation_region_turns_total{job="dc1",instance="n1",region="dc2",state="away"}', values: '9x59 stale 0x18 _x24 0x56'}
      - {series: 'supercluster_federation_fences_total{job="dc1",instance="n1",kind="healing"}', values: '0x59 stale 0x18 _x24 0x56'}
      - {series: 'supercluster_federation_repulls_total{job="dc1",instance="n1",reason="corrupt"}', values: '999x59 stale 0x18 _x24 0x56'}
      - {series: 'supercluster_link_stalls_total{job="dc1",instance="n1"}', values: '9x59 stale 0x18 _x24 0x56'}
      - {series: 'supercluster_backup_failures_total{job="dc1",instance="n1",outcome="canceled"}', values: '9x59 stale 0x18 _x24 0x56'}
    promql_expr_test:
      - {eval_time: 40m, expr: 'count by (alertname) (count_over_time(ALERTS{alertstate="firing"}[1h]))'}
  - name: one of three nodes dies, then another one, then both come back
    interval: 15s
    input_series:
      - {series: 'supercluster_region_leaderless_seconds{job="dc1",instance="n1"}', values: '0x20 0x20 0+15x20 0x20'}
      - {series: 'supercluster_region_leaderless_seconds{job="dc1",instance="n2"}', values: '0x20 0x20 stale _x20 0x20'}
      - {series: 'supercluster_region_leaderless_seconds{job="dc1",instance="n3"}', values: '0x20 stale _x20 stale _x20 0x20'}
      - {series: 'supercluster_region_node_up{job="dc1",instance="n1",node="n2"}', values: '1x20 1x20 0x20 1x20'}
      - {series: 'supercluster_region_node_up{job="dc1",instance="n1",node="n3"}', values: '1x20 0x20 0x20 1x20'}
      - {series: 'supercluster_region_node_up{job="dc1",instance="n2",node="n1"}', values: '1x20 1x20 stale _x20 1x20'}
      - {series: 'supercluster_region_node_up{job="dc1",instance="n2",node="n3"}', values: '1x20 0x20 stale _x20 1x20'}
      - {series: 'supercluster_region_node_up{job="dc1",instance="n3",node="n1"}', values: '1x20 stale _x20 stale _x20 1x20'}
      - {series: 'supercluster_region_node_up{job="dc1",instance="n3",node="n2"}', values: '1x20 stale _x20 stale _x20 1x20'}
      - {series: 'supercluster_api_ready{job="dc1",instance="n1"}', values: '1x20 1x20 0x20 1x20'}
      - {series: 'up{job="dc1",instance="n1"}', values: '1x84'}
      - {series: 'up{job="dc1",instance="n2"}', values: '1x20 1x20 0x20 1x20'}
      - {series: 'up{job="dc1",instance="n3"}', values: '1x20 0x20 0x20 1x20'}
      - {series: 'up{job="other",instance="x"}', values: '0x84'}
    promql_expr_test:
      - {eval_time: 5m, expr: &firing 'count by (alertname) (ALERTS{alertstate="firing"})'}
      - eval_time: 10m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="NodeDead"}', value: 1}
          - {labels: '{alertname="NodeNotScraped"}', value: 1}
          - {labels: '{alertname="RegionQuorumAtRisk"}', value: 1}
      - eval_time: 15m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="RegionNoLeader"}', value: 1}
          - {labels: '{alertname="NodeDead"}', value: 2}
          - {labels: '{alertname="NodeNotScraped"}', value: 2}
          - {labels: '{alertname="NodeNotReady"}', value: 1}
      - {eval_time: 19m, expr: *firing}
  - name: an election of a second; then n1 is cut off from the others, which go on
    interval: 15s
    input_series:
      - {series: 'supercluster_region_leaderless_seconds{job="dc1",instance="n1"}', values: '0x10 1 0x10 0+15x20'}
      - {series: 'supercluster_region_leaderless_seconds{job="dc1",instance="n2"}', values: '0x10 1 0x31'}
      - {series: 'supercluster_region_leaderless_seconds{job="dc1",instance="n3"}', values: '0x10 1 0x31'}
      - {series: 'supercluster_region_node_up{job="dc1",instance="n1",node="n2"}', values: '1x21 0x20'}
      - {series: 'supercluster_region_node_up{job="dc1",instance="n1",node="n3"}', values: '1x21 0x20'}
      - {series: 'supercluster_region_node_up{job="dc1",instance="n2",node="n1"}', values: '1x21 0x20'}
      - {series: 'supercluster_region_node_up{job="dc1",instance="n2",node="n3"}', values: '1x42'}
      - {series: 'supercluster_region_node_up{job="dc1",instance="n3",node="n1"}', values: '1x21 0x20'}
      - {series: 'supercluster_region_node_up{job="dc1",instance="n3",node="n2"}', values: '1x42'}
      - {series: 'supercluster_api_ready{job="dc1",instance="n1"}', values: '1x21 0x20'}
      - {series: 'supercluster_api_ready{job="dc1",instance="n2"}', values: '1x42'}
    promql_expr_test:
      - {eval_time: 5m, expr: *firing}
      - eval_time: 9m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="NodeDead"}', value: 1}
          - {labels: '{alertname="NodeNotReady"}', value: 1}
          - {labels: '{alertname="RegionQuorumAtRisk"}', value: 1}
  - name: a disk fills, is full, and gets room again
    interval: 1m
    input_series:
      - {series: 'supercluster_region_disk_free_bytes{job="dc1",instance="n1"}', values: '9000x9 1500x19 900x9 9000x9'}
      - {series: 'supercluster_region_disk_reserve_bytes{job="dc1",instance="n1"}', values: '1000x49'}
      - {series: 'supercluster_region_no_space{job="dc1",instance="n1"}', values: '0x29 1x9 0x9'}
      - {series: 'supercluster_region_no_space{job="dc1",instance="n2"}', values: '0x29 1x9 0x9'}
    promql_expr_test:
      - {eval_time: 9m, expr: *firing}
      - eval_time: 25m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="DiskFills"}', value: 1}
      - eval_time: 35m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="DiskFills"}', value: 1}
          - {labels: '{alertname="DiskFull"}', value: 1}
      - {eval_time: 45m, expr: *firing}
  - name: expiries of leases are late for a moment, and later for minutes
    interval: 1m
    input_series:
      - {series: 'supercluster_lease_overdue_seconds{job="dc1",instance="n1"}', values: '0 30 0 0 30+60x5 0x5'}
    promql_expr_test:
      - {eval_time: 2m, expr: *firing}
      - eval_time: 8m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="LeasesOverdue"}', value: 1}
      - {eval_time: 12m, expr: *firing}
  - name: a certificate of 90 days comes into its last 14, one of a day into its last fifth; new files do not fit together
    interval: 1m
    input_series:
      - {series: 'supercluster_certificate_expiry_seconds{job="dc1",instance="n1",use="server"}', values: '1210200x59'}
      - {series: 'supercluster_certificate_lifetime_seconds{job="dc1",instance="n1",use="server"}', values: '7776000x59'}
      - {series: 'supercluster_certificate_expiry_seconds{job="dc1",instance="n2",use="server"}', values: '19080x59'}
      - {series: 'supercluster_certificate_lifetime_seconds{job="dc1",instance="n2",use="server"}', values: '86400x59'}
      - {series: 'supercluster_certificate_expiry_seconds{job="dc1",instance="n2",use="client-ca"}', values: '315360000x59'}
      - {series: 'supercluster_certificate_lifetime_seconds{job="dc1",instance="n2",use="client-ca"}', values: '315360000x59'}
      - {series: 'supercluster_certificate_refused{job="dc1",instance="n1"}', values: '0x39 1x19'}
    promql_expr_test:
      - {eval_time: 9m, expr: *firing}
      - eval_time: 16m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="CertificateExpires"}', value: 1}
      - eval_time: 33m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="CertificateExpires"}', value: 1}
      - eval_time: 50m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="CertificateExpires"}', value: 2}
          - {labels: '{alertname="CertificateRefused"}', value: 1}
  - name: the orders of one gateway certificate fail until it is about to expire, and another recovers
    interval: 1m
    input_series:
      - {series: 'supercluster_gateway_certificate_expiry_seconds{job="dc1",instance="n1",tenant="shop",namespace="default",name="a"}', values: '900000x90'}
      - {series: 'supercluster_gateway_certificate_expiry_seconds{job="dc1",instance="n2",tenant="shop",namespace="default",name="a"}', values: '900000x90'}
      - {series: 'supercluster_gateway_certificate_expiring{job="dc1",instance="n1",tenant="shop",namespace="default",name="a"}', values: '0x69 1x20'}
      - {series: 'supercluster_gateway_certificate_expiring{job="dc1",instance="n2",tenant="shop",namespace="default",name="a"}', values: '0x69 1x20'}
      - {series: 'supercluster_gateway_certificate_failing{job="dc1",instance="n1",tenant="shop",namespace="default",name="a"}', values: '1x90'}
      - {series: 'supercluster_gateway_certificate_failing{job="dc1",instance="n2",tenant="shop",namespace="default",name="a"}', values: '1x90'}
      - {series: 'supercluster_gateway_certificate_failing{job="dc1",instance="n1",tenant="shop",namespace="default",name="b"}', values: '1x20 0x69'}
    promql_expr_test:
      - {eval_time: 59m, expr: *firing}
      - eval_time: 80m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="CertificateOrderFailing"}', value: 1}
          - {labels: '{alertname="GatewayCertificateExpires"}', value: 1}
  - name: the workload CA has trouble
    interval: 1m
    input_series:
      - {series: 'supercluster_mesh_certificates_total{job="dc1",instance="n1",outcome="failed"}', values: '0x4 1+1x20'}
      - {series: 'supercluster_mesh_ca_rotation_wait_seconds{job="dc1",instance="n1"}', values: '3300+60x25'}
      - {series: 'supercluster_mesh_ca_unconfirmed{job="dc1",instance="n1"}', values: '0x4 1x20'}
      - {series: 'supercluster_mesh_ca_rejected_peers{job="dc1",instance="n1"}', values: '0x4 1x20'}
    promql_expr_test:
      - {eval_time: 8m, expr: *firing}
      - eval_time: 16m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="MeshCertificatesFailing"}', value: 1}
          - {labels: '{alertname="MeshRotationStuck"}', value: 1}
          - {labels: '{alertname="MeshRootUnconfirmed"}', value: 1}
          - {labels: '{alertname="MeshPeerRootsRejected"}', value: 1}
  - name: the KMS fails, and one node restarts
    interval: 1m
    input_series:
      - {series: 'supercluster_secrets_sealed{job="dc1",instance="n1"}', values: '0x4 1x20'}
      - {series: 'supercluster_secrets_key_warning{job="dc1",instance="n2"}', values: '1x25'}
    promql_expr_test:
      - {eval_time: 6m, expr: *firing}
      - eval_time: 16m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="NodeSealed"}', value: 1}
          - {labels: '{alertname="SecretsKeyNeedsAttention"}', value: 1}
  - name: the other region is lost, while leadership moves from n1 to n2
    interval: 15s
    input_series:
      - {series: 'supercluster_federation_age_seconds{job="dc1",instance="n1",region="dc2"}', values: '1x20 40x20'}
      - {series: 'supercluster_federation_link_up{job="dc1",instance="n1",region="dc2"}', values: '1x20 0x5 stale'}
      - {series: 'supercluster_federation_link_up{job="dc1",instance="n2",region="dc2"}', values: '_x27 0x14'}
      - {series: 'supercluster_federation_region_state{job="dc1",instance="n1",region="dc2"}', values: '0x20 2x20'}
      - {series: 'supercluster_federation_island{job="dc1",instance="n1"}', values: '0x20 1x20'}
      - {series: 'supercluster_federation_names_shared{job="dc1",instance="n1"}', values: '0x20 1x20'}
    promql_expr_test:
      - {eval_time: 5m, expr: *firing}
      - eval_time: 8m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="FederationCopyOld"}', value: 1}
          - {labels: '{alertname="FederationLinkDown"}', value: 1}
          - {labels: '{alertname="FederationRegionAway"}', value: 1}
          - {labels: '{alertname="FederationIsland"}', value: 1}
          - {labels: '{alertname="FederationNameShared"}', value: 1}
  - name: what comes from the other region is behind, contradicts and comes again
    interval: 1m
    input_series:
      - {series: 'supercluster_federation_behind{job="dc1",instance="n1",region="dc2",class="config"}', values: '10x20 5000x3 stale'}
      - {series: 'supercluster_federation_behind{job="dc1",instance="n2",region="dc2",class="config"}', values: '_x25 5000x20'}
      - {series: 'supercluster_federation_clock_offset_seconds{job="dc1",instance="n1",region="dc2"}', values: '1x20 -90x25'}
      - {series: 'supercluster_federation_quarantined{job="dc1",instance="n1",region="dc2"}', values: '0x20 3x25'}
      - {series: 'supercluster_federation_repulls_total{job="dc1",instance="n1",reason="corrupt"}', values: '0x20 0+30x25'}
      - {series: 'supercluster_federation_region_turns_total{job="dc1",instance="n1",region="dc2",state="away"}', values: '0x20 1 2 3 4 5x21'}
      - {series: 'supercluster_link_stalls_total{job="dc1",instance="n1"}', values: '0x36 1 2 3 4 5x5'}
    promql_expr_test:
      - {eval_time: 20m, expr: *firing}
      - eval_time: 30m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="FederationBehind"}', value: 1}
          - {labels: '{alertname="FederationClockOff"}', value: 1}
          - {labels: '{alertname="FederationRegionFlaps"}', value: 1}
      - eval_time: 43m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="FederationBehind"}', value: 1}
          - {labels: '{alertname="FederationClockOff"}', value: 1}
          - {labels: '{alertname="FederationRegionFlaps"}', value: 1}
          - {labels: '{alertname="FederationQuarantine"}', value: 1}
          - {labels: '{alertname="FederationPulledAnew"}', value: 1}
          - {labels: '{alertname="FederationLinkStalls"}', value: 1}
  - name: a problem lasts across a change of the leader, until an operator resolves it
    interval: 1m
    input_series:
      - {series: 'supercluster_federation_problems{job="dc1",instance="n1",code="recovery-blocked"}', values: '_x10 1 1 stale'}
      - {series: 'supercluster_federation_problems{job="dc1",instance="n2",code="recovery-blocked"}', values: '_x12 1x5 stale'}
      - {series: 'supercluster_federation_problems{job="dc1",instance="n2",code="shared-name"}', values: '1x25'}
    promql_expr_test:
      - {eval_time: 11m, expr: *firing}
      - eval_time: 13m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="FederationNeedsOperator"}', value: 1}
      - {eval_time: 20m, expr: *firing}
  - name: a region finds at its start, before the first scrape, that its data is old; later a copy of it shows up
    interval: 1m
    input_series:
      - {series: 'process_start_time_seconds{job="dc1",instance="n1"}', values: '_x10 600x99'}
      - {series: 'supercluster_federation_fence{job="dc1",instance="n1"}', values: '_x10 1x9 0x79 2x9'}
      - {series: 'supercluster_federation_fences_total{job="dc1",instance="n1",kind="healing"}', values: '_x10 1x99'}
      - {series: 'supercluster_federation_fences_total{job="dc1",instance="n1",kind="clone"}', values: '_x10 0x89 1x9'}
    promql_expr_test:
      - {eval_time: 9m, expr: *firing}
      - eval_time: 15m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="FederationFenced"}', value: 1}
          - {labels: '{alertname="FederationHealed"}', value: 1}
      - eval_time: 65m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="FederationHealed"}', value: 1}
      - {eval_time: 95m, expr: *firing}
      - eval_time: 105m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="FederationClone"}', value: 1}
  - name: a region that was fenced long ago and, after a restart of its server, once more; then Prometheus is away for two hours
    interval: 1m
    input_series:
      - {series: 'process_start_time_seconds{job="dc1",instance="n1"}', values: '0x70 4260x90 _x120 4260x80'}
      - {series: 'supercluster_federation_fences_total{job="dc1",instance="n1",kind="healing"}', values: '3x70 0x9 1x80 _x120 1x80'}
    promql_expr_test:
      - {eval_time: 75m, expr: *firing}
      - eval_time: 85m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="FederationHealed"}', value: 1}
      - {eval_time: 150m, expr: *firing}
      - {eval_time: 290m, expr: *firing}
  - name: proxies reject a change until it is mended
    interval: 1m
    input_series:
      - {series: 'supercluster_xds_held_back{job="dc1",instance="n1",type="host",resource="shop.example",record="route shop"}', values: '_x5 1x14 stale'}
    promql_expr_test:
      - {eval_time: 8m, expr: *firing}
      - eval_time: 15m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="ProxiesRejectChange"}', value: 1}
      - {eval_time: 25m, expr: *firing}
  - name: a node rejects new streams briefly, and later for 20 minutes
    interval: 1m
    input_series:
      - {series: 'supercluster_xds_overloaded_total{job="dc1",instance="n1"}', values: '0+50x3 150x15 150+50x20 1150x20'}
    promql_expr_test:
      - {eval_time: 11m, expr: *firing}
      - {eval_time: 25m, expr: *firing}
      - eval_time: 35m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="ProxiesTurnedAway"}', value: 1}
      - {eval_time: 45m, expr: *firing}
  - name: a rollout waits, is rolled back, and is replaced
    interval: 1m
    input_series:
      - {series: 'supercluster_rollout_state{job="dc1",instance="n1",kind="waf",name="shop",state="waiting"}', values: '1x19 stale'}
      - {series: 'supercluster_rollout_state{job="dc1",instance="n1",kind="waf",name="shop",state="rolled_back"}', values: '_x20 1x9 stale'}
    promql_expr_test:
      - {eval_time: 10m, expr: *firing}
      - eval_time: 18m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="RolloutWaits"}', value: 1}
      - eval_time: 25m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="RolloutRolledBack"}', value: 1}
      - {eval_time: 35m, expr: *firing}
  - name: the audit disk of n1 is full for ten minutes, and its collector is away for fifteen
    interval: 1m
    input_series:
      - {series: 'supercluster_audit_failing{job="dc1",instance="n1"}', values: '0x4 1x9 0x30'}
      - {series: 'supercluster_audit_dropped_total{job="dc1",instance="n1"}', values: '0x9 50x35'}
      - {series: 'supercluster_audit_export_failing{job="dc1",instance="n1",target="otlp"}', values: '0x14 1x14 0x15'}
    promql_expr_test:
      - {eval_time: 4m, expr: *firing}
      - eval_time: 12m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="AuditLogFailing"}', value: 1}
          - {labels: '{alertname="AuditEntriesDropped"}', value: 1}
      - eval_time: 27m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="AuditExportFailing"}', value: 1}
      - {eval_time: 35m, expr: *firing}
  - name: a database login cannot be dropped for twenty minutes
    interval: 1m
    input_series:
      - {series: 'supercluster_secrets_leases_failing{job="dc1",instance="n1",tenant="default",namespace="shop"}', values: '1x20 stale'}
    promql_expr_test:
      - {eval_time: 10m, expr: *firing}
      - eval_time: 18m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="DatabaseLoginNotDropped"}', value: 1}
      - {eval_time: 25m, expr: *firing}
  - name: the rotation of a secret fails for twenty minutes
    interval: 1m
    input_series:
      - {series: 'supercluster_secrets_rotation_failing{job="dc1",instance="n1",tenant="default",namespace="shop"}', values: '1x20 0x20'}
    promql_expr_test:
      - {eval_time: 10m, expr: *firing}
      - eval_time: 18m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="SecretRotationFailing"}', value: 1}
      - {eval_time: 25m, expr: *firing}
  - name: a secret hides a copy from another region for twenty minutes
    interval: 1m
    input_series:
      - {series: 'supercluster_secrets_replication_problems{job="dc1",instance="n1",reason="collision"}', values: '1x20 0x10'}
    promql_expr_test:
      - {eval_time: 9m, expr: *firing}
      - eval_time: 12m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="SecretNotReplicated"}', value: 1}
      - {eval_time: 25m, expr: *firing}

  - name: sidecars deny calls for twenty minutes, and later the service graph is full
    interval: 1m
    input_series:
      - {series: 'supercluster_mesh_calls_total{job="dc1",instance="n1",service="db",outcome="denied"}', values: '0+600x20 12000x59'}
      - {series: 'supercluster_mesh_graph_dropped_total{job="dc1",instance="n1"}', values: '0x39 5x40'}
    promql_expr_test:
      - {eval_time: 9m, expr: *firing}
      - eval_time: 15m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="MeshCallsDenied"}', value: 1}
      - eval_time: 45m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="ServiceGraphIncomplete"}', value: 1}
      - {eval_time: 70m, expr: *firing}

  - name: watchers of keys are behind for twenty minutes
    interval: 1m
    input_series:
      - {series: 'supercluster_kv_slow_watchers{job="dc1",instance="n1"}', values: '3x20 0x10'}
    promql_expr_test:
      - {eval_time: 9m, expr: *firing}
      - eval_time: 12m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="KeyWatchersBehind"}', value: 1}
      - {eval_time: 25m, expr: *firing}

  - name: the source of a provider is down for ten minutes, and comes back empty
    interval: 1m
    input_series:
      - {series: 'supercluster_discovery_failing{job="dc1",instance="n1",discovery="old"}', values: '1x10 0x20'}
      - {series: 'supercluster_discovery_held_instances{job="dc1",instance="n1",discovery="old"}', values: '0x10 40x9 0x10'}
    promql_expr_test:
      - {eval_time: 3m, expr: *firing}
      - eval_time: 8m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="DiscoveryFailing"}', value: 1}
      - eval_time: 18m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="DiscoveryHoldingRemovals"}', value: 1}
      - {eval_time: 28m, expr: *firing}

  - name: the receiver of a webhook is down for twenty minutes, and is then told of a gap
    interval: 1m
    input_series:
      - {series: 'supercluster_webhook_failing_seconds{job="dc1",instance="n1",webhook="shop"}', values: '0+60x20 0x69'}
      - {series: 'supercluster_webhook_last_gap_time_seconds{job="dc1",instance="n1",webhook="shop"}', values: '0x20 1260x69'}
    promql_expr_test:
      - {eval_time: 9m, expr: *firing}
      - eval_time: 12m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="WebhookFailing"}', value: 1}
      - eval_time: 30m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="WebhookMissedChanges"}', value: 1}
      - {eval_time: 85m, expr: *firing}

  - name: a replica of the group stops, then a region is lost, then the majority
    interval: 1m
    input_series:
      - {series: 'supercluster_group_available{job="dc1",instance="n1"}', values: '1x29 0x9 1x10'}
      - {series: 'supercluster_group_available{job="dc1",instance="n2"}', values: '1x4 0x9 1x14 0x9 1x10'}
      - {series: 'supercluster_group_survives_loss{job="dc1",instance="n1"}', values: '1x19 0x19 1x10'}
      - {series: 'supercluster_federation_problems{job="dc1",instance="n1",code="survival-degraded"}', values: '_x20 1x9 stale'}
    promql_expr_test:
      - {eval_time: 8m, expr: *firing}
      - eval_time: 12m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="GroupReplicaUnavailable"}', value: 1}
      - {eval_time: 23m, expr: *firing}
      - eval_time: 27m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="GroupDegraded"}', value: 1}
      - eval_time: 38m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="GroupNoMajority"}', value: 1}
      - {eval_time: 42m, expr: *firing}
