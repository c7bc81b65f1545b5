package users

import (
	"context"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/resp/auth"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
)

// lagging is a follower that learns of a password when it catches up.
type lagging struct {
	Backend
	Cluster
	registry *Registry
	linked   bool
}

func (*lagging) AwaitsShards() bool              { return false }
func (*lagging) Leading() bool                   { return false }
func (l *lagging) LinkUp() (bool, time.Duration) { return l.linked, 0 }

func (l *lagging) ConfirmFollowerRead(context.Context) error {
	values := keptsettings.Values{keptsettings.Password: {Text: acl.Hash("new")}}
	l.registry.UpdateKept(auth.Kept{State: &keptsettings.State{Values: values}})
	return nil
}

func TestOperatorOfALaggingFollower(t *testing.T) {
	for _, linked := range []bool{true, false} {
		l := &lagging{linked: linked}
		l.registry = New(Config{Backend: l, Cluster: l, Settings: config.New(), Table: command.NewTable()})
		s := &session.Session{Ctx: t.Context()}
		l.registry.Logout(s)
		enforce := func() { l.registry.CameTooLate(s) }
		l.registry.logins.enforce.Store(&enforce)
		if (l.registry.ConfirmCommand(s, nil, nil) == "") == linked {
			t.Errorf("with a leader: %t; a client without the password may operate: %[1]t", linked)
		}
	}
}
