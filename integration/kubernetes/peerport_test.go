//go:build kubernetes && linux

package kubernetes

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// These tests follow "The peer port" in docs/operate/KUBERNETES.md. Nothing here enforces a NetworkPolicy.

func (r *release) awaitPeerTLS() {
	r.Helper()
	for name := range r.pods() {
		r.awaitLog(name, "the peer port refuses plain text")
	}
}

// keepsPeerCertificate returns a function that checks that the Secret db-peer-tls is still the same.
func (r *release) keepsPeerCertificate() func() {
	r.Helper()
	before, err := readSecret(r.namespace, "db-peer-tls")
	r.must(err)
	return func() {
		r.Helper()
		if now, err := readSecret(r.namespace, "db-peer-tls"); !maps.Equal(now, before) {
			r.Errorf("the certificate of the peer port has been replaced: %v", err)
		}
	}
}

func (r *release) checkPolicies(want string) {
	r.Helper()
	if got := r.kubectl("get networkpolicies -o jsonpath={.items[*].metadata.name}"); got != want {
		r.Errorf("the policies are %q, want %q", got, want)
	}
}

// Policies add up, so the chart's would open the ports that one of the user's keeps closed.
func TestPolicyOpensNothing(t *testing.T) {
	r := newRelease(t)
	r.install("nodes=0")
	r.checkPolicies("db-peer-port")
	const upgrade = upgradeLine + " --no-hooks"
	for spec, covers := range map[string]bool{
		`podSelector: {}`:                        true,
		`podSelector: {}, policyTypes: [Egress]`: false,

		`podSelector: {matchLabels: {app.kubernetes.io/instance: db}}`:    true,
		`podSelector: {matchLabels: {app.kubernetes.io/instance: other}}`: false,

		`podSelector: {matchExpressions: [{key: app.kubernetes.io/name, operator: In, values: [redoubt]}]}`:    true,
		`podSelector: {matchExpressions: [{key: app.kubernetes.io/name, operator: NotIn, values: [redoubt]}]}`: false,

		`podSelector: {matchExpressions: [{key: team, operator: DoesNotExist}]}`: true,
		`podSelector: {matchExpressions: [{key: team, operator: Exists}]}`:       false,
	} {
		r.apply(fmt.Sprintf("apiVersion: networking.k8s.io/v1\nkind: NetworkPolicy\nmetadata: {name: db}\nspec: {%s}", spec))
		r.helm(upgrade)
		t.Log(spec)
		r.checkPolicies(map[bool]string{true: "db", false: "db db-peer-port"}[covers])
		r.kubectl("delete networkpolicy db")
	}
	r.helm(upgrade + " --set networkPolicy=true")
	r.checkPolicies("db")
	r.helm(upgrade + " --set networkPolicy=auto,shards=2")
	r.checkPolicies("db-peer-port db-shard2-peer-port")
	r.helm(upgrade + " --set allowAnyPodAtPeerPort=true")
	r.checkPolicies("")
}

// Without its hooks Helm makes no certificate, and the pods must start all the same. A rendered chart names one.
func TestPeerCertificateComesLater(t *testing.T) {
	r := newRelease(t)
	r.helm("install db " + chart + " --no-hooks --set password=one,nodeSecret=two")
	r.awaitHealthy(3)
	l := r.startLoad(false)
	out, _ := r.tool("kubectl", "exec db-0 -- /redoubt cluster check --strict").CombinedOutput() // It must fail.
	testenv.Contains(t, string(out), "in plain text")
	r.upgrade()
	keptCertificate := r.keepsPeerCertificate()

	manifest := r.render("password=one", "nodeSecret=two", "tls.peerSecret=db-peer-tls")
	if strings.Contains(manifest, "tls.key:") {
		t.Error("the rendered chart has a key")
	}
	r.apply(manifest)
	r.awaitHealthy(3)
	r.awaitPeerTLS()
	r.kubectl("exec db-0 -- /redoubt cluster check --strict --patience=1m")
	keptCertificate()
	l.finish()
}
