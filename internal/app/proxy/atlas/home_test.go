package atlas

import (
	"strings"
	"testing"
	"time"
)

func TestHomeLeavesADeadShardAndReturns(t *testing.T) {
	now := time.Unix(1e9, 0)
	shards := []*shard{{id: "A"}, {id: "B"}, {id: "C"}}
	var home *shard
	for i, step := range []struct {
		led   string
		after time.Duration
		want  string
	}{
		{"ABC", 0, "C"}, {"AB", downAfter / 2, "C"}, {"AB", downAfter, "A"}, {"ABC", steadyAfter / 2, "A"},
		{"ABC", steadyAfter, "C"}, {"B", downAfter, "B"}, {"", downAfter, "B"},
	} {
		now = now.Add(step.after)
		for _, s := range shards {
			s.led = strings.Contains(step.led, s.id)
			s.review(now)
		}
		if home = chooseHome(now, shards, home, "C"); home.id != step.want {
			t.Fatalf("step %d: the home is %s, want %s", i, home.id, step.want)
		}
	}
}
