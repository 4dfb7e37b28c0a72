kind: tenant
name: example
description: An example tenant
