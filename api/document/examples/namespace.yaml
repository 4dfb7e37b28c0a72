kind: namespace
name: example
description: An example namespace
