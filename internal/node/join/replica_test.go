package join

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm"
	fsmcommand "github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func hasAKey(s *scene) {
	p := fsmcommand.NewProposal(fsmcommand.Discard)
	p.AddCall(0, [][]byte{[]byte("SET"), []byte("k"), []byte("v")})
	testenv.Must(s.t, s.machine.Apply(1, append(command(fsm.EntryCalls).Data, p.Body...), nil))
}

func TestReplicaThatStartsBeforeItsMaster(t *testing.T) {
	master := answers(otherAddr, ledBy("n2", "theirs"))
	for name, c := range map[string]struct {
		given            []setup
		missed, restarts bool
		apart            string
	}{
		"it has missed none":   {given(memberOf(1), master), false, false, ""},
		"the master is up":     {given(memberOf(1), master), true, true, "has not reached the master"},
		"it stays silent":      {given(memberOf(1), silent(otherAddr)), true, false, "has not reached the master"},
		"it has taken a write": {given(memberOf(1), master, hasAKey), true, false, "has taken writes"},
		"it has got a member":  {given(memberOf(2), master), true, false, ""},
	} {
		play(t, name, c.given, func(s *scene) {
			s.missedMaster = c.missed
			restarts := s.AwaitMaster(s.limit(3 * masterInterval))
			if restarts != c.restarts {
				s.t.Errorf("it restarts: %t", restarts)
			}
			if got := s.Apart(); (got == "") != (c.apart == "") || !strings.Contains(got, c.apart) {
				s.t.Errorf("it is alone because %q", got)
			}
		})
	}
}
