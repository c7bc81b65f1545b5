package capacity

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm"
)

func TestBottleneck(t *testing.T) {
	for name, c := range map[string]struct {
		limits    []int64 // in MiB, as is maxmemory
		maxmemory int64
		want      string
	}{
		"alike":                 {[]int64{4096, 4000, 4096}, 0, ""},
		"no limits":             {[]int64{0, 0, 0}, 0, ""},
		"one is small":          {[]int64{4096, 4096, 128}, 1024, "set by n3, with only 128.0 MiB"},
		"only one has a limit":  {[]int64{0, 128, 0}, 0, "set by n2,"},
		"two are small":         {[]int64{128, 4096, 130}, 0, "set by n1 and n3,"},
		"maxmemory is the less": {[]int64{4096, 4096, 1024}, 256, ""},
	} {
		var members []fsm.Member
		for i, limit := range c.limits {
			members = append(members, fsm.Member{ID: fmt.Sprint("n", i+1), MemoryLimit: limit << 20})
		}
		got := bottleneck(members, fsm.Budget{Data: 1 << 20}, c.maxmemory<<20)
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: %q", name, got)
		}
	}
}
