package clusterclient

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// scriptedLeader starts a node that gives the listed replies in order, where "" drops the connection. sent returns the
// commands that took them.
func scriptedLeader(t *testing.T, replies ...string) (_ *Admin, sent func() string) {
	var mu sync.Mutex
	var log []string
	var self cluster.MemberStatus
	self.ID, self.State = "n", "leader"
	clients := 0
	mu.Lock()
	defer mu.Unlock()
	self.RespAddr = resptest.Fake(t, func(words []string) string {
		mu.Lock()
		defer mu.Unlock()
		line := strings.Join(words, " ")
		switch {
		case line == "REDOUBT STATUS":
			st, _ := json.Marshal(cluster.ClusterStatus{LeaderID: "n", Members: []cluster.MemberStatus{self}})
			return "+" + string(st) + "\r\n"
		case line == "CLIENT ID":
			clients++
			return fmt.Sprintf(":%d\r\n", clients)
		case words[0] == "REDOUBT", strings.HasPrefix(line, "CLIENT SETINFO"), len(replies) == 0:
			return "-ERR unknown subcommand\r\n"
		}
		log = append(log, line)
		reply := replies[0]
		replies = replies[1:]
		if reply == "" {
			return ""
		}
		return reply + "\r\n"
	})
	return &Admin{Addr: self.RespAddr}, func() string {
		mu.Lock()
		defer mu.Unlock()
		return strings.Join(log, ",")
	}
}

// A connection that was replaced unnoticed would have lost its WATCH.
func TestLeaderReconnectsOnlyAfterClose(t *testing.T) {
	a, sent := scriptedLeader(t, "", "+OK")
	leader := NewLeader(a)
	defer leader.Close()
	do := func(command string) error {
		c, err := leader.Conn(t.Context(), 0)
		if err == nil {
			_, err = c.Do(command)
		}
		return err
	}
	if do("A") == nil || do("B") == nil {
		t.Error("a broken connection has answered")
	}
	leader.Close()
	if err := do("C"); err != nil || sent() != "A,C" {
		t.Errorf("sent %s: %v", sent(), err)
	}
}

func TestLeadersKillASilentConnectionBeforeTheyGoOn(t *testing.T) {
	a, sent := scriptedLeader(t, "+OK", ":1", "+OK", "+OK")
	leaders := NewLeaders(a)
	for _, result := range []error{os.ErrDeadlineExceeded, nil, nil} {
		if err := leaders.Locate(t.Context()); err != nil {
			t.Fatal(err)
		}
		err := leaders.Each(func(_ int, leader *Leader) error {
			return leader.Spread(t.Context(), 0, 1, func(c *LeaderConn, _, _ int) error {
				_, err := c.Do("SET")
				return errors.Join(err, result)
			})
		})
		leaders.Close()
		if !errors.Is(err, result) {
			t.Fatalf("got %v, want %v", err, result)
		}
	}
	if sent() != "SET,CLIENT KILL ID 1,SET,SET" {
		t.Errorf("sent %s", sent())
	}
}

func TestAskRepeatsOnlyOpenQuestions(t *testing.T) {
	for name, tc := range map[string]struct {
		secondDB            int
		replies, sent, want string
	}{
		"redirected":       {0, "-MOVED 1 :1,+b,+a", "A,B,A", "a,b"},
		"unknown":          {0, "+a,-UNKNOWN,+b", "A,B,B", "a,b"},
		"lasting error":    {0, "-WRONGTYPE,+b", "A,B", "WRONGTYPE,b"},
		"disconnected":     {3, "+a,+OK,,+OK,+b", "A,SELECT 3,B,SELECT 3,B", "a,b"},
		"no such database": {3, "+a,-ERR out of range,+b", "A,SELECT 3", ""},
	} {
		t.Run(name, func(t *testing.T) {
			a, sent := scriptedLeader(t, strings.Split(tc.replies, ",")...)
			replies, err := Ask(t.Context(), a, []Question{{Key{0, "a"}, []string{"A"}}, {Key{tc.secondDB, "b"}, []string{"B"}}})
			var got []string
			for _, reply := range replies {
				got = append(got, reply.Str)
			}
			if (err != nil) != (tc.want == "") || strings.Join(got, ",") != tc.want || sent() != tc.sent {
				t.Errorf("sent %s, got %q: %v", sent(), got, err)
			}
		})
	}
}

func TestBatchOfQuestionsIsLimited(t *testing.T) {
	questions := make([]Question, batchQuestionsMax+1)
	replies := make([]respclient.Value, len(questions))
	if n := len(nextBatch(questions, replies)); n != batchQuestionsMax {
		t.Errorf("a batch has %d small questions", n)
	}
	questions[0].Words = []string{strings.Repeat("x", batchBytesMax+1)}
	if n := len(nextBatch(questions, replies)); n != 1 {
		t.Errorf("a batch with a large question has %d", n)
	}
}
