package pitr

import (
	"testing"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
)

func TestOnlyAnOpenClusterIsServedWithoutAPassword(t *testing.T) {
	const password, users = keptsettings.Password, keptsettings.Users
	for why, c := range map[string]struct {
		values keptsettings.Values
		want   bool
	}{
		"open":               {keptsettings.Values{password: {}, users: {}}, false},
		"requirepass":        {keptsettings.Values{password: {Text: acl.Hash("x")}, users: {}}, true},
		"no agreed password": {keptsettings.Values{users: {}}, true},
		"users in the files": {keptsettings.Values{password: {}, users: {Text: "digest"}}, true},
	} {
		if mayNeedLogin(&keptsettings.State{Values: c.values}, acl.NewUsers()) != c.want {
			t.Errorf("%s: want %t", why, c.want)
		}
	}
}
