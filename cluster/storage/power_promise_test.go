package storage

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/raft"
)

// holdings is what other nodes rely on a directory to keep.
type holdings struct {
	member   string // the instance and the cluster, once it is in one
	term     uint64
	vote     string
	snapshot uint64
	terms    []uint64 // of the entries after the snapshot
	former   string
}

func (h holdings) last() uint64 { return h.snapshot + uint64(len(h.terms)) }

// promise has the two states in which a power cut may leave a directory.
type promise struct {
	when          string
	before, after holdings
	syncedTo      uint64
}

func (p promise) then(event string) promise {
	p.when += ", then " + event
	return p
}

func (p promise) allows(got holdings) bool {
	return slices.ContainsFunc([]holdings{p.before, p.after}, func(want holdings) bool {
		if got.last() >= p.syncedTo {
			want.terms = want.terms[:min(len(want.terms), len(got.terms))]
		}
		// A recovery that is undone keeps its term.
		termHolds := got.term == want.term || got.term == max(p.before.term, p.after.term)
		return termHolds && got.member == want.member && got.vote == want.vote && got.former == want.former &&
			got.snapshot == want.snapshot && slices.Equal(got.terms, want.terms)
	})
}

// holdingsOf reads a whole directory. Entries and snapshots must have the data that the function entry gives.
func holdingsOf(d *Dir) (holdings, error) {
	h := holdings{term: d.stable.term()}
	if id := d.Identity(); id.ClusterID != "" {
		h.member = fmt.Sprintf("%s of %s, recovering: %t", id.Instance, id.ClusterID, id.Recovering)
	}
	term, termErr := d.Stable().Get([]byte(keyLastVoteTerm))
	candidate, candidateErr := d.Stable().Get([]byte(keyLastVoteCand))
	h.vote = fmt.Sprintf("%x%s", term, candidate)
	err := errors.Join(termErr, candidateErr, h.readSnapshots(d), h.readLog(d), h.readFormer(d))
	return h, err
}

func (h *holdings) readSnapshots(d *Dir) error {
	all, err := d.Snapshots().List()
	for _, m := range all {
		h.snapshot = max(h.snapshot, m.Index)
		if state, err := readState(d, m.ID); err != nil || !bytes.Equal(state, entry(m.Index, m.Term).Data) {
			return fmt.Errorf("snapshot %s has another state: %v", m.ID, err)
		}
	}
	for _, damage := range d.snaps.bad { // A power cut must not look like a failing disk.
		err = errors.Join(err, damage)
	}
	return err
}

func (h *holdings) readLog(d *Dir) error {
	first, last, err := logBounds(d.Log())
	for index := max(first, 1); index <= last && err == nil; index++ {
		var l raft.Log
		if err = d.Log().GetLog(index, &l); err == nil {
			err = diffEntry(&l, entry(index, l.Term))
		}
		if index > h.snapshot {
			h.terms = append(h.terms, l.Term)
		}
	}
	return err
}

func (h *holdings) readFormer(d *Dir) error {
	all, err := d.ListFormer()
	for _, f := range all {
		files, listErr := f.folder().ReadDir()
		err = errors.Join(err, listErr)
		for _, file := range files {
			if file.Name() != whyKeptName && !strings.HasSuffix(file.Name(), tmpSuffix) {
				h.former += filepath.Join(filepath.Base(f.Path), file.Name()) + " "
			}
		}
		if f.Kept() {
			h.former += f.WhyKept()
		}
	}
	return err
}
