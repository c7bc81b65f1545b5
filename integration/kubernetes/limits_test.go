//go:build kubernetes && linux

package kubernetes

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// The API server refuses a request above its limit, so the default requests must follow a small limit.
func TestSmallLimits(t *testing.T) {
	r := newRelease(t)
	r.apply(r.render("resources.limits.memory=512Mi", "resources.limits.cpu=250m", "drill.schedule=@daily",
		"archive.url=s3://b"), "--dry-run=server")
	tooMuch := setFlags([]string{"resources.limits.memory=1Gi", "resources.requests.memory=2G"})
	out, _ := r.tool("helm", "template db "+chart, tooMuch...).CombinedOutput() // The output shows that it has failed.
	testenv.Contains(t, string(out), "resources.requests.memory is 2G, which is more than")
}

func TestProbesAndScrapesFollowHTTPTLS(t *testing.T) {
	manifest := newRelease(t).render("tls.secret=certs", "podMonitor.enabled=true")
	if probes := strings.Count(manifest, "httpGet:"); probes == 0 || strings.Count(manifest, "scheme: HTTPS") != probes {
		t.Error("a probe speaks plain HTTP")
	}
	testenv.Contains(t, manifest, "scheme: https", `name: "certs"`)
}
