package election

import (
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
)

// A program's own profile may suspect a leader only after the whole default silence. The grace period is also the
// timeout of the check of the leader's host, so it must not shrink to nothing.
func TestGracePeriodOutlastsALongSuspicion(t *testing.T) {
	d := new(failureDetector)
	d.cfg = &Config{
		Profile:      api.Profile{Suspicion: 2 * time.Second, Heartbeat: 5 * time.Second},
		WriteTimeout: func() time.Duration { return time.Second },
	}
	if got := d.gracePeriod(); got != time.Second {
		t.Errorf("the grace period is %s, want half of the suspicion", got)
	}
}
