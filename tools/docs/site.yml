# Zensical's settings. prepare.py adds the navigation.
site_name: SuperCluster
docs_dir: pages
site_dir: site
use_directory_urls: false
validation:
  invalid_links: true
  invalid_link_anchors: true
extra_javascript: [mermaid.tiny.js]
theme:
  font: false # the default fonts come from another host
  features: [content.code.copy, navigation.footer, navigation.indexes, navigation.path, navigation.prune, search.highlight]
  palette:
    - {media: "(prefers-color-scheme: light)", scheme: default}
    - {media: "(prefers-color-scheme: dark)", scheme: slate}
# Only the syntax that GitHub renders too.
markdown_extensions:
  - tables
  - sane_lists
  - toc:
      permalink: true
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}} # as on GitHub, except for repeated headings
  - pymdownx.highlight
  - pymdownx.superfences:
      custom_fences:
        - {name: mermaid, class: mermaid, format: !!python/name:pymdownx.superfences.fence_code_format }
