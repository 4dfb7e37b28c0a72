# Try the new checkout with staff and 10% of the customers
kind: flag
name: new-checkout
description: The one-page checkout.
variants: {"on": true, "off": false}
default_variant: "off"
rules:
  - name: staff
    when: [{attribute: email, ends_with: ["@example.com"]}]
    variant: "on"
  - name: rollout
    split: [{variant: "on", percent: 10}, {variant: "off", percent: 90}]
---
kind: flag
name: recommendations
description: Product recommendations. Turn them off to shed load.
variants: {"on": true, "off": false}
default_variant: "on"
---
kind: flag
name: search.page-size
description: The number of search results on a page.
variants: {small: 20, large: 50}
default_variant: small
rules:
  - name: desktop
    when: [{attribute: device, in: [desktop]}]
    variant: large
