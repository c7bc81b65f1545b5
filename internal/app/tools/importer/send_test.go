package importer

import (
	"encoding/json"
	"errors"
	"strings"
	"sync"
	"testing"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/fsm/redisimport"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// scriptedSender returns a sender to a node that gives the listed replies in order, where "" drops the connection. sent
// returns the commands that it has received.
func scriptedSender(t *testing.T, replies ...string) (s *sender, sent func() string) {
	var mu sync.Mutex
	var addr string
	var log []string
	mu.Lock()
	defer mu.Unlock()
	addr = resptest.Fake(t, func(words []string) (reply string) {
		mu.Lock()
		defer mu.Unlock()
		switch line := strings.Join(words, " "); {
		case line == "REDOUBT STATUS":
			st, _ := json.Marshal(cluster.ClusterStatus{LeaderID: "n", Members: []cluster.MemberStatus{leaderAt(addr)}})
			return "+" + string(st) + "\r\n"
		case words[0] == "REDOUBT", words[0] == "CLIENT", len(replies) == 0:
			return "-ERR unknown subcommand\r\n"
		default:
			log = append(log, line)
		}
		reply, replies = replies[0], replies[1:]
		if reply != "" {
			reply += "\r\n"
		}
		return reply
	})
	s = newSender(t.Context(), &clusterclient.Admin{Addr: addr}, terminal.Discard())
	t.Cleanup(s.close)
	return s, func() string {
		mu.Lock()
		defer mu.Unlock()
		return strings.Join(log, ",")
	}
}

func leaderAt(addr string) (m cluster.MemberStatus) {
	m.ID, m.State, m.RespAddr = "n", "leader", addr
	return m
}

func TestLoadTellsKeptKeysFromUnsureOnes(t *testing.T) {
	s, _ := scriptedSender(t, "-BUSYKEY", "-UNKNOWN", "+OK", "-BUSYKEY")
	var outcomes [3]Outcome
	l := &Loader{im: &importer{sender: s}, options: LoadOptions{
		Place:     func(key clusterclient.Key) (*Target, error) { return &Target{key, int(key.Name[0] - 'a')}, nil },
		OnOutcome: func(step int, outcome Outcome) { outcomes[step] = outcome },
	}}
	var err error
	for _, key := range []string{"a", "b", "c"} {
		err = errors.Join(err, l.take(&redisimport.Call{Key: []byte(key), Args: argsOf("RESTORE", key), Unordered: true}))
	}
	if err = errors.Join(err, s.finish()); err != nil || outcomes != [3]Outcome{Kept, Unsure, Written} {
		t.Errorf("outcomes %v: %v", outcomes, err)
	}
}

func TestSenderRepeatsWhatIsNotConfirmed(t *testing.T) {
	const txn, stale = "MULTI,A,B,EXEC", "*2\r\n-ERR The ID specified in XADD is equal or smaller\r\n+OK"
	for name, tc := range map[string]struct {
		unordered bool
		replies   string
		sent      string
		kept      uint64
		fails     bool
	}{
		"redirected":          {true, "-MOVED 1 :1,+OK,-BUSYKEY", "A,B,A", 1, false},
		"unknown":             {true, "-BUSYKEY,-UNKNOWN,-BUSYKEY", "A,B,B", 1, false},
		"refused for good":    {true, "-OOM,+OK", "A,B", 0, true},
		"full Bloom filter":   {true, "-ERR non scaling filter is full,+OK", "A,B", 0, false},
		"part refused":        {false, "+OK,-TRYAGAIN,+QUEUED,-EXECABORT,+OK,+QUEUED,+QUEUED,*2\r\n+OK\r\n+OK", txn + "," + txn, 0, false},
		"parts applied twice": {false, "+OK,+QUEUED,+QUEUED,,+OK,+QUEUED,+QUEUED," + stale, txn + "," + txn, 0, false},
		"part fails":          {false, "+OK,+QUEUED,+QUEUED," + stale, txn, 0, true},
	} {
		t.Run(name, func(t *testing.T) {
			s, sent := scriptedSender(t, strings.Split(tc.replies, ",")...)
			send := func(name string) error {
				return s.enqueue(&redisimport.Call{Args: argsOf(name), Unordered: tc.unordered})
			}
			err := errors.Join(send("A"), send("B"), s.finish())
			if (err != nil) != tc.fails || sent() != tc.sent || s.kept != tc.kept {
				t.Errorf("sent %s, kept %d: %v", sent(), s.kept, err)
			}
		})
	}
}
