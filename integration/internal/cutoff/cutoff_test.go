package cutoff

import (
	"flag"
	"io"
	"net"
	"os"
	"syscall"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

var sendTo = flag.String("send-to", "", "act as the command that is cut off")

func TestCutFollowsTheRequest(t *testing.T) {
	if *sendTo != "" {
		c, err := net.Dial("tcp", *sendTo)
		testenv.Must(t, err)
		for _, request := range []string{"a", "b", "c"} {
			_, err := io.WriteString(io.MultiWriter(os.Stdout, c), request)
			testenv.Must(t, err)
		}
		return
	}
	received := make(chan string, 1)
	addr := testenv.Serve(t, func(c net.Conn) {
		all, _ := io.ReadAll(c)
		received <- string(all)
	})
	for after, want := range []string{"abc", "a", "ab"} {
		r := Cut{After: after, Signal: syscall.SIGKILL}.run(t, []string{os.Args[0], "-send-to", addr})
		if got := <-received; got != want || r.Requests != len(want) || (r.Status == 0) != (after == 0) {
			t.Errorf("after %d: the server got %q; %+v", after, got, r)
		}
	}
}
