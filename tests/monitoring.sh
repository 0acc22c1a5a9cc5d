#!/usr/bin/env bash
# Checks the Prometheus rules and the queries of the Grafana dashboard with promtool, runs the rules' unit tests, and
# checks that both use only documented metrics.
#
# Usage: tests/monitoring.sh
#
# Without promtool on the PATH, it is unpacked from the distribution's package under
# ${XDG_CACHE_HOME:-~/.cache}/ipfs-kit-peers. If that is not possible, the script says why and exits 77.
source "$(dirname "$0")/harness/lib.sh"
cd "$(dirname "$0")/.."

rules=packaging/monitoring/prometheus-rules.yml
dashboard=packaging/monitoring/grafana-dashboard.json

# Needs no root and changes no system file. Up to Debian 12, the tool is part of the package prometheus.
unpack_promtool() ( # DIRECTORY
  command -v apt-get >/dev/null && mkdir -p "$1" && cd "$1" && exec 9>lock && flock 9 || exit
  [ ! -e installed ] || exit 0
  rm -f ./*.deb
  apt-get download --quiet=2 promtool 2>/dev/null || apt-get download --quiet=2 prometheus || exit
  dpkg-deb --fsys-tarfile ./*.deb | tar --extract ./usr/bin/promtool && rm ./*.deb && touch installed
)

need_command python3
if ! command -v promtool >/dev/null; then
  cached=$peers_cache/promtool
  unpack_promtool "$cached" || skip "promtool is not installed, and apt could not download it"
  PATH=$PATH:$cached/usr/bin
fi

promtool check rules "$rules"
promtool test rules tests/monitoring-rules.yml

# promtool parses queries only as parts of rules.
queries=$(mktemp)
trap 'rm -f "$queries"' EXIT
python3 - "$dashboard" >"$queries" <<'PYTHON'
import json, sys

targets = [target for panel in json.load(open(sys.argv[1]))["panels"] for target in panel["targets"]]
exprs = [target["expr"].replace("$__rate_interval", "5m") for target in targets]
rules = [{"record": f"query_{number}", "expr": expr} for number, expr in enumerate(exprs)]
json.dump({"groups": [{"name": "dashboard", "rules": rules}]}, sys.stdout)
PYTHON
promtool check rules "$queries"

for metric in $(grep -ohE '\b(ipfs_kit|process)_[a-z_]+' "$rules" "$dashboard" | sort -u); do
  grep -qF "\`${metric#ipfs_kit_}\`" docs/guides/monitoring.md || { echo "$metric is not in docs/guides/monitoring.md" >&2; exit 1; }
done
