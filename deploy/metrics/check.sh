#!/usr/bin/env bash
# Validates the alert rules and their tests, the Prometheus configuration, every dashboard query,
# and the metrics that a node serves at URL. Needs promtool and python3.
set -euo pipefail
if (($# != 1)); then
  echo "usage: check.sh URL, for example http://127.0.0.1:8080/metrics" >&2
  exit 2
fi
cd "$(dirname "${BASH_SOURCE[0]}")"
queries="$(mktemp)"
trap 'rm -f "$queries"' EXIT

promtool check rules rules.yml
promtool test rules rules_test.yml
promtool check config --syntax-only prometheus.yml

# Each dashboard query is validated by wrapping it in a recording rule.
python3 - ./*.json > "$queries" <<'PYTHON'
import json, sys
rules = []
for path in sys.argv[1:]:
    with open(path) as file:
        panels = json.load(file)["panels"]
    for panel in panels:
        for target in panel.get("targets", []):
            query = target["expr"].replace("$__rate_interval", "1m").replace("$instance", "a")
            rules.append({"record": f"query_{len(rules)}", "expr": query})
assert len(rules) > 40, "expected more than 40 dashboard queries"
print(json.dumps({"groups": [{"name": "dashboards", "rules": rules}]}))
PYTHON
promtool check rules "$queries"

curl --fail --silent --show-error "$1" | promtool check metrics
echo "metrics: $1 is valid"
