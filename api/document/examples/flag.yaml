kind: flag
name: example
variants: {"on": true, "off": false}
default_variant: "off"
rules:
  - when:
      - {attribute: plan, in: [beta]}
    variant: "on"
