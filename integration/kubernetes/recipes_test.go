//go:build kubernetes && linux

package kubernetes

import (
	"bufio"
	"errors"
	"io"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// These tests follow "Bad days" in docs/operate/KUBERNETES.md. That of a lost majority ends TestLostVolume.

func TestUndo(t *testing.T) {
	r := newRelease(t)
	r.install()
	r.awaitHealthy(3)
	r.awaitOK("db-0", "SET", "greeting", "hello")
	r.awaitOK("db-0", "FLUSHALL")
	r.awaitOK("db-0", "SET", "later", "kept")
	var found []string
	r.await("the search finds the FLUSHALL", func() error {
		out := r.kubectl("exec db-0 -- /redoubt archive search /data --command FLUSHALL")
		found = regexp.MustCompile(`(\d+\.\d+) +0 +FLUSHALL`).FindStringSubmatch(out)
		return expect(found != nil, "%s", out)
	})
	r.kubectl("exec db-0 -- /redoubt restore --archive /data --only-missing --before " + found[1])
	if v, err := r.command(r.serviceAddr(), "MGET", "greeting", "later"); strings.Join(v.Strings(), " ") != "hello kept" {
		t.Errorf("after the restore: %v, %v", v.Strings(), err)
	}
	if err := r.tool("kubectl", "exec db-0 -- /redoubt cluster check --voters 5").Run(); err == nil {
		t.Error("a command that fails in the pod succeeds in kubectl")
	}
}

func TestConsole(t *testing.T) {
	r := newRelease(t)
	r.install("nodes=1", "password=one")
	r.awaitHealthy(1)
	forward := r.tool("kubectl", "port-forward pod/db-0 :8080")
	out, err := forward.StdoutPipe()
	r.must(errors.Join(err, forward.Start()))
	t.Cleanup(func() { _ = forward.Wait() }) // The end of the test kills it.
	line, err := bufio.NewReader(out).ReadString('\n')
	r.must(err)
	addr := strings.Fields(line)[2] // Forwarding from ADDRESS -> 8080
	for url, want := range map[string]string{
		"http://" + addr: "<title>", "http://default:one@" + addr + "/metrics": "redoubt_raft_leader",
	} {
		resp, err := http.Get(url)
		r.must(err)
		page, err := io.ReadAll(resp.Body)
		r.must(errors.Join(err, resp.Body.Close()))
		testenv.Contains(t, string(page), want)
	}
}

func TestLargerVolume(t *testing.T) {
	r := newRelease(t)
	r.install()
	r.awaitHealthy(3)
	l, kept := r.startLoad(false), r.keepsPods()
	r.upgrade("storage.size=10737418240") // The same size.
	r.refused("--cascade=orphan", "storage.size=20Gi")
	r.kubectl("patch pvc data-db-0 data-db-1 data-db-2 -p", `{"spec":{"resources":{"requests":{"storage":"20Gi"}}}}`)
	r.kubectl("delete statefulset db --cascade=orphan")
	r.upgrade("storage.size=20Gi", "nodes=4")
	r.awaitHealthy(4)
	if sizes := r.kubectl("get pvc -o jsonpath={..spec.resources.requests.storage}"); sizes != "20Gi 20Gi 20Gi 20Gi" {
		t.Errorf("the claims ask for %s", sizes)
	}
	kept()
	l.finish()
}

// The commits of earlier releases, as scripts/kubernetes-tools.sh names their directories.
const (
	release030 = "ea32338d"
	release120 = "82ba0a68"
)

func (r *release) installEarlier(commit, values string) {
	r.Helper()
	r.helm("install db " + filepath.Join(tools, commit, "chart") + " --set image.tag=" + commit + "," + values)
	r.awaitHealthy(3)
}

// The last release is upgraded, rolled back and upgraded for good, under writes. It gets the new defaults, although
// --reuse-values passes on the old ones.
func TestUpgradeFromLastRelease(t *testing.T) {
	r := newRelease(t)
	r.installEarlier(release120, "password=one")
	l := r.startLedger(false)
	l.startTransactions()
	r.upgrade("image.tag=1", "allowRollback=true")
	r.awaitHealthy(3)
	r.checkOwnHosts(true)
	r.checkPolicies("db-peer-port")
	keptCertificate := r.keepsPeerCertificate()
	r.helm("rollback db 1")
	r.awaitHealthy(3)
	r.helm("rollback db 2")
	r.awaitHealthy(3)
	r.upgrade("allowRollback=false")
	r.awaitHealthy(3)
	r.awaitPeerTLS()
	keptCertificate()
	l.finish()
}

// A release before 1.2.0 is refused while it runs, and is upgraded once all its pods are stopped. Under --reuse-values
// it has none of the values that later charts have added.
func TestUpgradeFromOlderRelease(t *testing.T) {
	r := newRelease(t)
	r.installEarlier(release030, "password=84629173")
	r.awaitReply(r.serviceAddr(), "OK", "SET", "k", "kept")
	r.refused("upgrade to 1.2.0 first", "image.tag=1")
	r.kubectl("scale statefulset/db --replicas=0")
	r.await("all pods are gone", func() error {
		_, left := r.pods()["db-0"]
		return expect(!left, "db-0 is still there")
	})
	r.upgrade("image.tag=1")
	r.awaitHealthy(3)
	r.awaitPassword("8.4629173e+07", "84629173")
	r.awaitReply(r.serviceAddr(), "kept", "GET", "k")
	if memory := r.pods()["db-0"].Spec.Containers[0].Resources.Requests["memory"]; memory != "1Gi" {
		t.Errorf("the upgrade has changed the request to %s", memory)
	}
}

// A release that names its image keeps that under --reuse-values, so this chart must be able to run it. Those who have
// no Helm go back with kubectl.
func TestUpgradeOfChartAlone(t *testing.T) {
	r := newRelease(t)
	r.helm("install db " + filepath.Join(tools, release120, "chart") + " --set nodes=1,image.tag=" + release120)
	// A node answers before its pod is ready. An upgrade then would replace the StatefulSet and lose its revisions.
	r.awaitHealthy(1)
	r.awaitOK("db-0", "SET", "k", "kept")
	r.upgrade("podSecurityContext.supplementalGroups={7}")
	r.awaitHealthy(1)
	r.replacePod("db-0", func() { r.kubectl("rollout undo statefulset/db") })
	r.awaitHealthy(1)
	r.uninstall("db")
	r.install("nodes=1")
	r.awaitReply(r.standaloneAddr(), "kept", "GET", "k")
}
