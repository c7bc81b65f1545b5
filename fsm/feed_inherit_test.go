package fsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const (
	sourceStream = fedStream + ":test"
	targetStream = fedStream + ":target"
)

// heir is the target of a move between two shards that have the feed f.
type heir struct {
	*transfer
	t *testing.T
}

func newHeir(t *testing.T, options string) heir {
	h := heir{newTransfer(t), t}
	h.do("FEED CREATE f MAXBYTES 64kb " + options)
	h.doAtTarget("FEED CREATE f MAXBYTES 64kb " + options)
	h.do("XGROUP CREATE " + sourceStream + " g $")
	return h
}

// finishMove passes the description of the source's feeds through edit.
func (h heir) finishMove(edit *strings.Replacer) {
	for !h.last.Final() {
		b, data, err := h.export.Next(100)
		testenv.Must(h.t, err)
		b.Feeds = edit.Replace(b.Feeds)
		h.last = b
		h.atTarget(slots.Step{Op: slots.OpBatch, Move: &h.move, Batch: b}, data)
		h.atSource(slots.Step{Op: slots.OpRelease, Move: &h.move})
	}
}

// goOn returns the target after a move and a snapshot.
func (h heir) goOn(edits ...string) *fed {
	if h.export == nil {
		h.open()
	}
	h.finishMove(strings.NewReplacer(edits...))
	h.compareReplicas()
	return &fed{t: h.t, m: restored(h.t, snapshotOf(h.t, h.target))}
}

func groupsAtTarget(f *fed) string {
	var names []string
	for _, g := range f.m.FeedStatus(0)[0].Groups {
		names = append(names, g.Name)
	}
	return strings.Join(names, " ")
}

const readAtTarget = "XREADGROUP GROUP g c STREAMS " + targetStream + " >"

func TestFeedRefusesAtANewShard(t *testing.T) {
	for _, start := range []string{"0", "$", "-"} {
		f := newHeir(t, "ONFULL REFUSE").goOn()
		acknowledged := 0
		for execute(t, f.m, fmt.Sprint("SET k", acknowledged, " ", strings.Repeat("v", 1000))) == "OK" && acknowledged < 200 {
			acknowledged++
		}
		f.expect("SET k "+strings.Repeat("v", 1000), "FEEDFULL")
		f.expect("XGROUP CREATE "+targetStream+" g "+start+" ENTRIESREAD many", "ERR")
		f.expect("XGROUP CREATE "+targetStream+" g "+start, "OK")
		f.expect("XGROUP CREATE "+targetStream+" g "+start, "BUSYGROUP")
		records := call(t, f.m, strings.Fields(readAtTarget)...).Elems[0].Elems[1].Elems
		if len(records) != 1+acknowledged || !strings.Contains(fmt.Sprint(records[0]), "slots-in") {
			t.Errorf("from %s: %d records of %d writes", start, len(records), acknowledged)
		}
	}
}

func TestFeedGapAtANewShardIsNotHidden(t *testing.T) {
	for name, edits := range map[string][]string{"an upgraded source": nil, "an older source": {`"groups"`, `"unknown"`}} {
		t.Run(name, func(t *testing.T) {
			f := newHeir(t, "").goOn(edits...)
			f.fill(100)
			f.expect("XGROUP CREATE "+targetStream+" g 0", "OK")
			f.expect(readAtTarget, "FEEDGAP")
			f.do("XGROUP DESTROY "+targetStream+" g", "XGROUP CREATE "+targetStream+" g 0")
			f.expect(readAtTarget, "k99")
		})
	}
}

func TestFeedGroupsFollowAsTheyAreAtTheMove(t *testing.T) {
	h := newHeir(t, "")
	for _, group := range []string{"g", "destroyed", "created", "read"} {
		h.doAtTarget("FEED _INHERIT f " + group)
	}
	h.doAtTarget("XGROUP CREATE " + targetStream + " created 0")
	h.doAtTarget("XGROUP CREATECONSUMER " + targetStream + " read c")
	h.open()
	h.do("XGROUP CREATE " + sourceStream + " late $")
	f := h.goOn()
	if got := groupsAtTarget(f); got != "created g late read" {
		t.Errorf("the target has the groups %s", got)
	}
	f.expect("XGROUP CREATE "+targetStream+" read 0", "BUSYGROUP")
	f.expect("XGROUP CREATE "+targetStream+" g 1-0", "FEEDGAP")
	f.do("SET k v")
	last := viewCall(f.m, "FEED", "INFO", "f").Fields()["last-id"]
	f.do("XGROUP CREATE "+targetStream+" g "+last, "SET next v")
	if records := call(t, f.m, strings.Fields(readAtTarget)...).Elems[0].Elems[1].Elems; len(records) != 1 {
		t.Errorf("after an ID the group gets %v", records)
	}
}

func TestFeedGroupsDoNotFollowBeforeTheUpgrade(t *testing.T) {
	h := newHeir(t, "")
	h.follower = nil
	h.target.setLevel(release.LevelFeeds)
	h.open()
	h.finishMove(strings.NewReplacer())
	if got := groupsAtTarget(&fed{t: t, m: h.target}); got != "" || h.target.Slots().Owned.Empty() {
		t.Errorf("the target has the groups %q, which an older build lacks", got)
	}
}
