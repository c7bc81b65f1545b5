package members

import (
	"net"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/testcluster"
)

func TestStrictCheckFailsNodesThatShareAnAddress(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3})
	leader, follower := c.Leader(), c.Followers()[0]
	check := []string{"cluster", "check", "--strict", "--addr", leader.RespAddr}
	operator.MustRun(t, append(check, "--patience", "20s")...)

	host, port, _ := net.SplitHostPort(leader.RespAddr)
	follower.Do("CONFIG", "SET", "replica-announce-ip", host, "replica-announce-port", port)
	shares := "it shares the client address " + leader.RespAddr + " with " + leader.ID
	if status := leader.Do("REDOUBT", "STATUS").Str; !strings.Contains(status, shares) {
		t.Errorf("the status lacks the finding: %s", status)
	}
	operator.MustFail(t, follower.ID+": "+shares, check...)
	operator.MustRun(t, append(check, "--except", "addresses")...)

	follower.Do("CONFIG", "SET", "replica-announce-port", "0")
	operator.MustRun(t, append(check, "--patience", "20s")...)
}
