package errcode

import (
	"errors"
	"fmt"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/netio/psync"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// The texts are spelled out, because released servers go on sending them.
func TestRepliesOfReleasedServers(t *testing.T) {
	for code, text := range map[Code]string{
		Moved:             "EXECABORT Transaction discarded because of: MOVED 1 a:1",
		Loading:           "NOTAPPLIED loading: the index is being built: 5 % done",
		Busy:              "BUSY Redis is busy running a script.",
		AlreadyExists:     "Index already exists",
		FilterFull:        "ERR non scaling filter is full",
		InvalidIP:         "ERR Invalid IP address or hostname specified",
		LibraryExists:     "ERR Library 'l' already exists",
		NoDatabase:        "ERR SELECT is not allowed in cluster mode",
		NoPasswordSet:     "ERR AUTH <password> called without any password configured for the default user.",
		NoSuchSeries:      "ERR TSDB: the key does not exist",
		NoSuchLibrary:     "ERR Library not found",
		NoSuchKey:         "ERR no such key",
		StreamIDTooLow:    "ERR The ID specified in XADD is equal or smaller than the target stream top item",
		Syntax:            "ERR syntax error",
		UnknownAnything:   "ERR unknown subcommand 'SHARDS'",
		UnknownCommand:    "ERR unknown command 'FUNCTION'",
		LoginRefused:      "ERR the source says: WRONGPASS invalid username-password pair",
		FeedLimit:         "ERR a feed has up to 64 groups",
		HoldsData:         "ERR the cluster holds data, which the import would replace",
		ImportLostIndexes: "ERR " + psync.LossOfIndexes,
		ImportLostTimes:   "ERR " + psync.LossOfSampleTimes,
		ImportLostWrites:  "ERR REDOUBT IMPORT ACCEPT-LOSS keeps them as they are",
		LeadershipLost:    "ERR remote: leadership was lost while the write was in flight",
		NoLeader:          "ERR cannot follow a:1: the cluster has no leader at the moment",
		NotLeader:         "ERR remote: leadership is being handed over",
		NotRedoubt:        "ERR unknown command 'REDOUBT', with args beginning with: 'STATUS'",
		QuotedLoading:     "ERR cannot follow a:1: LOADING the data are being loaded",
		RestoreSlotsMoved: "ERR this shard has gained slots since the record of this restore was opened",
		RestoreSuperseded: "ERR another run has taken over the record of this restore",
		UnknownAction:     "ERR unknown action check-add",
		VoidTryAgain:      "ERR n2 is not parked yet; try again",
	} {
		if !Is(fmt.Errorf("wrapped: %w", respclient.ReplyError(text)), NoPerm, code) {
			t.Errorf("%q lacks the code %q", text, code)
		}
		if Is(errors.New(text), code) || Is(nil, code) || OfValue(respclient.Value{Str: text}).Is(code) {
			t.Errorf("%q is found in what is no error reply", code)
		}
		if Reply("BUSYKEY Target key name exists").Is(code) {
			t.Errorf("%q is found in another reply", code)
		}
	}
}

func TestRedirect(t *testing.T) {
	for text, want := range map[Reply]Redirect{
		"MOVED 1 10.0.0.2:7000":  {Addr: "10.0.0.2:7000"},
		"ASK 1 :7001":            {Addr: "from:7001", Asking: true},
		"MOVED 1 fe80::1:7000":   {Addr: "[fe80::1]:7000"},
		"MOVED 1 [fe80::1]:7000": {Addr: "[fe80::1]:7000"},
		"REDIRECT other:7000":    {Addr: "other:7000"},
		"MOVED":                  {},
		"ERR 1 a:1":              {},
	} {
		if got, ok := text.Redirect("from:1"); got != want || ok != (want.Addr != "") {
			t.Errorf("%q: %+v, %v", text, got, ok)
		}
	}
}
