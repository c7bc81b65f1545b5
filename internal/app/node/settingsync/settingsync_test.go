package settingsync

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// founder is the Node and the Store of the only voter, whose instance is "a".
type founder struct {
	t       *testing.T
	members map[string]string
	state   *keptsettings.State
	listen  func(*keptsettings.State)
	entries int // after the first
	stored  []byte
}

func (f *founder) OnKeptSettings(listen func(*keptsettings.State)) {
	f.listen = listen
	listen(f.state)
}

func (f *founder) CaughtUp() bool                         { return true }
func (f *founder) Leading() bool                          { return true }
func (f *founder) Members() (map[string]string, []string) { return f.members, []string{"a"} }
func (f *founder) AuditEdit(_, _, _ string, _ uint64)     {}
func (f *founder) LoadSettings(v any) error               { return json.Unmarshal(f.stored, v) }

func (f *founder) SaveSettings(v any) (err error) {
	f.stored, err = json.Marshal(v)
	return err
}

func (f *founder) Propose(p *command.Proposal) {
	var r command.UnitReader
	r.Reset(p.Body)
	var change keptsettings.Change
	testenv.Must(f.t, json.Unmarshal(r.Next().Calls[0].Args[1], &change))
	f.apply(change)
	f.entries++
	p.Finish(command.Applied, uint64(f.entries), nil)
}

func (f *founder) apply(change keptsettings.Change) {
	state, err := f.state.Apply(change, keptsettings.Context{Members: f.members})
	testenv.Must(f.t, err)
	f.state = state
	f.listen(state)
}

// start runs the node with a configuration file until it has nothing more to do.
func (f *founder) start(file string) *Syncer {
	settings := config.New()
	_, err := settings.ParseReader("file", strings.NewReader(file))
	testenv.Must(f.t, err)
	s := New(Config{Node: f, Store: f, Settings: settings, Logger: slog.New(slog.DiscardHandler), Instance: "a", Started: time.Now()})
	if f.state == nil {
		f.apply(keptsettings.Change{Op: keptsettings.OpFound, Values: settings.Own()})
	}
	if !s.round(f.t.Context()) {
		f.t.Fatalf("the node has work left: %+v", f.state)
	}
	return s
}

func newFounder(t *testing.T) *founder {
	return &founder{t: t, members: map[string]string{"a": "n1"}, stored: []byte("{}")}
}

func TestLoneFounderLogsNothingUntilAnEdit(t *testing.T) {
	for _, file := range []string{"", "maxmemory-samples 6"} {
		f := newFounder(t)
		f.start(file)
		f.start(file)
		if f.entries != 0 {
			t.Errorf("%q: the node has logged %d entries, so it can no longer join another cluster", file, f.entries)
		}
		f.start("maxmemory-samples 7")
		if got := f.state.Values[keptsettings.Samples].Text; got != "7" {
			t.Errorf("%q: after the edit the value is %s", file, got)
		}
	}
}

func TestFounderReportsOnceTheLogHasAChange(t *testing.T) {
	for _, change := range []keptsettings.Change{
		{Op: keptsettings.OpSet, Values: keptsettings.Values{keptsettings.Samples: {Text: "7", Number: 7}}},
		{Op: keptsettings.OpReport, Instance: "b"},
	} {
		f := newFounder(t)
		s := f.start("maxmemory-samples 6")
		if change.Instance != "" {
			f.members[change.Instance] = "n2"
		}
		f.apply(change)
		s.round(t.Context())
		if got := f.state.Reports["a"].Given[keptsettings.Samples].Text; got != "6" {
			t.Errorf("after a %s, the report has %q", change.Op, got)
		}
	}
}

func TestRewriteStopsWaitingForAReport(t *testing.T) {
	s := newFounder(t).start("")
	testenv.Must(t, s.takeTurn(t.Context())) // A report waits for a majority.
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := s.Rewrite(ctx, nil); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}
