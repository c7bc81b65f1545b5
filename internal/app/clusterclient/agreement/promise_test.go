package agreement

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// recoveryModel has nodes that follow the rules of Promise, and commands that send one operation at each step.
type recoveryModel struct {
	nodes   map[string]*Promise // without those that have taken over, which answer nobody
	winners []Takeover
}

type modelCommand struct {
	Takeover
	sent int
}

// step sends the command's next operation, and reports whether the command goes on.
func (m *recoveryModel) step(c *modelCommand) bool {
	phase, name := c.sent/len(c.Members), c.Members[c.sent%len(c.Members)]
	c.sent++
	if phase == 2 {
		name = c.Survivor
	}
	switch node := m.nodes[name]; {
	case node == nil:
		return false
	case phase == 0:
		return node.Prepare(c.Ballot) == nil
	case phase == 1:
		return node.Give(c.Takeover) == nil
	case node.Check(c.Ballot) == nil:
		m.winners = append(m.winners, c.Takeover)
		delete(m.nodes, name)
	}
	return false
}

// Commands that reach different nodes, choose different survivors and die at any step run in random orders.
func TestOneRecoveryWins(t *testing.T) {
	names := []string{"a", "b", "c", "d"}
	for seed := range uint64(5000) {
		r := rand.New(rand.NewPCG(seed, 0))
		m := recoveryModel{nodes: map[string]*Promise{"a": {}, "b": {}, "c": {}, "d": {}}}
		var commands []*modelCommand
		for _, ballot := range r.Perm(5) {
			c := &modelCommand{Takeover: Takeover{Ballot: uint64(ballot + 1)}}
			for _, i := range r.Perm(4)[:2+r.IntN(3)] {
				c.Members = append(c.Members, names[i])
			}
			c.Survivor = c.Members[r.IntN(len(c.Members))]
			commands = append(commands, c)
		}
		for i := 0; len(commands) > 0; i %= max(1, len(commands)) {
			if !m.step(commands[i]) || r.IntN(30) == 0 {
				commands = slices.Delete(commands, i, i+1)
			} else if r.IntN(4) == 0 {
				i = r.IntN(len(commands))
			}
		}
		if len(m.winners) == 0 { // Whatever the others have left behind, a command that reaches all nodes succeeds.
			for last := (&modelCommand{Takeover: Takeover{Ballot: 9, Members: names, Survivor: "a"}}); m.step(last); {
			}
		}
		if len(m.winners) == 0 {
			t.Fatalf("seed %d: no recovery can win", seed)
		}
		taken := make(map[string]bool)
		for _, w := range m.winners {
			for _, name := range w.Members {
				if taken[name] {
					t.Fatalf("seed %d: node %s is in two recoveries: %+v", seed, name, m.winners)
				}
				taken[name] = true
			}
		}
	}
}
