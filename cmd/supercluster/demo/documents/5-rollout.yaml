# Try a shorter timeout for the catalog
kind: resilience
name: catalog
target: {kind: service, name: catalog}
balance: {policy: least_request}
timeouts: {total: 1500ms}
rollout: {steps: [50, 100], wait: 1h, max_errors: 10}
