package migration

import (
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/redisimport"
	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const (
	foreignReplID = "0123456789012345678901234567890123456789"
	// foreignCopy is an RDB file with the string "k" and the vector set "vs", which Redis 8 stores as a module value.
	foreignCopy = "REDIS0013\xfe\x00\x07\x02vs\x81\xbd\xe7\x2d\xa2\xbb\x1e\xb4\x00\x00\x00\x01k\x01v\xff\x00\x00\x00\x00\x00\x00\x00\x00"
)

// answerReplica imitates a Redis 8 that sends foreignCopy and then one write to each of its keys.
func answerReplica(c net.Conn) {
	info := "redis_version:8.0.0\r\nrole:master\r\nmaster_replid:" + foreignReplID + "\r\n"
	calls := redisimport.NewCommandReader(c, 0, 1<<20)
	for {
		args, err := calls.Next()
		if err != nil {
			return
		}
		reply := "+OK\r\n"
		switch strings.ToLower(string(args[0])) {
		case "info":
			reply = fmt.Sprintf("$%d\r\n%s\r\n", len(info), info)
		case "replconf":
			if strings.EqualFold(string(args[1]), "ack") { // A reply would land in the stream of writes.
				continue
			}
		case "psync":
			reply = "+FULLRESYNC " + foreignReplID + " 0\r\n" + fmt.Sprintf("$%d\r\n", len(foreignCopy)) + foreignCopy
			stream := respclient.AppendCommand(nil, "VADD", "vs", "VALUES", "1", "1", "e")
			reply += string(respclient.AppendCommand(stream, "APPEND", "k", "w"))
		}
		if _, err := io.WriteString(c, reply); err != nil {
			return
		}
	}
}

// TestImportSkips checks that an unsupported type stops a live import, or is counted with --skip-unsupported.
func TestImportSkips(t *testing.T) {
	t.Parallel()
	addr, c := testenv.Serve(t, answerReplica), testcluster.Start(t, testcluster.Options{Nodes: 1})
	to := c.Leader().RespAddr
	if output, status := operator.Import(t, "redis://"+addr, "--addr", to); status != 1 || !strings.Contains(output, `key "vs"`) || !strings.Contains(output, "--skip-unsupported") {
		t.Errorf("exit status %d: %s", status, output)
	}
	c.Do("REDOUBT", "IMPORT", "ABORT")
	if output, status := operator.Import(t, "redis://"+addr, "--addr", to, "--skip-unsupported"); status != 0 || !strings.Contains(output, `key "vs"`) {
		t.Errorf("exit status %d: %s", status, output)
	}
	c.Await("its writes are here", func() bool {
		return c.Leader().Info("replication", "import_skipped") == "2" && c.Do("GET", "k").Str == "vw"
	})
	c.Do("REPLICAOF", "NO", "ONE")
	if v := c.Do("GET", "k"); v.Str != "vw" {
		t.Errorf("%v", v)
	}
}

// TestStopWhileASourceIsSilent checks that an unresponsive import source does not delay a shutdown, at any stage of the
// import.
func TestStopWhileASourceIsSilent(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 1})
	n := c.Nodes[0]
	source := startSilentSource(t)
	stop := func(command string, reached <-chan struct{}) {
		select {
		case <-reached:
		case <-time.After(testcluster.AwaitTimeout):
			t.Fatalf("the source was not asked for %s", command)
		}
		if e := n.Term(); e.Code != 0 {
			t.Errorf("silent at %s: it ended with status %d", command, e.Code)
		}
	}
	reached := source.silentAt("INFO") // sent before the import begins
	w := n.Dial()
	defer w.Close()
	testenv.Must(t, w.Send("REPLICAOF", "127.0.0.1", source.port))
	stop("INFO", reached)
	for i, command := range testenv.Size([]string{"its stream"}, []string{"PSYNC", "its data", "its stream", "PING"}) {
		reached := source.silentAt(command)
		n.Restart()
		if i == 0 {
			c.Leader()
			if v := n.Do("REPLICAOF", "127.0.0.1", source.port); v.IsError() {
				t.Fatal(v.Str)
			}
		}
		stop(command, reached)
	}
}

// silentSource imitates an empty Redis that stops responding at a chosen stage.
type silentSource struct {
	port string

	mu      sync.Mutex
	command string
	reached chan struct{}
}

func startSilentSource(t *testing.T) *silentSource {
	s := &silentSource{}
	_, s.port = talk.SplitAddr(t, testenv.Serve(t, s.serve))
	return s
}

// silentAt chooses the stage at which the source hangs. The returned channel is closed when a client reaches it.
func (s *silentSource) silentAt(command string) <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.command, s.reached = command, make(chan struct{})
	return s.reached
}

// silent reports whether the source hangs at this stage.
func (s *silentSource) silent(command string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if command != s.command {
		return false
	}
	select {
	case <-s.reached:
	default:
		close(s.reached)
	}
	return true
}

func (s *silentSource) serve(nc net.Conn) {
	const emptyRDB = "REDIS0011\xff\x00\x00\x00\x00\x00\x00\x00\x00"
	replica := respclient.NewConn(nc) // commands parse as array replies
	for {
		call, err := replica.Receive()
		if err != nil {
			return
		}
		if len(call.Elems) == 0 {
			continue
		}
		command, answers := call.Elems[0].Str, []string{"+OK\r\n"}
		switch command {
		case "INFO":
			answers = []string{"$17\r\nredis_version:7\r\n\r\n"}
		case "PSYNC":
			id := strings.Repeat("0", 40)
			answers = []string{"+FULLRESYNC " + id + " 1\r\n", fmt.Sprintf("$%d\r\n", len(emptyRDB)), emptyRDB}
		}
		silent := false
		for i, text := range answers {
			if silent = s.silent([]string{command, "its data", "its data"}[i]); silent {
				break
			}
			if err := replica.SendRaw([]byte(text)); err != nil {
				return
			}
		}
		if silent || command == "PSYNC" && s.silent("its stream") {
			_ = nc.SetDeadline(time.Time{}) // respclient has set one
			_, _ = io.Copy(io.Discard, nc)
			return
		}
	}
}
