package shardmail

import "testing"

func TestAccept(t *testing.T) {
	var s State
	for _, step := range []struct {
		name  string
		batch Header
		known uint64
		gap   bool
	}{
		{"the first messages", Header{"a", Position{1, 0}, 3}, 0, false},
		{"the same again", Header{"a", Position{1, 0}, 3}, 3, false},
		{"a new leader's backlog", Header{"a", Position{1, 1}, 4}, 2, false},
		{"a new leader has nothing", Header{"a", Position{1, 5}, 0}, 0, false},
		{"the last message is lost", Header{"a", Position{1, 6}, 0}, 0, true},
		{"one is missing before the batch", Header{"a", Position{1, 7}, 1}, 0, true},
		{"the shard was recovered", Header{"a", Position{2, 4}, 1}, 0, true},
		{"its former leader", Header{"a", Position{1, 8}, 2}, 2, false},
		{"the recovered shard goes on", Header{"a", Position{2, 5}, 1}, 0, false},
		{"another shard's first are lost", Header{"b", Position{1, 2}, 1}, 0, true},
	} {
		h, messages, ok := Cut(append(step.batch.Append(nil), "rest"...))
		if !ok || h != step.batch || string(messages) != "rest" {
			t.Fatalf("%s: decoded as %+v, %q", step.name, h, messages)
		}
		if known, gap := s.Accept(h); known != step.known || gap != step.gap {
			t.Errorf("%s: %d known, gap %t", step.name, known, gap)
		}
	}
}

func TestCutRefusesTruncatedHeaders(t *testing.T) {
	whole := Header{"shard", Position{1 << 40, 300}, 2}.Append(nil)
	for n := range whole {
		if _, _, ok := Cut(whole[:n]); ok {
			t.Errorf("%d of %d bytes passed", n, len(whole))
		}
	}
}
