kind: flag
name: checkout
description: The new checkout page.
variants: {"on": true, "off": false}
default_variant: "off"
rules:
  - name: staff
    when:
      - {attribute: email, ends_with: ["@example.com"]}
    variant: "on"
  - name: rollout
    when:
      - {attribute: country, in: [DE, FR]}
      - {attribute: app.version, version_at_least: "2.1"}
    split:
      - {variant: "on", percent: 10}
      - {variant: "off", percent: 90}
