kind: consumer
name: billing
plan: gold
keys:
  # Compute the hash of your own key with: printf %s KEY | sha256sum
  - name: production
    hash: sha256:5d1f0c7b9a3e48d2b6f1a0c4e7d9823b5a6c1e0f4d7b2a9c8e3f6051b4d7a2c9
  - name: migration
    hash: sha256:9b2e6f41c07d3a58e1f4b6092c7d5a3e8f10b4c6d2a7e9305f8c1b6d4a2e7f03
    expires: "2030-01-01T00:00:00Z"
