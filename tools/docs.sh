#!/usr/bin/env bash
# Builds the manual as a static site with Zensical, and fails on a broken link or anchor. CONTRIBUTING.md describes the result.
set -euo pipefail
cd "$(dirname "$0")/.."
tools=.tools/docs work=.generate/docs
mermaid=@mermaid-js/tiny@12.4.0 # draws the diagrams; the theme would load it from another host

pins=$(cat tools/docs/requirements.txt && echo $mermaid)
if [ "$pins" != "$(cat $tools/pins 2>/dev/null)" ]; then
	python3 -m venv --clear $tools &&
		$tools/bin/pip install --quiet --disable-pip-version-check --only-binary :all: -r tools/docs/requirements.txt &&
		npm install --prefix $tools --ignore-scripts --no-audit --no-fund --loglevel=error $mermaid >/dev/null ||
		{ echo "make docs requires npm, and Python 3.15 or later with its venv module." >&2 && exit 1; }
	echo "$pins" >$tools/pins
fi

rm -rf $work
$tools/bin/python tools/docs/prepare.py $work
cp $tools/node_modules/@mermaid-js/tiny/dist/mermaid.tiny.js $work/pages
$tools/bin/zensical build --strict --config-file $work/mkdocs.yml
echo "To read the site at http://127.0.0.1:8000, run: python3 -m http.server -b 127.0.0.1 -d $work/site"
