ignore_port_in_host_matching: true
internal_only_headers:
- verified-consumer
- verified_consumer
- verified-plan
- verified_plan
- verified-subject
- verified_subject
- verified-claims
- verified_claims
name: edge.default.hosts
vhds:
  config_source:
    ads: {}
    resource_api_version: V3
