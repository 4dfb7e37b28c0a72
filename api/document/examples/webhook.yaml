kind: webhook
name: example
url: https://hooks.example.com/supercluster
kinds: [config]
# Replace the placeholder with "whsec_" and the output of `openssl rand -base64 32`.
secret: whsec_...
