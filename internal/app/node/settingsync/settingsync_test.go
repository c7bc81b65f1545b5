package settingsync

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/auth"
)

// founder is the Node and the Store of the only voter, whose instance is "a".
type founder struct {
	t       *testing.T
	members map[string]string
	state   *keptsettings.State
	listen  func(*keptsettings.State)
	entries int // after the first
	stored  []byte
	kept    auth.Kept
	shards  map[string]keptsettings.Values
}

func (f *founder) OnKeptSettings(listen func(*keptsettings.State)) {
	f.listen = listen
	listen(f.state)
}

func (f *founder) CaughtUp() bool                     { return true }
func (f *founder) Leading() bool                      { return true }
func (f *founder) Voters() []string                   { return []string{"a"} }
func (f *founder) AppliedUsers() *acl.Users           { return acl.NewUsers() }
func (f *founder) UpdateKept(kept auth.Kept)          { f.kept = kept }
func (f *founder) SyncAccess(context.Context) error   { return nil }
func (f *founder) AuditEdit(_, _, _ string, _ uint64) {}
func (f *founder) LoadSettings(v any) error           { return json.Unmarshal(f.stored, v) }

func (f *founder) SettingsContext() keptsettings.Context {
	return keptsettings.Context{Members: f.members, Index: uint64(f.entries + 1)}
}

func (f *founder) AgreedElsewhere(context.Context) (map[string]keptsettings.Values, error) {
	return f.shards, nil
}

func (f *founder) PassPassword(context.Context, keptsettings.Value, string) error {
	return errors.New("it is the first shard")
}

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
	state, err := f.state.Apply(change, f.SettingsContext())
	testenv.Must(f.t, err)
	f.state = state
	f.listen(state)
}

// open starts the node with a configuration file.
func (f *founder) open(file string) *Syncer {
	settings := config.New()
	_, err := settings.ParseReader("file", strings.NewReader(file))
	testenv.Must(f.t, err)
	return New(Config{
		Node: f, Store: f, Shards: f, Settings: settings, Logger: slog.New(slog.DiscardHandler), Instance: "a", Started: time.Now(),
	})
}

// start also runs the node until it has nothing more to do.
func (f *founder) start(file string) *Syncer {
	s := f.open(file)
	for range 2 {
		testenv.Must(f.t, s.round(f.t.Context()))
	}
	return s
}

func newFounder(t *testing.T) *founder {
	return &founder{t: t, members: map[string]string{"a": "n1"}, stored: []byte("{}"), state: (*keptsettings.State)(nil).Upgrade()}
}

func TestRestartLogsNothing(t *testing.T) {
	f := newFounder(t)
	f.start("maxmemory-samples 6\nrequirepass x")
	before := f.entries
	f.start("maxmemory-samples 6\nrequirepass x")
	if f.entries != before || len(f.state.Values) != len(keptsettings.All) {
		t.Errorf("%d more entries, and %d values", f.entries-before, len(f.state.Values))
	}
}

func TestEditThatComesWithTheUpgradeOfALoneFounder(t *testing.T) {
	f := newFounder(t)
	values := config.New().Own().Only(keptsettings.Level18Names...)
	f.state, _ = (*keptsettings.State)(nil).Apply(keptsettings.Change{Op: keptsettings.OpFound, Values: values}, f.SettingsContext())
	f.state, f.stored = f.state.Upgrade(), []byte(`{"kept":true,"unreported":{}}`)
	f.start("maxmemory-samples 7")
	if got := f.state.Values[keptsettings.Samples].Text; got != "7" {
		t.Errorf("the value is %s", got)
	}
}

func TestShardsMustAgree(t *testing.T) {
	f := newFounder(t)
	theirs := OwnValues(config.New(), nil)
	theirs[keptsettings.Password] = keptsettings.Value{Text: acl.Hash("theirs")}
	delete(theirs, "timeout")
	f.shards = map[string]keptsettings.Values{"other": theirs}
	texts := strings.Join(f.start("requirepass ours").Waiting(), "\n")
	if kept := f.state.Values.Only(keptsettings.Password, "timeout", keptsettings.Policy); len(kept) != 1 {
		t.Errorf("the cluster keeps %v", kept)
	}
	testenv.Contains(t, texts, "redoubt cluster config set requirepass PASSWORD")
	if strings.Contains(texts, acl.Hash("ours")) || strings.Contains(texts, acl.Hash("theirs")) {
		t.Errorf("the status shows a hash: %s", texts)
	}
}

func TestRestartedNodeKnowsThePasswordBeforeTheLog(t *testing.T) {
	f := newFounder(t)
	s := f.start("")
	f.apply(keptsettings.Change{Op: keptsettings.OpSet, Values: keptsettings.Values{keptsettings.Password: {Text: "hash"}}})
	testenv.Must(t, s.round(t.Context()))
	f.state = nil
	for file, edited := range map[string]bool{"": false, "requirepass new": true} {
		f.open(file)
		if got, _ := f.kept.Last.Settings.Kept(keptsettings.Password); got.Text != "hash" || f.kept.EditedOwn != edited || f.kept.TakesOwn {
			t.Errorf("%q: %+v", file, f.kept)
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
