package backup

import (
	"strconv"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// A tool may try its commands on a few keys only if the user's rights are the same for all.
func TestToolsFindTheOneKeyThatAUserMayNotWrite(t *testing.T) {
	t.Parallel()
	n, conn := startArchived(t)
	sendLine(t, conn, "ACL SETUSER narrow on >pw +@all %R~* ~a:[0-46-9]*")
	_, err := respclient.Check(conn.Do("ACL", "SETUSER", "selecting", "on", ">pw", "+@all", "-restore", "~*", "(+restore ~a:[0-46-9]*)"))
	testenv.Must(t, err)
	setAll := func(value string) {
		args := []string{"MSET"}
		for i := 1000; i < 10_000; i++ {
			if i/1000 != 5 || i == 5500 {
				args = append(args, "a:"+strconv.Itoa(i), value)
			}
		}
		_, err := respclient.Check(conn.Do(args...))
		testenv.Must(t, err)
	}
	setAll("good")
	revert := revertOf(t, n.RespAddr, func() { setAll("bad") })
	for _, user := range []string{"narrow", "selecting"} {
		operator.MustFail(t, "NOPERM", append(revert, "--partial", "--user", user, "--password", "pw")...)
		expectLine(t, conn, "MGET a:1000 a:9999", "bad,bad")
	}
	sendLine(t, conn, "ACL SETUSER selecting clearselectors")
	operator.MustFail(t, "NOPERM", append(revert, "--partial", "--dry-run", "--user", "selecting", "--password", "pw")...)
}
