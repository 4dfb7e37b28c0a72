kind: namespace
tenant: default
name: blog
description: Services and routes of the company blog
