#!/usr/bin/env bash
# Builds, checks and tests the web UI. ui/README.md describes the make targets that call this script.
#
#   tools/ui.sh install|build|check|test|bench|screenshots
set -euo pipefail
cd "$(dirname "$0")/../ui"

if ! command -v npm >/dev/null; then
	echo "The web UI is built and tested with Node.js 26 or later. Install it from https://nodejs.org." >&2
	exit 1
fi
[ node_modules/.package-lock.json -nt package-lock.json ] || npm ci --no-audit --no-fund --loglevel=error

case "${1:-}" in
install) ;;
build) npm run --silent build ;;
check)
	npx prettier --check --log-level warn .
	npm run --silent lint
	npm run --silent check
	npx vite build --logLevel warn --outDir .build
	diff -r -q .build dist || { echo "ui/dist differs from its source: run make ui, and commit the result" >&2 && exit 1; }
	;;
test) npm test --silent -- ${SHORT:+--grep-invert @long} ;;
bench) npx playwright test --config bench/playwright.config.ts ;;
screenshots) npx playwright test --config playwright.screenshots.ts ;;
*) echo "usage: tools/ui.sh install|build|check|test|bench|screenshots" >&2 && exit 2 ;;
esac
