package forward

import (
	"testing"

	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
)

func TestClosedGateWaitsOnlyForItsOwnFollower(t *testing.T) {
	var g Gate
	first, second := g.Enter("a"), g.Enter("a")
	if !first || !second || !g.Enter("b") {
		t.Fatal("an open gate refuses")
	}
	drained := g.Close("a")
	if g.Enter("a") || !g.Enter("b") || !lifecycle.IsClosed(g.Close("idle")) {
		t.Error("the gate confuses its followers")
	}
	for running := 2; running > 0; running-- {
		if lifecycle.IsClosed(drained) {
			t.Fatalf("it is drained while %d requests run", running)
		}
		g.Leave("a")
	}
	if !lifecycle.IsClosed(drained) || g.Enter("a") {
		t.Error("the end of the last request is missed, or opens the gate")
	}
	g.Open("a")
	if !g.Enter("a") {
		t.Fatal("it stays closed after a removal that has failed")
	}
	g.Leave("a")
}
