//go:build kubernetes && linux

package kubernetes

import (
	"errors"
	"net/http"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

const awaitsRestore = "LOADING the cluster waits"

func (r *release) addSharedClaim(name string) {
	r.Helper()
	r.must(api.do(http.MethodPost, core(r.namespace, "persistentvolumeclaims"), object{
		"metadata": object{"name": name},
		"spec": object{
			"accessModes": []string{"ReadWriteMany"}, "resources": object{"requests": object{"storage": "1Gi"}},
		},
	}))
}

// leaveArchive runs a release until it has archived some writes in the claim "shared", and uninstalls it.
func (r *release) leaveArchive() *load {
	r.Helper()
	r.addSharedClaim("shared")
	r.install("nodes=1", "archive.claim=shared", "archive.url=file:///archive/first")
	l := r.startLedger(true)
	l.stop()
	l.running.Wait()
	r.awaitArchived()
	r.uninstall("db")
	return l
}

func (r *release) deleteClaims() {
	r.Helper()
	r.kubectl("delete pvc -l app.kubernetes.io/instance=db")
}

// All volumes are lost, and a new release with another number of shards starts from the archive.
func TestRestore(t *testing.T) {
	r := newRelease(t)
	l := r.leaveArchive()
	restore := []string{
		"archive.claim=shared", "restore.url=file:///archive/first", "archive.url=file:///archive/second",
	}

	// On the old claims a restore would replace data, so it is refused.
	r.helmFails("holds data", "install db "+chart+" --set nodes=1", setFlags(restore)...)
	l.checkLedger()
	r.uninstall("db")
	r.deleteClaims()

	r.helm("install db "+chart+" --wait --set shards=2", setFlags(restore)...)
	l.checkLedger()
	r.awaitHealthy(3, "db-shard2")

	// Nothing restores again, restarts a pod or keeps clients out.
	l, kept := r.startLoad(true), r.keepsPods()
	r.helm(upgradeLine + " --wait --wait-for-jobs --set networkPolicy=true")
	r.helm("rollback db 1 --wait")
	l.awaitWrites(20)
	r.delete("configmaps/db-restored")
	r.upgrade("restore.args={--yes}")
	kept()
	l.finish()
}

func TestFailedRestoreIsCorrected(t *testing.T) {
	r := newRelease(t)
	l := r.leaveArchive()
	r.deleteClaims()
	r.helmFails("frist", "install db "+chart+" --set archive.claim=shared,restore.url=file:///archive/frist")
	r.awaitReply(r.serviceAddr(), awaitsRestore, "SET", "k", "v")
	r.awaitReply(r.standaloneAddr(), awaitsRestore, "GET", "k")
	r.helmFails("frist", upgradeLine+" --set networkPolicy=true")
	r.awaitReply(r.serviceAddr(), awaitsRestore, "GET", "k")
	r.upgrade("restore.url=file:///archive/first")
	l.checkLedger()
}

// Without Helm, hooks are ordinary objects, and every rendering is that of an install.
func TestTemplateAndApply(t *testing.T) {
	r := newRelease(t)
	l := r.leaveArchive()
	r.deleteClaims()
	r.secret = "mine"
	r.putSecret("mine", map[string]string{"password": "one", "node-secret": "two"})
	values := []string{"existingSecret=mine", "nodes=1", "shards=2", "archive.claim=shared", "restore.url=file:///archive/first"}
	r.apply(r.render(values...))
	r.awaitJobs("--all")
	l.checkLedger()

	l, kept := r.startLedger(true), r.keepsPods()
	r.apply(r.render(values...))
	r.kubectl("delete jobs --all")
	r.apply(r.render(values...))
	r.awaitJobs("--all")
	r.apply(r.render(append(values, "nodes=3", "jobs.podLabels.round=2", "restore.args={--yes}")...))
	r.awaitJobs("--all")
	r.awaitHealthy(3, "db-shard2")
	kept()
	l.stop()
	l.running.Wait()
	l.checkLedger()
}

func (r *release) awaitArchived() {
	r.Helper()
	r.await("the archive has every write", func() error {
		v, err := r.command(r.podAddr(r.leader()), "INFO", "archive")
		return errors.Join(err, expect(respclient.ParseInfo(v.Str)["archive_lag_seconds"] == "0.000", "%s", v.Str))
	})
}
