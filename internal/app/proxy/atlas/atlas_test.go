package atlas

import "testing"

func TestTableFollowsTheShards(t *testing.T) {
	simulate(t, "A", func(w *world) {
		for _, step := range []struct {
			views []string
			want  string
		}{
			{[]string{"A enforced"}, "A=0-16383"},
			{[]string{"A"}, "only A"},
			{[]string{"A A=1=0-9 B=0=", "B"}, "A=0-9 B="},
			{[]string{"B A=1=0-4 B=2=5-9"}, "A=0-4 B=5-9"},
			{[]string{"A A=1=0-2 B=2=5-9 C=0=3-4", "C"}, "A=0-2 B=5-9 C=3-4"},
			{[]string{"B gone=A B=2=0-2,5-9 C=0=3-4"}, "B=0-2,5-9 C=3-4"},
			{[]string{"B gone=C"}, "only B"},
		} {
			before := w.changes.Load()
			w.say(step.views...)
			w.expectTable(step.want)
			table, changes := w.cluster.Table.Load(), w.changes.Load()
			if changes == before {
				t.Errorf("nobody is told of the Table %q", step.want)
			}
			pass(noticeTime)
			if w.cluster.Table.Load() != table || w.changes.Load() != changes {
				t.Errorf("the Table %q is published again", step.want)
			}
		}
	})
}

// What a shard says of itself would otherwise be outvoted by those that have not heard of it.
func TestLastViewOfASilentShardCounts(t *testing.T) {
	simulate(t, "A", func(w *world) {
		w.say("A A=1=0-9 B=0=", "B A=1=0-4 B=2=5-9")
		w.setView("B", nil)
		w.say("A A=1=0-10 B=0=")
		w.expectTable("A=0-4,10 B=5-9")
	})
}

func TestViewOfAnotherShardIsIgnored(t *testing.T) {
	simulate(t, "A", func(w *world) {
		w.setView("B", parseView("C C=9=0-9"))
		w.say("A A=1=0-9 B=0=")
		w.expectTable("A=0-9 B=")
	})
}

func TestSeedsLeadToTheShardsThatAreLeft(t *testing.T) {
	simulate(t, "AB", func(w *world) {
		w.say("A removed", "B gone=A B=2=0-9")
		w.expectTable("B=0-9")
	})
}

// A shard without slots can get some at any time, and one that is down can come back. A write that was given up there
// would then run after later ones.
func TestWritesAreCancelledAtEveryShardThatIsNotRemoved(t *testing.T) {
	simulate(t, "A", func(w *world) {
		w.say("A A=1=0-9 B=0=", "B")
		for _, step := range []struct {
			name   string
			happen func()
		}{
			{"has no slots yet", func() { pass(noticeTime) }},
			{"has got slots", func() { w.say("B A=1=0-4 B=2=5-9") }},
			{"has given them back", func() { w.say("A A=3=0-9 B=2=", "B A=3=0-9 B=2=") }},
			{"has long been down", func() { w.setView("B", nil); pass(keepTime + noticeTime) }},
		} {
			for _, id := range []string{"A", "B"} {
				w.giveUpWrite(id)
			}
			step.happen()
			if !w.cancel("A") || !w.cancel("B") || w.shard("B").ctx.Err() != nil {
				t.Fatalf("when a shard %s, a write that was given up is not cancelled", step.name)
			}
		}
	})
}

// Nobody is left to cancel them there, so later writes to their slots would wait for ever.
func TestRemovedShardHoldsNoWritesBack(t *testing.T) {
	simulate(t, "A", func(w *world) {
		w.say("A A=1=0-4 B=2=5-9", "B A=1=0-4 B=2=5-9")
		w.giveUpWrite("A")
		w.giveUpWrite("B")
		w.say("A gone=B A=3=0-9")
		w.giveUpWrite("B")
		if here, there := w.cancel("A"), w.cancel("B"); !here || there {
			t.Errorf("cancellations stand at the shard that stays: %t, and at the removed one: %t", here, there)
		}
	})
}

func TestShardThatLeavesTheTableIsWatchedForAWhile(t *testing.T) {
	simulate(t, "A", func(w *world) {
		w.say("A A=1=0-9 B=0=", "B")
		w.giveUpWrite("B")
		w.say("A")
		w.expectTable("only A")
		pass(keepTime - 2*noticeTime)
		if w.shard("B").ctx.Err() != nil || !w.cancel("B") {
			t.Error("the shard is dropped while its batches can still be settled")
		}
		w.giveUpWrite("B")
		pass(2 * noticeTime)
		if w.shard("B").ctx.Err() == nil || w.cancel("B") {
			t.Error("the shard is kept for ever")
		}
	})
}

func TestSeedsAreWatchedAfterTheirShardIsRemoved(t *testing.T) {
	simulate(t, "A", func(w *world) {
		w.say("A removed B=2=0-9", "B gone=A B=2=0-9")
		w.setView("A", nil)
		pass(keepTime + noticeTime)
		w.expectTable("B=0-9")
		if w.shard("A").ctx.Err() != nil {
			t.Error("the addresses that the proxy was given are no longer watched")
		}
	})
}

// The other generation of a recovered shard has another history, and must get no writes.
func TestSeedsNameTheGenerationOfEachShard(t *testing.T) {
	simulate(t, "A", func(w *world) {
		if _, told := w.atlas.followed("B"); told {
			t.Error("a generation is named before any node has answered")
		}
		for _, c := range []struct{ view, id, want string }{
			{"A B=1=0-4 A=2=5-9", "B", "B.1"}, {"A A=2=5-9 B=1=0-4", "B", "B.1"}, {"A A=2=0-9", "B", ""},
			{"A removed B=1=0-9", "B", ""},
		} {
			view := parseView(c.view)
			for i := range view.Shards {
				view.Shards[i].Cluster = view.Shards[i].ID + ".1"
			}
			w.setView("A", view)
			pass(noticeTime)
			if got, told := w.atlas.followed(c.id); got != c.want || !told {
				t.Errorf("by the view %q, shard %s is %q, want %q", c.view, c.id, got, c.want)
			}
		}
	})
}

func TestOnlyTheOperatorChoosesBetweenTwoGenerationsWithLeaders(t *testing.T) {
	for named, want := range map[string]string{"": "A=0-4 =5-9", "A": "A=0-4 B=5-9"} {
		simulateWith(t, "A", named, func(w *world) {
			view := parseView("A A=1=0-4 B=2=5-9")
			view.Shards[1].Cluster = "B"
			w.setView(recoveredB, parseView("B"))
			w.setView("B", parseView("B"))
			w.setView("A", view)
			pass(noticeTime)
			w.expectTable(want)
		})
	}
}
