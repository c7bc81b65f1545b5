package fault

import (
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestConfinementKillsAboveTheLimit(t *testing.T) {
	const limit = 32 << 20
	ways := map[string]func() (confinement, error){"watched": func() (confinement, error) { return watched{limit}, nil }}
	if Cgroups() == nil {
		ways["cgroup"] = func() (confinement, error) { return newCgroup(limit) }
	}
	for name, confine := range ways {
		// dd keeps filling a buffer of its block size.
		for script, want := range map[string]bool{"exit 3": false, "exec dd if=/dev/zero of=/dev/null bs=128M count=200": true} {
			c, err := confine()
			testenv.Must(t, err)
			cmd := c.command([]string{"sh", "-c", script})
			testenv.Must(t, cmd.Start())
			if got := c.wait(cmd); got != want {
				t.Errorf("%s, %s: killed: %v", name, script, got)
			}
			testenv.Must(t, c.release())
		}
	}
}
