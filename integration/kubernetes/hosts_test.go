//go:build kubernetes && linux

package kubernetes

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// These tests follow "Hosts" in docs/operate/KUBERNETES.md.

// useHosts leaves the scheduler the first n hosts.
func (r *release) useHosts(n int) {
	r.Helper()
	for i, host := range r.hosts {
		r.cordon(host, i >= n)
	}
}

// checkOwnHosts checks whether the first shard's pods demand a host each.
func (r *release) checkOwnHosts(want bool) {
	r.Helper()
	const path = "{.spec.template.spec.affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution[*].topologyKey}"
	if got := r.kubectl("get statefulset db -o jsonpath=" + path); (got == hostLabel) != want {
		r.Errorf("the pods must differ in %q", got)
	}
}

// awaitUnschedulable waits until the scheduler has refused n pods for the given reason.
func (r *release) awaitUnschedulable(n int, reason string) {
	r.Helper()
	r.await("pods stay pending because of "+reason, func() error {
		out := r.kubectl(`get pods -o jsonpath={..conditions[?(@.reason=="Unschedulable")].message}`)
		return expect(strings.Count(out, reason) == n, "the scheduler says %q", out)
	})
}

// startHostChecks plays the start of a sync by Argo CD.
func (r *release) startHostChecks(values ...string) {
	r.Helper()
	r.kubectl("delete jobs --all --cascade=foreground")
	r.apply(r.output(r.tool("helm", "template db "+chart+" --show-only templates/hosts.yaml", setFlags(values)...)))
}

func TestOneHost(t *testing.T) {
	r := newRelease(t)
	r.useHosts(1)
	r.install("storage.className=local")
	r.awaitUnschedulable(2, "anti-affinity")
	r.upgrade("allowMajorityOnOneHost=true")
	r.awaitHealthy(3)
	r.awaitOK("db-0", "SET", "k", "kept")

	// Now only the claims tell where the volumes are.
	r.uninstall("db")
	r.useHosts(3)
	r.install("storage.className=local")
	r.awaitHealthy(3)
	r.checkOwnHosts(false)
	r.awaitReply(r.serviceAddr(), "kept", "GET", "k")
}

// Two of three local volumes share a host, until the operator moves one.
func TestUpgradeOnSharedHost(t *testing.T) {
	const warning = "may share a host"
	r := newRelease(t)
	r.useHosts(2)
	values := "password=one,storage.className=local"
	r.installEarlier(release120, values)
	r.useHosts(3)
	l := r.startLoad(false)

	r.helm("upgrade db " + chart + " --reset-values --set image.tag=1," + values)
	r.awaitHealthy(3)
	r.checkOwnHosts(false)
	kept := r.keepsPods()
	r.upgrade()
	testenv.Contains(t, r.output(r.tool("helm", "get notes db")), warning)
	kept()

	taken := map[string]bool{}
	for name, p := range r.pods() {
		if taken[p.Spec.NodeName] {
			r.replacePod(name, func() { r.kubectl("delete pvc/data-" + name + " pod/" + name) })
		}
		taken[p.Spec.NodeName] = true
	}
	r.awaitHealthy(3)
	r.upgrade()
	r.awaitHealthy(3)
	r.checkOwnHosts(true)
	if notes := r.output(r.tool("helm", "get notes db")); strings.Contains(notes, warning) {
		t.Errorf("the notes still warn:\n%s", notes)
	}
	l.finish()
}

// A rendered chart cannot exempt pods that share a host. Its hooks stop Argo CD, and kubectl costs only one pod.
func TestRenderedUpgradeOnSharedHost(t *testing.T) {
	r := newRelease(t)
	values := []string{"password=one", "nodeSecret=two", "storage.className=local"}
	r.useHosts(1)
	r.startHostChecks("shards=2") // Argo CD runs the hooks before an installation too.
	r.awaitJobs("--all")
	earlier := "template db " + filepath.Join(tools, release120, "chart") + " --no-hooks --set image.tag=" + release120
	r.apply(r.output(r.tool("helm", earlier, setFlags(values)...)))
	r.awaitHealthy(3)
	l := r.startLedger(false)

	r.useHosts(3)
	r.startHostChecks()
	r.awaitUnschedulable(2, "topology spread")
	r.kubectl("delete jobs --all --cascade=foreground")

	r.apply(r.output(r.tool("helm", "template db "+chart+" --no-hooks", setFlags(values)...)))
	r.awaitUnschedulable(1, "anti-affinity")
	l.awaitWrites(40)
	r.apply(r.render(append(values, "allowMajorityOnOneHost=true")...))
	r.awaitHealthy(3)
	l.stop()
	l.running.Wait()
	l.checkLedger()
}

// The hooks let pods pass that are apart, whatever other shards do on their hosts.
func TestRenderedUpgradeOnOwnHosts(t *testing.T) {
	r := newRelease(t)
	r.useHosts(2)
	r.apply(r.output(r.tool("helm", "template db "+filepath.Join(tools, release120, "chart")+
		" --no-hooks --set spread=required,nodes=2,shards=2,image.tag="+release120)))
	r.awaitHealthy(2, "db-shard2")
	r.startHostChecks("nodes=3", "shards=2") // The pod db-2 is yet to come.
	r.awaitJobs("--all")
}
