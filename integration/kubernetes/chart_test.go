//go:build kubernetes && linux

package kubernetes

import (
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/testkit/testcert"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestInstall(t *testing.T) {
	r := newRelease(t)
	r.helm("install db " + chart + " --set image.repository=mine --wait")
	r.awaitHealthy(3)
	r.checkZones(1)
	r.checkOwnHosts(true)
	r.awaitPeerTLS()
	keptCertificate := r.keepsPeerCertificate()
	l := r.startLoad(false)
	for name := range r.pods() {
		r.awaitOK(name, "SET", "k", name)
	}

	generated, err := readSecret(r.namespace, "db")
	r.must(err)
	kept := r.keepsPods()
	r.helm("upgrade db " + chart + " --reset-values --set image.repository=mine")
	if now, _ := readSecret(r.namespace, "db"); !maps.Equal(now, generated) || now["password"] == now["node-secret"] {
		t.Errorf("the generated secrets were %v, and are %v", generated, now)
	}
	r.refused("replicas", "replicas=5")
	r.refused("/nodes", "nodes=three")
	r.refused("maxmemroy", "config=maxmemroy 1gb")
	r.refused("unknown flag", "image.tag="+release030)
	r.upgrade() // Otherwise helm test takes the image of the revision that has failed.
	kept()
	l.finish()

	// No pod waits for a majority that will not come back, and the claims outlive the release.
	r.uninstall("db")
	r.install()
	r.awaitHealthy(3)
	r.checkOwnHosts(true)
	keptCertificate()
	l.checkLedger()
}

// checkZones checks that the nodes know their zones, and that none has more than most of them.
func (r *release) checkZones(most int) {
	r.Helper()
	st, err := r.status("db-0")
	r.must(err)
	inZone, pods := map[string]int{}, r.pods()
	for _, m := range st.Members {
		inZone[m.Zone]++
		if m.Zone != zoneOf(pods[m.ID].Spec.NodeName) {
			r.Errorf("%s runs on %s, and reports the zone %q", m.ID, pods[m.ID].Spec.NodeName, m.Zone)
		}
	}
	if slices.Max(slices.Collect(maps.Values(inZone))) > most {
		r.Errorf("pods by zone: %v", inZone)
	}
}

func TestScale(t *testing.T) {
	r := newRelease(t)
	r.install()
	r.awaitHealthy(3)
	l, kept := r.startLoad(false), r.keepsPods()
	for _, n := range []int{5, 3, 5} { // The second time, two pods find the claims of removed members.
		r.upgrade(fmt.Sprint("nodes=", n))
		r.awaitHealthy(n)
		r.checkZones((n + 2) / 3)
	}
	kept()
	// The controller deletes four of five pods at once, the leader among them.
	r.awaitOK("db-4", "REPLICAOF", "NO", "ONE")
	for _, n := range []int{1, 3} {
		r.upgrade(fmt.Sprint("nodes=", n))
		r.awaitHealthy(n)
	}
	l.finish()
}

func TestShards(t *testing.T) {
	r := newRelease(t)
	r.install("networkPolicy=true", "backup.schedule=0 3 * * *", "backup.claim=backups")
	r.awaitHealthy(3)
	l, kept := r.startLoad(true), r.keepsPods()
	for _, more := range [][]string{{"db-shard2", "db-shard3"}, {"db-shard2"}, {}, {"db-shard2"}} {
		r.helm(upgradeLine+" --wait --wait-for-jobs", "--set", fmt.Sprint("shards=", 1+len(more)))
		r.awaitHealthy(3, more...)
		l.awaitWrites(100)
		r.checkObjects(append(more, "db"))
		if _, err := r.command(r.serviceAddr(), "MSET", "a", "1", "b", "2"); (err == nil) != (len(more) == 0) {
			t.Errorf("with the further shards %v, MSET of two slots: %v", more, err)
		}
	}
	kept()

	// Without its hooks, Helm cannot empty a shard, and so it must not delete it.
	kept = r.keepsPods()
	r.helm(upgradeLine + " --no-hooks --set shards=1")
	l.awaitWrites(40)
	kept()
	r.helm(upgradeLine + " --wait --wait-for-jobs --set shards=2")
	l.finish()
}

// A shard that has never joined is deleted only when nothing can put keys into it, and nobody has.
func TestShardThatNeverJoined(t *testing.T) {
	r := newRelease(t)
	r.install()
	r.awaitHealthy(3)
	l := r.startLoad(false)
	for _, host := range r.hosts {
		r.cordon(host, true)
	}
	r.helm(upgradeLine + " --no-hooks --set shards=2")
	r.refused("may still move slots", "shards=1")
	jobs := "/apis/batch/v1/namespaces/" + r.namespace + "/jobs"
	r.must(api.do(http.MethodDelete, jobs+"?propagationPolicy=Background", nil))
	r.await("the Job's pod is gone", func() error {
		all, err := get[list[pod]](core(r.namespace, "pods?labelSelector=job-name"))
		return errors.Join(err, expect(len(all.Items) == 0, "it is not"))
	})
	for _, host := range r.hosts {
		r.cordon(host, false)
	}
	r.awaitHealthy(3, "db-shard2")
	r.awaitOK("db-shard2-0", "SET", "stray", "v")
	r.refused("but has 1 key", "shards=1")
	r.awaitOK("db-shard2-0", "DEL", "stray")
	r.upgrade("shards=1")
	r.awaitHealthy(3)
	l.finish()
}

