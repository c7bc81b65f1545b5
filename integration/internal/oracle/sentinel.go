package oracle

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// StartSentinel starts a real Redis Sentinel that monitors master, and returns its address.
func StartSentinel(t *testing.T, master string) string {
	t.Helper()
	masterHost, masterPort := talk.SplitAddr(t, master)
	return runRedis(t, func(host, port, dir string) []string {
		file := filepath.Join(dir, "sentinel.conf")
		text := fmt.Sprintf("port %s\nbind %s\ndir %s\nsentinel monitor mymaster %s %s 1\n", port, host, dir, masterHost, masterPort)
		testenv.Must(t, os.WriteFile(file, []byte(text), 0o600))
		return []string{file, "--sentinel"}
	})
}

// Instances runs a SENTINEL subcommand and formats each instance in the reply. It keeps all field names in order, but
// only the values that are the same in every deployment.
func Instances(t *testing.T, addr string, args ...string) (all []string) {
	t.Helper()
	conn := talk.Dial(t, addr)
	defer conn.Close()
	v, err := conn.Do(append([]string{"SENTINEL"}, args...)...)
	if err != nil || v.IsError() {
		t.Fatal(v.Str, err)
	}
	for _, e := range v.Elems {
		var b strings.Builder
		for words := e.Strings(); len(words) > 1; words = words[2:] {
			b.WriteString(words[0])
			switch words[0] {
			case "flags", "role-reported", "num-slaves", "num-other-sentinels", "master-link-status", "slave-priority", "replica-announced":
				b.WriteString("=" + words[1])
			}
			b.WriteByte(' ')
		}
		all = append(all, b.String())
	}
	return all
}
