package manual

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// The README suggests in its prose to kill the leader, by the process id that "make run" has printed.
func TestPageReadmeWithTheKill(t *testing.T) {
	t.Parallel()
	before, after, found := strings.Cut(testenv.ReadText(t, "../../README.md"), "Or kill the leader")
	if !found {
		t.Fatal("the README suggests no kill")
	}
	m := bootWithClone(t, "bash")
	followText(t, before, m)
	m.must(`kill -9 "$(awk '$2 == "leader" { print $NF; exit }' $log)"`)
	followText(t, after, m)
}
