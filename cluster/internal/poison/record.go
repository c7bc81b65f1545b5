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

// Progress is one word that survives the death of the process, though not a power cut, and costs nothing to write.
type Progress interface {
	// Load returns the last word of the previous process, or 0 if that may have been lost.
	Load() uint64
	// Store replaces the word.
	Store(word uint64) error
	// Reset durably sets the word to 0.
	Reset() error
}

// A word is a log index times phases, plus the phase that its entry has reached.
const (
	phaseFinished = iota
	phaseRunning  // nothing of the entry has left the state machine
	phaseShown    // it still runs, but a client may have got a message or an element from it
	phases        = 4
)

// Running decodes a word of Progress. ok is set if the entry at index is being applied and has shown nothing yet.
func Running(word uint64) (index uint64, ok bool) { return word / phases, word%phases == phaseRunning }

// record is what a node durably knows about the entries that its processes have applied.
type record struct {
	// Earlier processes have finished the entries up to Finished, and clients may have seen those up to Doubtful.
	Finished uint64 `json:"finished,omitempty"`
	Doubtful uint64 `json:"doubtful,omitempty"`
	// Fence is the proof. While it is set, no client of this node has ever seen that entry or a later one.
	Fence uint64 `json:"fence,omitempty"`
	// Suspect is the entry in which the node last died, and Deaths is how often it did.
	Suspect uint64 `json:"suspect,omitempty"`
	Deaths  int    `json:"deaths,omitempty"`
	// The node does not try the entry Promised until the log has answered Ballot.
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

// addRun accounts for the previous process, given its last word and the end of its log. If proves is false, a build
// that keeps no record may have run on the directory, so nothing is certain.
func (r *record) addRun(word, logEnd uint64, proves bool) {
	index, phase := word/phases, word%phases
	if phase == phaseFinished {
		r.Finished = max(r.Finished, index)
	} else {
		if r.Suspect != index {
			r.Suspect, r.Deaths = index, 0
		}
		r.Deaths++
		r.Finished = max(r.Finished, index-1)
	}
	r.Doubtful = max(r.Doubtful, r.Finished)
	switch {
	case !proves:
		r.Fence, r.Doubtful = 0, max(r.Doubtful, logEnd)
	case r.Fence != 0: // the process would have lowered it before going further
	case phase == phaseFinished:
		// A word stays in this phase for long, so it could be an old one that the kernel wrote back. But only entries
		// in the log are ever applied.
		r.Doubtful = max(r.Doubtful, logEnd)
	case phase == phaseShown:
		r.Doubtful = max(r.Doubtful, index)
	case index > r.Doubtful:
		r.Fence = index
	}
}

// pass forgets what concerns the entries up to index.
func (r *record) pass(index uint64) {
	r.lowerFence(index)
	if r.Suspect <= index {
		r.Suspect, r.Deaths = 0, 0
	}
	if r.Promised <= index {
		r.Promised, r.Ballot = 0, Ballot{}
	}
}

// lowerFence gives up the proof, if clients are about to see an entry that it covers.
func (r *record) lowerFence(index uint64) {
	if r.Doubtful = max(r.Doubtful, index); r.Fence <= index {
		r.Fence = 0
	}
}

// next returns the first entry that the record says something about, or 0.
func (r *record) next() (index uint64) {
	for _, i := range []uint64{r.Fence, r.Suspect, r.Promised} {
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
