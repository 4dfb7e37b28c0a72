kind: route
name: example
hosts: [www.example.com]
service: web
