package importer

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/tools/walker"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

func TestRecordChanges(t *testing.T) {
	for stream, want := range map[string]string{
		"SELECT 2,MSET a 1 b 2,PUBLISH c m": "map[2:[a b]]",
		"SUNIONSTORE to a b":                "map[0:[to]]",
		"SORT a BY w* STORE to":             "map[0:[to]]",
		"MOVE a 3":                          "map[0:[a] 3:[a]]",
		"COPY 1 2 REPLACE DB 4":             "map[0:[2] 4:[2]]",
		"XGROUP CREATE s g 0,PFCOUNT h":     "map[0:[h s]]",
		"CLUSTER SYNCSLOTS FINISH":          "map[]",
		"CLUSTER SETSLOT 1 NODE id":         "map[]",
		"CLUSTER FLUSHSLOT 1":               "resync",
		"flushall":                          "resync",
		"GRAPH.QUERY a q":                   "stop",
		"JSON.SET a $ 1":                    "map[0:[a]]",
		"EVAL script 1 a":                   "stop",
		"RENAMED a":                         "stop",
	} {
		var s changeSet
		var err error
		db := 0
		for line := range strings.SplitSeq(stream, ",") {
			err = cmp.Or(err, s.record(&db, argsOf(strings.Fields(line)...), false))
		}
		changed, _ := s.take(nil)
		for _, keys := range changed {
			slices.Sort(keys)
		}
		got := fmt.Sprint(changed)
		if errors.As(err, new(resyncError)) {
			got = "resync"
		} else if err != nil {
			got = "stop"
		}
		if got != want {
			t.Errorf("%s: %s (%v), want %s", stream, got, err, want)
		}
	}
}

// The source must take writes again at the limit, and not only once the slow copy has ended.
func TestSlowCutOverIsUndone(t *testing.T) {
	unpaused := make(chan struct{})
	var replicas atomic.Value
	conn, err := respclient.Dial(resptest.Fake(t, func(words []string) string {
		switch words[1] {
		case "GET":
			return "*2\r\n+name\r\n+1\r\n"
		case "SET":
			replicas.Store(words[3])
		case "UNPAUSE":
			close(unpaused)
		}
		return "+OK\r\n"
	}))
	testenv.Must(t, err)
	defer conn.Close()
	master := &sourceConn{&walker.Conn{Conn: conn, Info: map[string]string{"redis_version": "7.0.0"}}}
	err = whileFenced([]*cutOver{{master: master}}, time.Millisecond, func() error {
		<-unpaused
		return nil
	})
	if err == nil || replicas.Load() != "1" {
		t.Errorf("min-replicas-to-write is %v: %v", replicas.Load(), err)
	}
}
