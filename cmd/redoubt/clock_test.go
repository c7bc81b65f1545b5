package main

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// unixTime returns the seconds of the node's TIME reply.
func (n *node) unixTime(t *testing.T) int64 {
	t.Helper()
	seconds, _, _ := strings.Cut(n.ask("TIME"), " ")
	s, err := strconv.ParseInt(seconds, 10, 64)
	testenv.Must(t, err)
	return s
}

// A single node adopts a shifted wall clock once the shift has persisted for a while, and log time never goes back.
func TestDebugClockOffset(t *testing.T) {
	t.Parallel()
	n := newNode(t, "n1").start(t, "--bootstrap", "--enable-debug-command", "yes")
	n.awaitReply("OK", "SET", "k", "v", "EX", "3600")
	n.expect("OK", "DEBUG", "CLOCK-OFFSET", "7200000")
	if ahead := n.unixTime(t) - time.Now().Unix(); ahead > 60 {
		t.Errorf("TIME is %d s ahead at once", ahead)
	}
	n.await("INFO shows that log time is behind the clock", func() bool {
		ahead, _ := strconv.ParseInt(respclient.ParseInfo(n.ask("INFO", "raft"))["raft_log_time_ahead_ms"], 10, 64)
		return ahead < -time.Hour.Milliseconds()
	})
	if !testing.Short() { // Adopting the shift takes 10 to 20 s. TestLogClock in package cluster covers it in make test.
		n.await("it believes its clock", func() bool { return n.unixTime(t)-time.Now().Unix() >= 7199 })
		n.expect("", "GET", "k")
		n.expect("OK", "DEBUG", "CLOCK-OFFSET", "0")
		// Log time stays two hours ahead, so a deadline one hour ahead of the system clock has already passed.
		n.expect("OK", "SET", "late", "v", "EXAT", strconv.FormatInt(time.Now().Unix()+3600, 10))
		n.expect("", "GET", "late")
	}
	for _, bad := range []string{"x", "1.5", "", "9223372036854775807", "-9223372036854775808"} {
		if got := n.ask("DEBUG", "CLOCK-OFFSET", bad); got == "OK" {
			t.Errorf("CLOCK-OFFSET %q was taken", bad)
		}
	}
}

func TestClockOffsetNeedsDebug(t *testing.T) {
	t.Parallel()
	n := newNode(t, "n1").start(t, "--bootstrap")
	if got := n.ask("DEBUG", "CLOCK-OFFSET", "7200000"); got == "OK" {
		t.Error("DEBUG is off, and CLOCK-OFFSET works")
	}
	if ahead := n.unixTime(t) - time.Now().Unix(); ahead > 60 {
		t.Errorf("TIME is %d s ahead", ahead)
	}
}
