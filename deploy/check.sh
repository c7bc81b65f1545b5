#!/usr/bin/env bash
# Validates the files in deploy/ and .github/ with their own parsers or linters. It installs Helm into .cache, and skips
# other tools that are not installed.
# Run it with make deploy-check. docs/operate/DEPLOYMENT.md describes the deployments.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
GO=${GO:-go}

have() { command -v "$1" >/dev/null || { echo "not installed, so not asked: $1"; return 1; }; }

for script in deploy/package/*.sh; do sh -n "$script"; done

# scripts/test-deps.sh installs these two, so CI must not go without them.
need() { [ -n "${REDOUBT_NEED_TOOLS:-}" ] || have "$1"; }
if need promtool; then
	(
		cd deploy/prometheus
		promtool check rules redoubt.rules.yml redoubt-proxy.rules.yml
		promtool check config --syntax-only prometheus.yml
		promtool test rules redoubt.test.yml redoubt.days.test.yml redoubt-proxy.test.yml
	)
fi
if need haproxy; then haproxy -c -f deploy/haproxy.cfg; fi

$GO run github.com/rhysd/actionlint/cmd/actionlint@v1.7.12 .github/workflows/*.yml

# A dependency with an unknown license must fail when it is added, and not at the next release.
deploy/notices.sh linux amd64 >/dev/null

if have systemd-analyze; then
	units=$(mktemp -d)
	for file in deploy/systemd/*.service; do
		# The binary and the users come with the package, so use placeholders here.
		unit=$units/${file##*/}
		sed -e 's,^ExecStart=/usr/bin/redoubt,ExecStart=/bin/true,' -e '/^Documentation=/d' "$file" >"$unit"
		systemd-analyze verify --man=no "$unit"
		# The exposure score runs from 0 (isolated) to 10 (root). A network service without a private root stays above 1.
		systemd-analyze security --offline=yes --threshold=20 "$unit" | tail -n 1
	done
	rm -r "$units"
fi

# A fresh clone needs Helm too, or a manifest that has fallen behind the chart would pass.
helm_prefix=$PWD/.cache/helm
PATH=$PATH:$helm_prefix/bin
if ! command -v helm >/dev/null && have micromamba; then
	micromamba create --quiet --yes --prefix "$helm_prefix" --override-channels --channel conda-forge kubernetes-helm=4.2.0
fi
manifest() {
	echo '# Three nodes in the namespace "default", made from deploy/helm/redoubt by "make deploy-check WRITE=1". First of all:'
	echo '#   kubectl create secret generic redoubt-secrets --from-literal=password=SECRET --from-literal=node-secret=ANOTHER'
	echo '# Each pod needs a host of its own. For a test on one host, or for pods that already share one, render the chart with'
	echo '# allowMajorityOnOneHost=true, or remove the label redoubt/own-host and the required podAntiAffinity below.'
	echo '# If a NetworkPolicy of yours covers the pods, remove the one below, which would open their client ports to all.'
	echo '# The nodes talk to each other in plain text. To encrypt that, render the chart with tls.peerSecret.'
	helm template redoubt deploy/helm/redoubt --namespace default --no-hooks --set existingSecret=redoubt-secrets |
		sed -e '/^# Source:/d' -e '/^$/d'
}
# The chart must find the proxies of the example, and each of their alerts must name the job that they are scraped in.
check_proxy_monitor() {
	local text label job=redoubt-proxy/default/redoubt
	text=$(helm template redoubt deploy/helm/redoubt --namespace default --show-only templates/monitoring.yaml \
		--set podMonitor.enabled=true,podMonitor.proxies.enabled=true)
	label=$(grep -A1 matchLabels <<<"$text" | grep -o 'redoubt-proxy: .*')
	grep -q "labels: .*$label" deploy/kubernetes/sidecar.yaml
	grep -q "{name: $(grep -o 'port: proxy.*' <<<"$text" | cut -d' ' -f2), containerPort" deploy/kubernetes/sidecar.yaml
	grep -q "targetLabel: job, replacement: $job}" <<<"$text"
	diff <(grep -oh 'alert: .*' deploy/prometheus/*.rules.yml | sort) <(grep -o 'alert: .*' <<<"$text" | sort)
	diff <(grep -o 'redoubt_proxy_[a-z_]*' deploy/prometheus/redoubt-proxy.rules.yml) \
		<(grep -o "redoubt_proxy_[a-z_]*{job=\"$job\"" <<<"$text" | cut -d'{' -f1)
	if need promtool; then promtool check rules <(sed -n '/^kind: PrometheusRule/,$p' <<<"$text" | sed '1,/^spec:/d'); fi
}
# Given a number, a pattern and values, checks that the chart's rendering has that many such lines.
renders() {
	local text count
	text=$(helm template redoubt deploy/helm/redoubt --set "existingSecret=secrets,$3")
	count=$(grep -c -- "$2" <<<"$text" || true)
	[ "$count" = "$1" ] || { echo "with $3, the chart has $count lines with '$2' instead of $1"; exit 1; }
}
# Only a value that says so gives up a safe default. The defaults of 1.2.0 do not, which --reuse-values passes on.
check_safe_defaults() {
	local old=valuesVersion=2,spread=preferred,networkPolicy=false values
	for values in shards=2 "shards=2,$old"; do
		renders 2 'own-host: required' "$values"
		renders 2 '^kind: NetworkPolicy' "$values"
		renders 0 'tls\.key' "$values"
	done
	renders 0 requiredDuringScheduling allowMajorityOnOneHost=true
	renders 0 '^kind: NetworkPolicy' "$old,allowAnyPodAtPeerPort=true"
	renders 0 '^kind: NetworkPolicy' networkPolicy=false
	renders 0 endPort networkPolicy=true
	renders 2 '"secretName":"mine"' tls.peerSecret=mine # for the nodes, and for the check of their settings
	renders 0 'kubernetes.io/tls' tls.peerSecret=mine
	renders 0 peer-tls tls.peerSecret=mine,tls.secret=certs
	renders 2 http-tls=yes tls.secret=certs
	renders 4 'scheme: \(HTTPS\|https\)' tls.secret=certs,podMonitor.enabled=true
	renders 0 'http-tls=yes\|scheme: \(HTTPS\|https\)' 'tls.secret=certs,podMonitor.enabled=true,config=http-tls no'
}
if [ "${1:-}" = -write ]; then
	text=$(manifest)
	echo "$text" >deploy/kubernetes/redoubt.yaml
elif have helm; then
	helm lint --strict --quiet deploy/helm/redoubt
	check_proxy_monitor
	check_safe_defaults
	manifest | diff deploy/kubernetes/redoubt.yaml - || { echo "make deploy-check WRITE=1 renders the manifest anew"; exit 1; }
fi

(cd deploy/check && $GO run . -dir ..)

shopt -s nullglob
for deb in dist/*.deb; do
	have lintian || break
	lintian --allow-root --fail-on error "$deb"
done
for rpm in dist/*.rpm; do
	have rpm || break
	rpm -qp --requires --scripts "$rpm" >/dev/null
	rpm -K --nosignature "$rpm"
done
if [ -f dist/SHA256SUMS ]; then
	(cd dist && sha256sum --quiet -c SHA256SUMS)
else
	echo "no packages in dist/: make release builds them"
fi
