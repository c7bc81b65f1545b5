//go:build kubernetes && linux

package kubernetes

import (
	"maps"
	"slices"
	"strconv"
	"testing"
)

// cast is the part that each pod has in an outage. The minority is as large as the cluster tolerates, and rest has the
// other pods, among them the leader and the follower.
type cast struct {
	leader, follower string
	minority, rest   []string
}

// everydayOutages must all end by themselves (guarantee 5), although each pod returns at a new IP address. If
// deadMinority is set, the minority has long been dead.
var everydayOutages = []struct {
	name         string
	deadMinority bool
	happen       func(r *release, c cast)
}{
	{"the follower reboots", true, func(r *release, c cast) { r.reboot(c.follower) }},
	{"the leader reboots", true, func(r *release, c cast) { r.reboot(c.leader) }},
	{"the rest loses its power", true, func(r *release, c cast) { r.reboot(c.rest...) }},
	{"the rest is stopped one by one", true, func(r *release, c cast) {
		for _, name := range c.rest {
			r.stopPods(name)
		}
		r.startPods(c.rest...)
	}},
	{"the power fails, and the leader stays dead", false, func(r *release, c cast) {
		r.cutPower(c.all()...)
		r.startPods(c.followers()...)
	}},
	{"all stop together, and the leader stays dead", false, func(r *release, c cast) {
		r.stopPods(c.all()...)
		r.startPods(c.followers()...)
	}},
	{"the leader dies, and the minority returns", true, func(r *release, c cast) {
		r.cutPower(c.leader)
		r.startPods(c.minority...)
	}},
	{"all nodes move", false, func(r *release, c cast) { r.reboot(c.all()...) }},
}

func TestOutagesOfThree(t *testing.T) { testEverydayOutages(t, 3) }

func TestOutagesOfFive(t *testing.T) { testEverydayOutages(t, 5) }

func testEverydayOutages(t *testing.T, nodes int) {
	r := newRelease(t)
	r.install("nodes=" + strconv.Itoa(nodes))
	r.awaitHealthy(nodes)
	l := r.startLedger(false)
	for _, outage := range everydayOutages {
		t.Log(outage.name)
		c := r.cast()
		if outage.deadMinority {
			r.cutPower(c.minority...)
			l.awaitWrites(160) // These take eight seconds, after which the others no longer count on the minority.
		}
		outage.happen(r, c)
		l.awaitWrites(20)
		r.startPods(slices.DeleteFunc(c.all(), r.runs)...)
		r.awaitHealthy(nodes)
		l.awaitWrites(60) // Every two nodes exchange a report in that time.
	}
	l.stop()
	l.running.Wait()
	l.checkLedger()
}

func (r *release) cast() cast {
	leader := r.leader()
	others := slices.DeleteFunc(slices.Sorted(maps.Keys(r.pods())), func(name string) bool { return name == leader })
	half := len(others) / 2
	return cast{leader, others[half], others[:half], slices.Concat(others[half:], []string{leader})}
}

func (c cast) all() []string { return slices.Concat(c.minority, c.rest) }

func (c cast) followers() []string {
	return slices.DeleteFunc(c.all(), func(name string) bool { return name == c.leader })
}

func (r *release) runs(name string) bool { return slices.Contains(r.runningNodes(), name) }

func (r *release) reboot(names ...string) {
	r.cutPower(names...)
	r.startPods(names...)
}

// cutPower kills pods at one moment, and their successors wait for startPods.
func (r *release) cutPower(names ...string) {
	r.Helper()
	pods := r.pods()
	for _, name := range names {
		hosts.hold(r.namespace, name, true)
		hosts.setPower(pods[name].Spec.NodeName, false)
	}
	r.awaitEnd(names)
	for _, name := range names {
		r.replacePod(name, func() { r.delete("pods/" + name + "?gracePeriodSeconds=0") })
		hosts.setPower(pods[name].Spec.NodeName, true)
	}
}

// stopPods deletes pods in the orderly way, and their successors wait for startPods.
func (r *release) stopPods(names ...string) {
	r.Helper()
	for _, name := range names {
		hosts.hold(r.namespace, name, true)
		r.delete("pods/" + name + "?gracePeriodSeconds=8") // A node that the majority needs waits for the kill.
	}
	r.awaitEnd(names)
}

func (r *release) awaitEnd(names []string) {
	r.Helper()
	r.await("the pods have ended", func() error { return expect(!slices.ContainsFunc(names, r.runs), "some of %v run", names) })
}

func (r *release) startPods(names ...string) {
	for _, name := range names {
		hosts.hold(r.namespace, name, false)
	}
}
