package recovery

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"strconv"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/files/objstore/connect"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

// ArchiveTail is what the archive has beyond the survivor.
type ArchiveTail struct {
	URL string `json:"url"`
	// Added counts the entries after the survivor's last.
	Added uint64 `json:"added_entries"`
	// Replaces is set if the survivor's log ends with entries that were never committed.
	Replaces bool `json:"replaces_tail,omitempty"`
	// Beyond is the archive's end, if that lies behind a gap. Only a restore reaches it.
	Beyond *archive.Point `json:"beyond_gap,omitempty"`

	entries iter.Seq2[archive.Entry, error]
	term    uint64 // of the last entry
}

func (p *Plan) planArchive(ctx context.Context, st *cluster.ClusterStatus, o Options) error {
	url := o.Archive
	if st.Archive != nil {
		url = cmp.Or(url, st.Archive.URL)
	}
	if url == "" || o.NoArchive {
		return nil
	}
	p.Archive = &ArchiveTail{URL: url}
	if err := p.readArchive(ctx, o.Identities); err != nil {
		return fmt.Errorf("the archive at %s may have newer writes, but it cannot be read "+
			"(--no-archive does without them): %w", url, err)
	}
	return nil
}

// readArchive reads the entries once, so that the plan is exact and a damaged object shows before anything changes.
func (p *Plan) readArchive(ctx context.Context, identities []string) error {
	t, end := p.Archive, p.survivor().Log
	store, err := connect.Open(t.URL)
	if err != nil {
		return err
	}
	keys, err := archive.ReadIdentities(identities...)
	if err != nil {
		return err
	}
	shard, err := archive.LoadShard(ctx, store, slots.ShardID(p.ClusterID))
	if err != nil {
		return err
	}
	timeline, err := shard.Timeline("", archive.Target{})
	if err != nil {
		return err
	}
	if from := overlap(timeline.Stretches(), end); from > 0 {
		t.entries = archive.Reader{Store: store, Keys: keys}.Entries(ctx, timeline, archive.Point{Index: from - 1})
		if err := p.measureTail(end); err != nil {
			return err
		}
	}
	if timeline.End.Index > p.LastIndex {
		t.Beyond = &timeline.End
	}
	return nil
}

// overlap returns the index from which the survivor needs the archive to compare and continue its log, or 0.
func overlap(stretches [][2]uint64, end *cluster.LogEnd) (from uint64) {
	for _, s := range stretches {
		if s[0] <= max(end.Index, end.Committed+1) && s[1] > end.Committed {
			from = max(s[0], end.Committed)
		}
	}
	return from
}

func (p *Plan) measureTail(end *cluster.LogEnd) error {
	t := p.Archive
	var last archive.Point
	for e, err := range t.entries {
		if err != nil {
			return err
		}
		last.Index, last.Time, t.term = e.Index, max(last.Time, e.Time()), e.Term
		t.Replaces = t.Replaces || e.Index <= end.Index && e.Term > end.Term || e.Index == end.Index && e.Term != end.Term
		if p.slotsAtEnd != nil && (e.Index > end.Index || t.Replaces) && raft.LogType(e.Type) == raft.LogCommand {
			p.slotsAtEnd = &slots.LogEnd{State: clusterclient.ReplaySlots(p.slotsAtEnd.State, p.Shard, e.Data)}
		}
	}
	if last.Index > end.Index || t.Replaces {
		t.Added = last.Index - min(last.Index, end.Index)
		p.LastIndex, p.LastMillis = last.Index, cmp.Or(last.Time, p.LastMillis)
	}
	return nil
}

// stageBytes is the size of the pieces in which entries are sent.
const stageBytes = 1 << 20

// stage sends the entries to the survivor, and returns their size.
func (t *ArchiveTail) stage(
	ctx context.Context, a *clusterclient.Admin, to participant, ballot uint64,
) (sent int64, _ error) {
	var pending []byte
	flush := func(keepBelow int) error {
		for len(pending) >= keepBelow {
			piece := pending[:min(len(pending), stageBytes)]
			offset := strconv.FormatInt(sent, 10)
			words := []string{"REDOUBT", "ADMIN", clusterclient.OpStageEntries, offset, string(piece), strconv.FormatUint(ballot, 10)}
			if _, err := a.Do(ctx, to.addr, words...); err != nil {
				return err
			}
			sent, pending = sent+int64(len(piece)), pending[len(piece):]
		}
		return nil
	}
	for e, err := range t.entries {
		if err == nil {
			pending = clusterclient.AppendStaged(pending, e)
			err = flush(stageBytes)
		}
		if err != nil {
			return 0, err
		}
	}
	err := flush(1)
	return sent, err
}
