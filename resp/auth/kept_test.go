package auth

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// keeping returns a state with a password that has replaced "old".
func keeping(password string, index uint64) *keptsettings.State {
	return &keptsettings.State{
		Values: keptsettings.Values{keptsettings.Password: {Text: acl.HashOrNone(password)}},
		Access: keptsettings.Access{Index: index, Retired: []string{acl.Hash("old")}},
	}
}

func TestWhichPasswordsANodeAccepts(t *testing.T) {
	off, err := acl.FromRules(map[string][]string{acl.DefaultName: {"off"}})
	testenv.Must(t, err)
	off.Changed = 9
	for _, c := range []struct {
		why, own string
		kept     Kept
		want     string
	}{
		{"the cluster has not agreed", "own", Kept{}, "own"},
		{"a node without one", "", Kept{State: keeping("kept", 5)}, "kept"},
		{"a node with another", "own", Kept{State: keeping("kept", 5)}, "kept"},
		{"a replica", "own", Kept{State: keeping("kept", 5), TakesOwn: true}, "kept own"},
		{"a replica with a retired one", "old", Kept{State: keeping("kept", 5), TakesOwn: true}, "kept"},
		{"the cluster has none", "own", Kept{State: keeping("", 5)}, "own"},
		{"the cluster has removed it", "old", Kept{State: keeping("", 5)}, "none kept own old"},
		{"just edited", "own", Kept{State: keeping("kept", 5), EditedOwn: true}, "own"},
		{"just edited back", "old", Kept{State: keeping("kept", 5), EditedOwn: true}, "kept"},
		{"restarted without a snapshot", "", Kept{Last: &Remembered{Settings: keeping("kept", 5)}}, "kept"},
		{"restarted with an old one", "", Kept{State: keeping("", 1), Last: &Remembered{Settings: keeping("kept", 5)}}, "kept"},
		{"the log has passed that", "", Kept{State: keeping("own", 7), Last: &Remembered{Settings: keeping("kept", 5)}}, "own"},
		{"restarted with the user turned off", "", Kept{Last: &Remembered{Users: off, Settings: keeping("", 1)}}, ""},
	} {
		logins, _ := c.kept.resolve(acl.NewUsers(), acl.HashOrNone(c.own))
		var got []string
		for _, password := range []string{"none", "kept", "own", "old"} {
			if logins.Get(acl.DefaultName).Accepts(acl.Hash(password)) {
				got = append(got, password)
			}
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: it accepts %q, want %q", c.why, got, c.want)
		}
	}
}
