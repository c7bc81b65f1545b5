//go:build kubernetes && linux

package kubernetes

import (
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/respclient"
)

// All volumes are lost, and a new release with another number of shards starts from the archive.
func TestRestore(t *testing.T) {
	r := newRelease(t)
	r.must(api.do(http.MethodPost, core(r.namespace, "persistentvolumeclaims"), object{
		"metadata": object{"name": "shared"},
		"spec": object{
			"accessModes": []string{"ReadWriteMany"}, "resources": object{"requests": object{"storage": "1Gi"}},
		},
	}))
	r.install("archive.claim=shared", "archive.url=file:///archive/first")
	r.awaitHealthy(3)
	l := r.startLoad(true)
	l.awaitWrites(100)
	l.finish()
	r.awaitArchived()
	r.helm("uninstall db")
	r.await("the pods are gone", func() error { return expect(len(r.pods()) == 0, "they are not") })

	// On the old claims a restore would replace data, so it is refused and clients stay out.
	restore := []string{
		"archive.claim=shared", "restore.url=file:///archive/first", "archive.url=file:///archive/second",
	}
	out, err := r.tryHelm("install db "+chart, setFlags(restore)...)
	if err == nil || !strings.Contains(out, "holds data") {
		t.Fatalf("a restore over data: %v\n%s", err, out)
	}
	r.awaitHealthy(3)
	if _, err := r.command(r.serviceAddr(), "PING"); err == nil {
		t.Error("the Service is open although the restore has failed")
	}
	r.upgrade()
	l.checkLedger()
	r.helm("uninstall db")
	r.delete("persistentvolumeclaims?labelSelector=app.kubernetes.io/instance=db")
	r.await("the claims are gone", func() error {
		all, err := get[list[claim]](core(r.namespace, "persistentvolumeclaims"))
		return errors.Join(err, expect(len(all.Items) == 1, "they are not"))
	})

	r.install(append(restore, "shards=2")...)
	r.awaitHealthy(3, "db-shard2")
	l.checkLedger()
	l = r.startLoad(true)
	r.helm(upgradeLine + " --wait --wait-for-jobs") // It must not restore again.
	l.finish()
}

func (r *release) awaitArchived() {
	r.Helper()
	r.await("the archive has every write", func() error {
		v, err := r.command(r.podAddr(r.leader()), "INFO", "archive")
		return errors.Join(err, expect(respclient.ParseInfo(v.Str)["archive_lag_seconds"] == "0.000", "%s", v.Str))
	})
}
