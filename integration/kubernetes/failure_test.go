//go:build kubernetes && linux

package kubernetes

import (
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestDrain(t *testing.T) {
	r := newRelease(t)
	r.install()
	r.awaitHealthy(3)
	l, majority := r.startLoad(false), r.keepsMajority(2)
	order := []string{"db-0", "db-1", "db-2"}
	first := slices.Index(order, r.leader())
	order[0], order[first] = order[first], order[0]
	for i, name := range order {
		host := r.pods()[name].Spec.NodeName
		r.cordon(host, true)
		r.replacePod(name, func() {
			r.await(name+" may be evicted", func() error { return r.evict(name) })
			if i > 0 {
				return
			}
			if e, ok := errors.AsType[*apiError](r.evict(order[1])); !ok || e.code != http.StatusTooManyRequests {
				t.Errorf("a second eviction at the same time: %v", e)
			}
		})
	}
	r.awaitHealthy(3)

	// A deletion does not ask the disruption budget.
	r.replacePod("db-1", func() { r.replacePod("db-2", func() { r.delete("pods/db-1", "pods/db-2") }) })
	r.awaitHealthy(3)
	majority()
	l.finish()
}

// evict asks as kubectl drain does.
func (r *release) evict(name string) error {
	return api.do(http.MethodPost, core(r.namespace, "pods/"+name+"/eviction"),
		object{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": object{"name": name}})
}

func TestDeadHost(t *testing.T) {
	r := newRelease(t)
	r.install()
	r.awaitHealthy(3)
	l, name := r.startLoad(false), r.leader()
	host := r.pods()[name].Spec.NodeName
	r.setPower(false, host)
	l.awaitWrites(100)
	// A cloud deletes the Node of a machine that is gone. Only then does Kubernetes give up on the pod.
	r.replacePod(name, func() { r.must(api.do(http.MethodDelete, "/api/v1/nodes/"+host, nil)) })
	r.awaitHealthy(3)
	l.finish()
}

func TestLostZone(t *testing.T) {
	r := newRelease(t)
	// With one host in zone c, the others get two pods each.
	const zone = "a"
	r.cordon(r.namespace+"-c2", true)
	r.install("nodes=5", "zones.spread=required", "zones.leaders={"+zone+"}")
	r.awaitHealthy(5)
	r.checkZones(2)
	l := r.startLoad(false)
	var lost []string
	for name, p := range r.pods() {
		if zoneOf(p.Spec.NodeName) == zone {
			lost = append(lost, name)
		}
	}
	r.await("the leader is in zone "+zone, func() error {
		st, err := r.status("db-0")
		return errors.Join(err, expect(slices.Contains(lost, st.LeaderID), "%+v", st))
	})
	machines := []string{r.namespace + "-" + zone + "1", r.namespace + "-" + zone + "2"}
	r.setPower(false, machines...)
	l.awaitWrites(100)
	r.setPower(true, machines...)
	r.awaitHealthy(5)

	// The zone does not come back. A volume cannot leave its zone, so someone has to give it up.
	r.setPower(false, machines...)
	l.awaitWrites(100)
	for _, suffix := range []string{"-d1", "-d2"} {
		r.hosts = append(r.hosts, r.namespace+suffix)
		r.must(hosts.addHost(r.namespace+suffix, r.namespace))
	}
	for _, host := range machines {
		r.must(api.do(http.MethodDelete, "/api/v1/nodes/"+host, nil))
	}
	for _, name := range lost {
		r.loseVolume(name)
	}
	r.awaitHealthy(5)
	r.checkZones(2)
	l.finish()
}

// loseVolume deletes a pod with its claim.
func (r *release) loseVolume(name string) {
	r.Helper()
	r.replacePod(name, func() { r.delete("persistentvolumeclaims/data-"+name, "pods/"+name+"?gracePeriodSeconds=0") })
}

// harmVolumes cuts the power of some pods, changes their volumes, and starts them again.
func (r *release) harmVolumes(harm func(dir string), names ...string) {
	r.Helper()
	var machines []string
	for _, name := range names {
		machines = append(machines, r.pods()[name].Spec.NodeName)
	}
	r.setPower(false, machines...)
	for _, name := range names {
		r.await(name+" is down", func() error { return expect(!r.pods()[name].ready(), "it is ready") })
		dir, err := claimDir(r.namespace, "data-"+name)
		r.must(err)
		harm(dir)
	}
	r.setPower(true, machines...)
}

func TestLostVolume(t *testing.T) {
	r := newRelease(t)
	r.install()
	r.awaitHealthy(3)
	l := r.startLoad(false)
	r.loseVolume(r.leader())
	r.awaitHealthy(3)
	r.harmVolumes(func(dir string) { testenv.FlipBit(t, filepath.Join(dir, "identity"), "db-0") }, "db-0")
	r.awaitLog("db-0", "removed its old data")
	r.awaitHealthy(3)
	l.finish()

	// The survivor of three may lack acknowledged writes, so nothing repairs this or starts a new cluster.
	before, err := r.status("db-2")
	r.must(err)
	r.harmVolumes(func(dir string) { r.must(emptyDir(dir)) }, "db-0", "db-1")
	for _, name := range []string{"db-0", "db-1"} {
		r.awaitLog(name, "its cluster has no leader")
		if st, err := r.status(name); err != nil || len(st.Members) > 0 {
			t.Errorf("%s: %+v, %v", name, st, err)
		}
	}
	after, err := r.status("db-2")
	if err != nil || after.ClusterID != before.ClusterID || len(after.Members) != 3 || after.LeaderID != "" {
		t.Errorf("the survivor: %+v, %v", after, err)
	}
	if _, err := r.command(r.podAddr("db-2"), "SET", "k", "v"); err == nil || strings.Contains(err.Error(), "UNKNOWN") {
		t.Errorf("a write at the survivor: %v", err)
	}

	// The recipe of the manual. The survivor had every write, because the clients had stopped.
	testenv.Contains(t, r.kubectl("exec db-2 -- /redoubt cluster recover --dry-run"), "db-2")
	r.kubectl("exec db-2 -- /redoubt cluster recover --yes")
	r.awaitHealthy(3)
	l.checkLedger()
}

func emptyDir(dir string) error {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		err = errors.Join(err, os.RemoveAll(filepath.Join(dir, e.Name())))
	}
	return err
}
