package reads

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
)

func TestWhichReadsAreConfirmed(t *testing.T) {
	for _, c := range []struct {
		leading, standalone bool
		setting             string
		want                Mode
	}{
		{leading: true, want: Round},
		{leading: true, setting: "read-consistency lease", want: Lease},
		{leading: true, setting: "read-consistency stale", want: Local},
		{leading: true, standalone: true, setting: "read-consistency stale", want: Round},
		{standalone: true, want: Follower},
		{want: Follower},
		{setting: "replica-serve-stale-data no", want: Follower},
		{setting: "replica-serve-stale-data yes", want: Local},
		{setting: "follower-read-consistency local", want: Local},
		{standalone: true, setting: "replica-serve-stale-data yes", want: Follower},
	} {
		cfg, s := config.New(), new(session.Session)
		if name, value, ok := strings.Cut(c.setting, " "); ok {
			testenv.Must(t, cfg.Set([][2]string{{name, value}}, true))
		}
		if c.standalone {
			s.Port = session.StandalonePort
		}
		if mode, _ := NewConfirmer(&node{leading: c.leading}, cfg).Mode(s); mode != c.want {
			t.Errorf("%+v: the read gets the wrong confirmation, %d", c, mode)
		}
	}
}
