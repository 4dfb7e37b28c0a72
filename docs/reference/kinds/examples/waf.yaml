kind: waf
name: edge
target: {kind: gateway, name: edge}
mode: block
paranoia: 2
threshold: 10
max_body: 262144 # 256 KiB
rules:
  - id: 1
    pattern: "(?i)^badbot/"
    in: header:user-agent
    action: block
exceptions:
  # Search terms may look like SQL.
  - tag: attack-sqli
    path: /search
    arg: q
timeout: 500ms
on_error: deny
# Policies for services and routes cannot change these settings.
locked: [mode, paranoia, threshold]
# Send each new version to 10% of the proxies first.
rollout:
  steps: [10, 50, 100]
  wait: 5m
  max_errors: 2