// checkObjects checks that each shard has keys and a budget for its own pods alone, and that no other has left objects.
func (r *release) checkObjects(shards []string) {
	r.Helper()
	for _, shard := range shards {
		r.await(shard+" has keys and its own budget", func() error {
			path := "/apis/policy/v1/namespaces/" + r.namespace + "/poddisruptionbudgets/" + shard
			budget, err := get[struct{ Status struct{ ExpectedPods int } }](path)
			keys, keysErr := r.command(r.podAddr(shard+"-0"), "DBSIZE")
			right := budget.Status.ExpectedPods == 3 && keys.Int > 0
			return errors.Join(err, keysErr, expect(right, "%+v, %+v", budget, keys))
		})
	}
	type named struct{ Metadata struct{ Name string } }
	for path, each := range map[string]int{
		"/api/v1/%s/persistentvolumeclaims": 3, "/api/v1/%s/services": 2, "/api/v1/%s/configmaps": 1,
		"/apis/apps/v1/%s/statefulsets": 1, "/apis/policy/v1/%s/poddisruptionbudgets": 1,
		"/apis/networking.k8s.io/v1/%s/networkpolicies": 1,
	} {
		r.await("only these shards have "+filepath.Base(path), func() error {
			all, err := get[list[named]](fmt.Sprintf(path, "namespaces/"+r.namespace))
			return errors.Join(err, expect(len(all.Items) == each*len(shards), "%v have %v", shards, all.Items))
		})
	}
}

func TestUpgrade(t *testing.T) {
	r := newRelease(t)
	r.install()
	r.awaitHealthy(3)
	l, majority := r.startLoad(false), r.keepsMajority(2)
	r.upgrade("image.tag=2")
	r.awaitHealthy(3)

	host := r.pods()["db-0"].Spec.NodeName
	r.setPower(false, host)
	r.await("db-0 is not ready", func() error { return expect(!r.pods()["db-0"].ready(), "it is") })
	r.refused("would take the majority away because these are not ready: db-0", "image.tag=3")
	r.refused("would have no majority because these pods are not ready: db-0", "nodes=1")

	// Without that check, as in a rollback, the controller deletes db-2.
	r.upgrade("image.tag=3", "force=true")
	r.awaitLog("db-2", "not available: db-0")
	r.refused("maxmemroy", "config=maxmemroy 1gb") // --reuse-values keeps force, which must count only once.
	r.helm("rollback db 1")
	l.awaitWrites(300)
	r.setPower(true, host)
	r.awaitHealthy(3)
	majority()
	l.finish()
}

func TestPasswords(t *testing.T) {
	r := newRelease(t)
	r.install("password=one")
	r.awaitHealthy(3)
	l, kept := r.startLoad(false), r.keepsPods()
	// The new pods have the new secrets from the start, and the others get them later.
	r.upgrade("password=two", "nodeSecret=three", "nodes=5")
	r.awaitHealthy(5)
	r.awaitPassword("one", "two")
	kept()
	r.restartLeader(5)
	l.finish()
}

func (r *release) awaitPassword(old, current string) {
	r.Helper()
	for name := range r.pods() {
		r.await(name+" takes only the new password", func() error {
			nc, err := r.dialWith(r.Context(), r.podAddr(name), current)
			if err != nil {
				return err
			}
			_, err = r.dialWith(r.Context(), r.podAddr(name), old)
			denied := err != nil && strings.Contains(err.Error(), "WRONGPASS")
			return errors.Join(nc.Close(), expect(denied, "the old one: %v", err))
		})
	}
}

// restartLeader makes the nodes open new connections to each other.
func (r *release) restartLeader(nodes int) {
	r.Helper()
	name := r.leader()
	r.replacePod(name, func() { r.delete("pods/" + name) })
	r.awaitHealthy(nodes)
}

// The user keeps the Secrets, and Helm never hears of their changes.
func TestCertificate(t *testing.T) {
	r := newRelease(t)
	ca := testcert.SelfSigned(t, "authority", 24*time.Hour)
	issue := func() *testcert.Cert {
		domain, dir := "."+r.namespace+".svc.cluster.local", t.TempDir()
		leaf := ca.IssueFor("db"+domain, "db-nodes"+domain, "*.db-nodes"+domain)
		cert, key := leaf.Write(filepath.Join(dir, "tls.crt"), filepath.Join(dir, "tls.key"))
		authority, _ := ca.Write(filepath.Join(dir, "ca.crt"), filepath.Join(dir, "ca.key"))
		r.putSecret("certs", map[string]string{
			"tls.crt": testenv.ReadText(t, cert), "tls.key": testenv.ReadText(t, key),
			"ca.crt": testenv.ReadText(t, authority),
		})
		return leaf
	}
	issue()
	r.secret = "mine"
	r.putSecret("mine", map[string]string{"password": "one", "node-secret": "two"})
	r.trust.Store(&tls.Config{RootCAs: ca.Pool()})
	r.install("tls.secret=certs", "existingSecret=mine")
	r.awaitHealthy(3)
	l, kept := r.startLoad(false), r.keepsPods()

	renewed := issue()
	r.putSecret("mine", map[string]string{"password": "three"})
	r.trust.Store(&tls.Config{RootCAs: ca.Pool(), VerifyConnection: func(s tls.ConnectionState) error {
		return expect(s.PeerCertificates[0].Equal(renewed.Leaf), "the certificate is the old one")
	}})
	r.awaitPassword("one", "three")
	kept()
	r.kubectl("exec db-0 -- /redoubt cluster check --patience=1m --tls --cacert=/tls/ca.crt --addr=" + r.podAddr("db-0"))
	r.restartLeader(3)
	l.finish()
}
