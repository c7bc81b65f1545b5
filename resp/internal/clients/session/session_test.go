package session

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/wire"
)

func TestUsageTellsSentinelClients(t *testing.T) {
	for line, want := range map[string]bool{
		"ping": false, "ping sentinel info": true, "sentinel get": false, "get sentinel": false,
	} {
		var s Session
		for name := range strings.FieldsSeq(line) {
			s.Usage.Note(&command.Spec{Name: name})
		}
		if s.AnswersAsSentinel() != want {
			t.Errorf("after %s: %v", line, !want)
		}
	}
}

func TestPublishShowsTheTransaction(t *testing.T) {
	var s Session
	s.DB, s.Txn.Open, s.Txn.Watches = 3, true, []command.Watch{{Key: []byte("k")}}
	s.Txn.Add(&command.Spec{Name: "ping"}, nil)
	s.Publish(wire.RESP3)
	sh := &s.Shared
	if sh.DB.Load() != 3 || sh.Multi.Load() != 1 || sh.Watches.Load() == nil || !s.AcceptsInvalidation(false) {
		t.Errorf("db %d, multi %d, protocol %d", sh.DB.Load(), sh.Multi.Load(), sh.Proto.Load())
	}
	s.State = State{}
	s.Publish(wire.RESP2)
	if sh.Multi.Load() != -1 || sh.Watches.Load() != nil || s.AcceptsInvalidation(true) {
		t.Errorf("after RESET: multi %d, protocol %d", sh.Multi.Load(), sh.Proto.Load())
	}
}
