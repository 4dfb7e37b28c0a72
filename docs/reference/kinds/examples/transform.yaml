kind: transform
name: shop-api
target: {kind: route, name: shop-api}
request:
  headers:
    remove: [x-debug]
    set: {x-environment: production}
response:
  headers:
    remove: [x-powered-by]
    add: {cache-control: no-store}
  body:
    drop: [users.password_hash]
    rename: {users.mail: email}
cors:
  origins: ["https://shop.example", "https://*.shop.example"]
  methods: [GET, POST, PUT, DELETE]
  headers: [authorization, content-type]
  credentials: true
  max_age: 1h
compress:
  with: [zstd, brotli, gzip]
  min_size: 2048
lua: |
  function envoy_on_response(handle)
    handle:headers():add("x-served-by", "edge")
  end
