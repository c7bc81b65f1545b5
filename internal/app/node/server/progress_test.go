package server

import (
	"errors"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster/simtest"
)

func TestNodeThatFailsWhileItOpensIsClosed(t *testing.T) {
	simtest.Run(t, simtest.Options{}, func(sim *simtest.Sim) {
		sim.Start(1)
		node := sim.Leader().Node()
		s := &server{fatal: make(chan error, 1)}
		failure, ended := errors.New("refused as a copy"), make(chan error, 1)
		s.fail(failure)
		if err := s.awaitOpen(ended); !errors.Is(err, failure) {
			sim.T.Fatalf("got %v", err)
		}
		s.opened.Store(node)
		ended <- nil
		sim.WaitFor("the node to stop", time.Minute, func() bool { return node.ConfirmRead() != nil })
	})
}
