kind: certificate
name: example
# Replace each PEM block with the contents of your certificate or key file.
chain: |
  -----BEGIN CERTIFICATE-----
  ...
  -----END CERTIFICATE-----
key: |
  -----BEGIN PRIVATE KEY-----
  ...
  -----END PRIVATE KEY-----
