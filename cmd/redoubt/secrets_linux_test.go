package main

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/internal/testkit/testport"
)

// A node executes itself again at its start, so its password has to outlast that, and to be hidden twice.
func TestListOfProcessesShowsNoPassword(t *testing.T) {
	t.Parallel()
	const password = "correct-horse"
	n, listen := newNode(t, "n1"), testport.Addr(t)
	standalone := strconv.Itoa(testport.Reserve(t, 1))
	for addr, p := range map[string]*process{
		n.resp: launch(t, n.args("--bootstrap", "--requirepass", password, "--standalone-port", standalone)...),
		listen: launch(t, "proxy", "--nodes", "redis://:"+password+"@"+n.resp, "--listen", listen, "--state-dir", t.TempDir()),
	} {
		p.await("the password works", func() bool { return strings.Contains(do(addr, "AUTH", password), "OK") })
		shown := testenv.ReadText(t, fmt.Sprintf("/proc/%d/cmdline", p.cmd.Process.Pid))
		if strings.Contains(shown, password) || !strings.Contains(shown, n.resp) {
			t.Errorf("the list of processes shows %q", shown)
		}
	}
}
