kind: webhook
name: deploys
url: https://hooks.example.com/events
kinds: [config, route]
prefix: shop/
# Generate your own: echo "whsec_$(openssl rand -base64 32)"
secret: whsec_cmVwbGFjZSB0aGlzIGV4YW1wbGUgc2VjcmV0ISEhISE=
