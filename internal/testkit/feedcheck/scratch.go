package feedcheck

import (
	"encoding/json"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/feedmirror"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
)

// newMirror returns a mirror that repeats the commands in patches on a state machine of its own.
func newMirror() *feedmirror.Mirror {
	mirror := feedmirror.New()
	mirror.Scratch = new(scratch).run
	return mirror
}

// scratch makes its machine at the first call, since most runs need none.
type scratch struct{ machine *fsm.Machine }

func (s *scratch) run(seed uint64, args ...string) respclient.Value {
	if s.machine == nil {
		s.machine = fsm.New()
		genesis, _ := json.Marshal(fsm.Genesis{ClusterID: "scratch", Databases: 1, Level: fsm.LevelNewest}) // It cannot fail.
		if err := s.apply(fsm.EntryHeader{Kind: fsm.EntryInit}, genesis, nil); err != nil {
			return errorReply(err)
		}
	}
	var words [][]byte
	for _, arg := range args {
		words = append(words, []byte(arg))
	}
	var replies replytest.Recorder
	header := fsm.EntryHeader{Kind: fsm.EntryCalls, Seed: seed}
	if err := s.apply(header, command.AppendCall(nil, 0, words), []fsm.Target{{Units: 1, Reply: &replies}}); err != nil {
		return errorReply(err)
	}
	all, _ := replies.Take() // Every call has one whole reply.
	return all[0]
}

func (s *scratch) apply(h fsm.EntryHeader, body []byte, targets []fsm.Target) error {
	h.Time = 1
	return s.machine.Apply(s.machine.Index()+1, append(fsm.AppendEntryHeader(nil, h), body...), targets)
}

func errorReply(err error) respclient.Value {
	return respclient.Value{Kind: respclient.Error, Str: err.Error()}
}
