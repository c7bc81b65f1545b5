package nodesim

import (
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// The soak has all moves about settings. These reach each check once.
func TestSettingsThroughFaults(t *testing.T) {
	for _, text := range []string{
		"chart/true/settings-edit-interrupted:follower/false/0/false/2/1",
		"chart/false/settings-harmful-newcomer:first/false/0/false/1/1/tuned",
		"grown/true/settings-rewrite:first/false/0/false/1/1/tuned",
		"chart/false/settings-delete:first/false/0/false/1/1",
		"grown/true/settings-set:follower,recover:follower/false/0/false/1/1/tuned",
	} {
		t.Run(text, func(t *testing.T) {
			t.Parallel()
			s, err := Parse(text)
			testenv.Must(t, err)
			s.Brief = testing.Short()
			if r := newTally(t).run(s); r.settingsReads == 0 {
				t.Error("no settings were read")
			}
		})
	}
}

// Such a follower still hears heartbeats, but gets no answer when it asks for the leader's index.
func TestFollowerWithoutEntriesIsBehind(t *testing.T) {
	moves = append(moves, move{name: "ask-stuck-follower", make: func(w *world, m *machine) {
		lead := w.leader(m.shard)
		w.board.dropLargeWrites(m)
		defer w.board.dropLargeWrites(nil)
		w.writeLargeValue(lead)
		w.setAt(lead, lead.respAddr(), operatorsGroup)
		for range 8 {
			w.inspect(m)
		}
	}})
	defer func() { moves = moves[:len(moves)-1] }()
	newTally(t).run(Scenario{Beginning: "chart", Moves: []string{"ask-stuck-follower:follower"}, Tuned: true, Brief: true})
}

// The operator changes the settings behind the back of the checks.
func TestChecksNoticeSabotagedSettings(t *testing.T) {
	for violation, pairs := range map[string][]string{
		"a setting is undone: ":                        {"maxmemory", "0", "maxmemory-samples", "5"},
		"settings changed apart: ":                     {"maxmemory-samples", "5"},
		"evicted by a rule that the log has not had: ": {"maxmemory", "1", "maxmemory-evict-keys", "w:*"},
	} {
		t.Run(violation, func(t *testing.T) {
			moves = append(moves, move{name: "sabotage", make: func(w *world, m *machine) {
				w.setAt(m, m.respAddr(), operatorsGroup)
				for _, each := range [][]string{pairs, {"maxmemory", "0"}} { // The clients must be able to write again.
					_, _ = w.admin(m).Do(w.ctx, m.respAddr(), append([]string{"CONFIG", "SET"}, each...)...)
					time.Sleep(pollPeriod)
					w.inspect(m)
				}
			}})
			defer func() { moves = moves[:len(moves)-1] }()
			r := Scenario{Beginning: "chart", Moves: []string{"sabotage:first"}, Tuned: true, Brief: true}.Run(t)
			testenv.Contains(t, strings.Join(r.Violations, "\n"), violation)
		})
	}
}
