kind: gateway
name: edge
# Required here because the proxies receive the private key of the certificate "shop".
proxies: [edge-1, edge-2]
listeners:
  - name: http
    port: 80
    redirect_https: true
  - name: https
    port: 443
    protocol: https
    http3: true
    trusted_hops: 1
    certificates:
      - certificate: shop
      - certificate: /etc/envoy/blog.pem
        key: /etc/envoy/blog.key
  - name: postgres
    port: 5432
    protocol: tcp
    forward:
      - service: postgres
  - name: mail
    port: 993
    protocol: passthrough
    forward:
      - hosts: [mail.example]
        service: mail
serves:
  # The routes in the namespace "blog" serve these hosts.
  - namespace: blog
    hosts: [blog.example, "*.blog.example"]
