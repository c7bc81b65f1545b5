package workload

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// TestMovedTo checks that only an operation that was certainly not applied is sent again.
func TestMovedTo(t *testing.T) {
	for lines, want := range map[string]string{
		"-MOVED 1 a:1":                    "a:1",
		"+OK|+QUEUED|-MOVED 1 a:1":        "a:1",
		"+OK|-MOVED 1 a:1|-EXECABORT no":  "a:1",
		"+OK|-TRYAGAIN no|-EXECABORT no":  "",
		"+OK|-MOVED 1 a:1|-UNKNOWN maybe": "",
		"$MOVED 1 a:1":                    "",
	} {
		var replies []respclient.Value
		for line := range strings.SplitSeq(lines, "|") {
			replies = append(replies, respclient.Value{Kind: respclient.Kind(line[0]), Str: line[1:]})
		}
		if got := movedTo(replies); got != want {
			t.Errorf("%s: got %q, want %q", lines, got, want)
		}
	}
}
