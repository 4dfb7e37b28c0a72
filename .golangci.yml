version: "2"

run:
  tests: true

linters:
  default: standard
  # `make lint` runs these three separately, on old code as well.
  disable: [govet, staticcheck, unused]
  enable: [copyloopvar, durationcheck, errorlint, misspell, unconvert]
  exclusions:
    generated: strict
    presets: [std-error-handling] # errors of Close, Flush and Print need no check

issues:
  # Only lines that were added or changed after release 0.2.0. Do not move this with a release.
  new-from-rev: 810831a
  max-issues-per-linter: 0
  max-same-issues: 0
