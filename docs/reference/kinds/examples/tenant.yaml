kind: tenant
name: acme
description: Acme Corporation
