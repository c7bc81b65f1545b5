package audit

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
)

func TestCommandWithoutARuleIsLoggedAndHidden(t *testing.T) {
	f := newFixture()
	args := [][]byte{[]byte("new"), []byte("hunter2")}
	f.Record(&session.Session{}, Call{Spec: &command.Spec{Name: "new", Flags: command.Admin}, Args: args})
	if want := "command=NEW args=(redacted) outcome=applied"; !strings.Contains(f.log.String(), want) {
		t.Errorf("the log lacks %q:\n%s", want, &f.log)
	}
}

// BenchmarkConcerns measures what the trail costs an ordinary write.
func BenchmarkConcerns(b *testing.B) {
	set := &command.Spec{Name: "set", Group: "string", Flags: command.Write, Keys: []command.KeySpec{{Index: 1}}}
	for b.Loop() {
		Concerns(set)
	}
}
