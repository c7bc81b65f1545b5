package poison

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"
)

// RecordKey is the key of the record in Raft's stable store.
const RecordKey = "Applying"

// Progress holds a mark, which says how far the node has come in applying its log. It survives the death of the
// process, though not a power cut, and writing it costs no system call.
type Progress interface {
	// Load returns the last mark of the previous process, or 0 if that may have been lost.
	Load() uint64
	// Store replaces the mark.
	Store(mark uint64) error
	// Reset durably sets the mark to 0.
	Reset() error
}

// A mark is index*phases + phase: a log entry, and how far it has got. One number holds both, so that they are written
// atomically.
const (
	phaseFinished = iota // it has been applied, and clients may see it
	phaseApplying        // it is being applied, and nothing of it has left the state machine
	phaseShown           // it is being applied, but a client may have got a message or an element from it
	phases        = 4
)

// Running decodes a mark. ok is set if the entry at index is being applied and no client can have seen it yet.
func Running(mark uint64) (index uint64, ok bool) { return mark / phases, mark%phases == phaseApplying }

// record is what a node keeps in its stable store about the entries that its processes have applied. All numbers but
// Deaths are log indexes, and 0 stands for none. It is synced only when something unusual happens, so Finished and
// MaybeSeen lag behind the running process.
type record struct {
	// Finished is the highest entry that is known to have been applied to its end. It can never become void.
	Finished uint64 `json:"finished,omitempty"`
	// MaybeSeen is the highest entry that a client may have seen. The node never makes a proof for it or an earlier one.
	MaybeSeen uint64 `json:"doubtful,omitempty"`
	// UnseenFrom is the proof: no client of this node has ever seen that entry or a later one.
	UnseenFrom uint64 `json:"fence,omitempty"`
	// DiedIn is the entry that was being applied when a process last died, and Deaths is how many have died in it.
	DiedIn uint64 `json:"suspect,omitempty"`
	Deaths int    `json:"deaths,omitempty"`
	// Promised is the entry that the node does not try until the log shows the result of Ballot.
	Promised uint64 `json:"promised,omitempty"`
	Ballot   Ballot `json:"ballot,omitzero"`
	// Void lists the void entries that the log still has in their original form, at most voidMax.
	Void []uint64 `json:"void,omitempty"`
}

// voidMax keeps the record within the size of a value in the stable store.
const voidMax = 128

// Ballot identifies one attempt to make an entry void. Serial counts the attempts of the term's leader, from 1.
type Ballot struct {
	Term   uint64 `json:"term"`
	Serial uint64 `json:"serial"`
}

func (b Ballot) before(o Ballot) bool {
	return cmp.Or(cmp.Compare(b.Term, o.Term), cmp.Compare(b.Serial, o.Serial)) < 0
}

// addPreviousProcess counts the death of the previous process, if it died in an entry, and works out what its clients
// may have seen. It is given that process's last mark, the last index in the log, and Config.Proves.
func (r *record) addPreviousProcess(mark, logEnd uint64, proves bool) {
	index, phase := mark/phases, mark%phases
	if phase == phaseFinished {
		r.Finished = max(r.Finished, index)
	} else {
		if r.DiedIn != index {
			r.DiedIn, r.Deaths = index, 0
		}
		r.Deaths++
		r.Finished = max(r.Finished, index-1)
	}
	r.MaybeSeen = max(r.MaybeSeen, r.Finished)
	switch {
	case !proves:
		r.UnseenFrom, r.MaybeSeen = 0, max(r.MaybeSeen, logEnd)
	case r.UnseenFrom != 0: // The proof holds, or the process would have removed it.
	case phase == phaseFinished:
		// The mark may be lost, or be an old one that the kernel had written back. All that is certain is that the
		// process applied nothing beyond its log.
		r.MaybeSeen = max(r.MaybeSeen, logEnd)
	case phase == phaseShown:
		r.MaybeSeen = max(r.MaybeSeen, index)
	case index > r.MaybeSeen:
		r.UnseenFrom = index
	}
}

// movePast drops the proof, the deaths and the promise for the entries up to index, which the node has left behind.
func (r *record) movePast(index uint64) {
	r.noteSeen(index)
	if r.DiedIn <= index {
		r.DiedIn, r.Deaths = 0, 0
	}
	if r.Promised <= index {
		r.Promised, r.Ballot = 0, Ballot{}
	}
}

// noteSeen records that clients are about to see an entry, and removes a proof that covers it.
func (r *record) noteSeen(index uint64) {
	r.MaybeSeen = max(r.MaybeSeen, index)
	if r.UnseenFrom <= index {
		r.UnseenFrom = 0
	}
}

// firstNoted returns the first entry that the record has a proof, a death or a promise for, or 0.
func (r *record) firstNoted() (index uint64) {
	for _, i := range []uint64{r.UnseenFrom, r.DiedIn, r.Promised} {
		if i != 0 && (index == 0 || i < index) {
			index = i
		}
	}
	return index
}

func loadRecord(s raft.StableStore) (r record, err error) {
	data, err := s.Get([]byte(RecordKey))
	if err != nil && err.Error() != "not found" { // Raft's contract for a missing key is this text
		return r, err
	}
	if len(data) == 0 {
		return r, nil
	}
	if err := json.Unmarshal(data, &r); err != nil {
		return r, fmt.Errorf("decode the record of applied entries: %w", err)
	}
	return r, nil
}

func (r *record) save(s raft.StableStore) error {
	data, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return s.Set([]byte(RecordKey), data)
}

// IsVoid reports whether a stable store lists an entry of its log as void.
func IsVoid(s raft.StableStore, index uint64) bool {
	r, _ := loadRecord(s)
	return slices.Contains(r.Void, index)
}
