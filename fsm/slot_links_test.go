package fsm

import (
	"bytes"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/internal/base/contract/callnotes"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
)

func TestOnlyTheMoveOfItsSlotPreventsAPutBack(t *testing.T) {
	m, peer := foundedMachine(t)
	pops := popLines(t, m, "RPUSH q a b", "BLPOP q 0", "BLPOP q 0")
	peer.take(slotsOfKeys("other"))
	peer.sweepAll()
	if !goesBack(t, m, pops[0]) {
		t.Error("the move of another slot has made the pop final")
	}
	peer.release(slotsOfKeys("q"))
	if goesBack(t, m, pops[1]) {
		t.Error("the put-back has written to a slot that has left")
	}
}

// sealedClient is a proxy's connection, and the only blocked client of its node.
type sealedClient struct {
	engine.NoClients
	replytest.Recorder
}

func (c *sealedClient) Reply(uint64) command.Reply { return c }
func (c *sealedClient) Notes() *callnotes.Notes    { return &callnotes.Notes{Seal: " #seal"} }

func TestPopWhoseSlotLeavesHasRunOnNoNode(t *testing.T) {
	client := new(sealedClient)
	var states [][]byte
	for _, clients := range []engine.BlockedClients{client, engine.NoClients{}} {
		m, peer := foundedMachine(t)
		m.SetBlockedClients(clients)
		l := openLink(t, m, "default")
		l.run(1, "INCR n", "BLPOP q 0")
		peer.release(slotsOfKeys("q"))
		replyHas(t, applyUnit(t, m, appendLine(l.stamp(nil, 1, 2), "INCR n")), link.ErrSkipped)
		states = append(states, snapshotBytes(t, m.snapshotLocked()))
		l.expectSettled(1, "1")
	}
	got, _ := client.Take()
	replyHas(t, got[0], link.ErrElsewhere+" #seal")
	if !bytes.Equal(states[0], states[1]) {
		t.Error("the state depends on whether the node has the client")
	}
}
