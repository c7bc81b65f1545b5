package clusterconfig

import (
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
)

func TestWhichSettingsGoIntoTheLog(t *testing.T) {
	some := keptsettings.Values{keptsettings.MaxMemory: {Text: "0"}}
	for name, c := range map[string]struct {
		state *keptsettings.State
		want  string
	}{
		"level 18":                 {nil, ""},
		"level 18 with the choice": {&keptsettings.State{Values: some}, "MAXMEMORY"},
		"partly agreed":            {&keptsettings.State{Always: true, Values: some}, "MAXMEMORY min-slaves-to-write requirepass"},
		"named redis-server":       {&keptsettings.State{Always: true}, ""},
	} {
		names := strings.Fields("MAXMEMORY min-slaves-to-write requirepass maxclients users unknown")
		taken := slices.DeleteFunc(names, func(name string) bool { return !takes(&keptsettings.View{State: c.state}, name) })
		if got := strings.Join(taken, " "); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
