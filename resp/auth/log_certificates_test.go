package auth

import (
	"strconv"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/acl"
)

func TestCertificatesDoNotFloodTheLog(t *testing.T) {
	const keep, connections = 128, 1200
	for proxies, want := range map[int]int{12: 12, 300: certificateEntriesMax} {
		var l Log
		now := time.Unix(0, 0)
		l.Add(acl.Denial{Reason: acl.ByPassword}, "guess", "toplevel", "", now, keep)
		for i := range connections {
			now = now.Add(2 * groupInterval)
			l.Add(acl.Denial{Reason: acl.ByCertificate}, strconv.Itoa(i%proxies), "toplevel", "", now, keep)
		}
		entries := l.Get(keep)
		if len(entries) != want+1 || entries[want].User != "guess" || entries[0].User != strconv.Itoa(proxies-1) {
			t.Errorf("%d proxies leave %d entries, want %d and the failed login", proxies, len(entries), want)
		}
		if got := l.Denials(acl.ByCertificate); got != connections {
			t.Errorf("%d of %d connections are counted", got, connections)
		}
	}
}
