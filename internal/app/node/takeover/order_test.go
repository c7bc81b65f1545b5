package takeover

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/agreement"
	"github.com/redoubtdb/redoubt/internal/base/files/dirpin"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

type link bool

func (l link) LinkUp() (bool, time.Duration) { return bool(l), 0 }

// entries returns one entry for each digit of terms, from index first on. Entry 1 is the configuration.
func entries(first uint64, terms string) (out []*raft.Log) {
	for i, term := range terms {
		e := &raft.Log{Index: first + uint64(i), Term: uint64(term - '0'), Type: raft.LogNoop}
		if e.Index == 1 {
			e.Type, e.Data = raft.LogConfiguration, raft.EncodeConfiguration(raft.Configuration{Servers: []raft.Server{
				{ID: "near", Address: "near:1"}, {ID: "far", Address: "far:1", Suffrage: raft.Nonvoter},
			}})
		}
		out = append(out, e)
	}
	return out
}

// farNode opens a directory whose log has the terms 1 1 2 2 2, of which two entries are known to be committed.
func farNode(t *testing.T) (*storage.Dir, storage.Options, agreement.Takeover) {
	opts := storage.Options{Path: t.TempDir(), NodeID: "far"}
	d, err := storage.Open(opts)
	testenv.Must(t, err)
	t.Cleanup(func() { _ = d.Close() })
	for _, err := range []error{
		d.Stable().SetUint64(termKey, 2), d.Log().StoreLogs(entries(1, "11222")), d.SaveCommitted(2),
		d.SetClusterID("c"), d.SetLevel(uint32(release.LevelZones)),
	} {
		testenv.Must(t, err)
	}
	to := cluster.NextGeneration("c", time.Now(), 0, 0)
	return d, opts, agreement.Takeover{From: "c", To: to, Term: 5, Voters: []string{"far"}}
}

func admin(a *Agent, led link, op string, req agreement.Takeover) (*Order, error) {
	body, _ := json.Marshal(req)
	return a.Admin(led, op, []string{string(body)})
}

// execute returns the terms of the log, and the configuration, after an order.
func execute(t *testing.T, d *storage.Dir, opts storage.Options, o *Order) (terms, servers string) {
	testenv.Must(t, d.Close())
	testenv.Must(t, o.Execute(opts, time.Now()))
	d, err := storage.Open(opts)
	testenv.Must(t, err)
	defer d.Close()
	for e := new(raft.Log); d.Log().GetLog(e.Index+1, e) == nil; {
		terms += fmt.Sprint(e.Term)
	}
	end, err := endOf(d)
	if err != nil || d.Identity().ClusterID != o.To {
		t.Fatalf("%v, in cluster %s", err, d.Identity().ClusterID)
	}
	return terms, fmt.Sprint(end.servers)
}

func TestSurvivor(t *testing.T) {
	for _, c := range []struct {
		name           string
		first          uint64
		archived, want string
	}{
		{"no archive", 0, "", "1122255"},
		{"the archive has less", 2, "12", "1122255"},
		{"the archive has more", 2, "122223", "112222355"},
		{"it replaces the tail", 2, "12344", "11234455"},
		{"it replaces the tail with less", 3, "3", "11355"},
		{"a committed entry differs", 2, "33", "another history"},
		{"the conflict begins before it", 5, "33", "another history"},
		{"it leaves a gap", 7, "2", "another history"},
		{"it is too new", 5, "25", "out of place"},
	} {
		t.Run(c.name, func(t *testing.T) {
			d, opts, req := farNode(t)
			a := NewAgent(d)
			for _, e := range entries(c.first, c.archived) {
				piece := clusterclient.AppendStaged(nil, archive.Entry{Index: e.Index, Term: e.Term, Type: uint8(e.Type)})
				_, err := a.Admin(link(false), clusterclient.OpStageEntries, []string{fmt.Sprint(req.StagedBytes), string(piece)})
				testenv.Must(t, err)
				req.StagedBytes += int64(len(piece))
			}
			o, err := admin(a, false, clusterclient.OpTakeOver, req)
			if err != nil {
				testenv.Contains(t, err.Error(), c.want)
				return
			}
			terms, servers := execute(t, d, opts, o)
			if terms != c.want || servers != "[{Nonvoter near near:1} {Voter far far:1}]" {
				t.Errorf("the log has the terms %s, and the servers %s", terms, servers)
			}
		})
	}
}

func TestFollowerKeepsItsLog(t *testing.T) {
	d, opts, req := farNode(t)
	a := NewAgent(d)
	if o, err := admin(a, false, clusterclient.OpExpectTakeover, req); o != nil || err != nil || a.Met("c") != nil {
		t.Fatal(o, err)
	}
	if terms, _ := execute(t, d, opts, a.Met(req.To)); terms != "11222" {
		t.Error(terms)
	}
}

func TestRefusals(t *testing.T) {
	d, opts, req := farNode(t)
	a := NewAgent(d)
	refused := func(want string, led link, edit func(*agreement.Takeover)) {
		t.Helper()
		edited := req
		edit(&edited)
		if o, err := admin(a, led, clusterclient.OpTakeOver, edited); o != nil || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
	refused("has a leader", true, func(*agreement.Takeover) {})
	refused("does not fit", false, func(r *agreement.Takeover) { r.From = "other" })
	refused("does not fit", false, func(r *agreement.Takeover) { r.To = "c" })
	refused("incomplete", false, func(r *agreement.Takeover) { r.StagedBytes = 21 })
	if _, err := a.Admin(link(false), clusterclient.OpStageEntries, []string{"7", "x"}); err == nil {
		t.Error("a piece was taken out of order")
	}

	// The lost site has come back in the meantime, and its term must not be mistaken for the new cluster's.
	o, err := admin(a, false, clusterclient.OpTakeOver, req)
	testenv.Must(t, err)
	testenv.Must(t, d.Stable().SetUint64(termKey, 5))
	testenv.Must(t, d.Log().StoreLogs(entries(6, "5")))
	testenv.Must(t, d.Close())
	testenv.Contains(t, fmt.Sprint(o.Execute(opts, time.Now())), "entries of a new leader")
}

func TestSurvivorThatWasPutBackDoesNotTakeOver(t *testing.T) {
	d, opts, req := farNode(t)
	earlier := t.TempDir()
	testenv.Must(t, testenv.CopyOver(opts.Path, earlier))
	testenv.Must(t, d.Log().StoreLogs(entries(6, "2")))
	o, err := admin(NewAgent(d), false, clusterclient.OpTakeOver, req)
	testenv.Must(t, err)
	testenv.Must(t, d.Close())
	testenv.Must(t, testenv.CopyOver(earlier, opts.Path))
	testenv.Contains(t, fmt.Sprint(o.Execute(opts, time.Now())), "log is shorter", dirpin.ErrReplaced.Error())
}
