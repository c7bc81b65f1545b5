package resp_test

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// externalReplica plays an external replica.
type externalReplica struct {
	t *testing.T
	*respclient.Conn
	id     string
	offset int64
}

func newExternalReplica(t *testing.T, s *resptest.Server, capabilities ...string) *externalReplica {
	t.Helper()
	r := &externalReplica{t: t, Conn: s.Dial(t)}
	r.Timeout = testTimeout
	for _, c := range capabilities {
		expect(t, r.Conn, "OK", "REPLCONF", "listening-port", "7", "capa", c)
	}
	return r
}

// line reads a raw line.
func (r *externalReplica) line() string {
	r.t.Helper()
	var b strings.Builder
	for !strings.HasSuffix(b.String(), "\r\n") { // A lone LF is a keepalive.
		if _, err := io.CopyN(&b, r, 1); err != nil {
			r.t.Fatal(err)
		}
	}
	return strings.TrimSpace(b.String())
}

// sync makes a full sync and returns the RDB file.
func (r *externalReplica) sync() (file string) {
	r.t.Helper()
	f := strings.Fields(text(r.t, r.Conn, "PSYNC", "?", "-1"))
	if len(f) != 3 || f[0] != "FULLRESYNC" || len(f[1]) != 40 {
		r.t.Fatalf("PSYNC: %q", f)
	}
	r.id = f[1]
	r.offset, _ = strconv.ParseInt(f[2], 10, 64)
	var b strings.Builder
	head := r.line()
	if mark, ok := strings.CutPrefix(head, "$EOF:"); ok {
		for !strings.HasSuffix(b.String(), mark) {
			if _, err := io.CopyN(&b, r, 1); err != nil {
				r.t.Fatal(err)
			}
		}
		r.ack()
		return strings.TrimSuffix(b.String(), mark)
	}
	n, err := strconv.ParseInt(head[1:], 10, 64)
	if err == nil {
		_, err = io.CopyN(&b, r, n)
	}
	if err != nil {
		r.t.Fatalf("%q: %v", head, err)
	}
	return b.String()
}

// ack acknowledges the offset as Redis 7.2 does with an append-only file.
func (r *externalReplica) ack() {
	r.t.Helper()
	offset := strconv.FormatInt(r.offset, 10)
	testenv.Must(r.t, r.Send("REPLCONF", "ACK", offset, "FACK", offset))
}

// next returns the next command of the stream, skipping PING.
func (r *externalReplica) next() string {
	r.t.Helper()
	for {
		v, err := r.Receive()
		testenv.Must(r.t, err)
		words := v.Strings()
		r.offset += int64(len(respclient.AppendCommand(nil, words...)))
		if words[0] != "PING" {
			return strings.Join(words, " ")
		}
	}
}

func (r *externalReplica) expect(want ...string) {
	r.t.Helper()
	for _, w := range want {
		if got := r.next(); got != w {
			r.t.Errorf("the stream has %q, want %q", got, w)
		}
	}
}

func replicationInfo(t *testing.T, c *respclient.Conn) map[string]string {
	t.Helper()
	return respclient.ParseInfo(text(t, c, "INFO", "replication"))
}

// A replica gets a snapshot, with a length or an EOF mark, and then the stream. It can resume after a reconnect.
func TestExternalReplica(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *resptest.Server) {
		c := s.Dial(t)
		expect(t, c, "OK", "SET", "first", "1")
		if f := replicationInfo(t, c); f["redis_replicas"] != "" || f["redis_repl_id"] != "" {
			t.Errorf("nobody follows: %v", f)
		}
		a, b := newExternalReplica(t, s, "eof", "psync2"), newExternalReplica(t, s)
		for _, r := range []*externalReplica{a, b} {
			if file := r.sync(); !strings.HasPrefix(file, "REDIS0010") || !strings.Contains(file, "first") {
				t.Errorf("%q", file)
			}
		}
		expect(t, c, "OK", "SET", "k", "1")
		a.expect("SELECT 0", "SET k 1")
		b.expect("SELECT 0", "SET k 1")
		a.ack()
		testenv.Eventually(t, "it is acknowledged", func() bool {
			f := replicationInfo(t, c)
			// The stream's only PING may have come after the acknowledged write.
			unacked := must(strconv.Atoi(f["redis_repl_offset"])) - int(a.offset)
			return f["redis_replicas"] == "2" && f["connected_slaves"] == "0" &&
				(unacked == 0 || unacked == len(encode("PING"))) &&
				strings.Contains(f["redis_replica0"], fmt.Sprintf("ip=127.0.0.1,port=7,state=online,offset=%d", a.offset))
		})
		_ = a.Close()
		expect(t, c, "OK", "SET", "k", "2")
		again := newExternalReplica(t, s, "psync2")
		expect(t, again.Conn, "CONTINUE "+a.id, "PSYNC", a.id, strconv.FormatInt(a.offset+1, 10))
		again.expect("SET k 2")
		for _, place := range [][]string{{a.id, "1000000"}, {strings.Repeat("0", 40), "1"}, {a.id, "-5"}} {
			if got := text(t, newExternalReplica(t, s).Conn, "PSYNC", place[0], place[1]); !strings.HasPrefix(got, "FULLRESYNC") {
				t.Errorf("PSYNC %q: %s", place, got)
			}
		}
	}, "repl-ping-replica-period 3600")
}

// over waits for the end of the connection.
func (r *externalReplica) over() {
	r.t.Helper()
	for {
		switch _, err := r.Receive(); {
		case errors.Is(err, os.ErrDeadlineExceeded):
			r.t.Fatal("it is not cut off")
		case err != nil:
			return
		}
	}
}

// A replica that does not read is disconnected.
func TestExternalReplicaLimits(t *testing.T) {
	s := resptest.Start(t, "client-output-buffer-limit replica 1mb 0 0", "repl-backlog-size 100kb")
	c := s.Dial(t)
	newExternalReplica(t, s, "eof").sync()
	testenv.Eventually(t, "it is cut off", func() bool {
		text(t, c, "SET", "k", strings.Repeat("v", 1<<19))
		return replicationInfo(t, c)["redis_replicas"] == "0"
	})
	awaitInfo(t, c, outputLimitCounter+":1")
}

// A silent replica is disconnected after repl-timeout, and the stream ends after repl-backlog-ttl.
func TestExternalReplicaTimeouts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := resp.NewServer(resp.Options{
			Config:  configOf(t, "repl-backlog-ttl 1\nrepl-timeout 5\nrepl-ping-replica-period 3600"),
			Backend: resptest.NewBackend(), Table: resptest.Table(), EntryBytesMax: resptest.EntryBytesMax,
		})
		defer s.Close(testTimeout)
		dial := func() *respclient.Conn {
			return respclient.NewConn(must(s.Connect(&net.TCPAddr{IP: net.IPv6loopback})))
		}
		follow := func() *externalReplica {
			r := &externalReplica{t: t, Conn: dial()}
			r.sync()
			return r
		}
		c, silent, loading := dial(), follow(), follow()
		s.StartCron()
		expectNext(t, silent.Conn, "PING")
		expectNext(t, loading.Conn, "PING")
		time.Sleep(4 * time.Second)
		sendRaw(t, loading.Conn, "\n") // An empty line is a sign of life.
		silent.over()
		expect(t, c, "OK", "SET", "k", "v")
		loading.expect("SELECT 0", "SET k v")
		_ = loading.Close()
		time.Sleep(3 * time.Second)
		if id := replicationInfo(t, c)["redis_repl_id"]; id != "" {
			t.Errorf("stream %s has outlived repl-backlog-ttl", id)
		}
		killed := follow()
		expect(t, c, "1", "CLIENT", "KILL", "TYPE", "replica")
		killed.over()
	})
}

// REPLCONF replies with Redis's errors.
func TestReplconf(t *testing.T) {
	s := resptest.Start(t)
	c := s.Dial(t)
	for call, want := range map[string]string{
		"REPLCONF": "OK", "REPLCONF capa": "-ERR syntax error", "REPLCONF capa eof capa none": "OK", "REPLCONF listening-port x": "-ERR value is not an integer or out of range",
		"REPLCONF bogus 1": "-ERR Unrecognized REPLCONF option: bogus", "PSYNC ? x": "-ERR value is not an integer or out of range",
	} {
		if got := text(t, c, strings.Fields(call)...); got != want {
			t.Errorf("%s: %q, want %q", call, got, want)
		}
	}
	expect(t, c, "OK", "MULTI")
	if got := text(t, c, "SYNC"); got != "-ERR Command not allowed inside a transaction" {
		t.Errorf("SYNC in MULTI: %q", got)
	}
}

// A replica that skipped the commands of a module would go on with other data than its master's.
func TestReplicaIsToldOfModuleValues(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *resptest.Server) {
		c, r := s.Dial(t), newExternalReplica(t, s)
		r.sync()
		expect(t, c, "OK", "JSON.SET", "doc", "$", "[1]")
		for v, err := r.Receive(); err == nil; v, err = r.Receive() {
			if v.Strings()[0] != "PING" {
				t.Fatalf("the stream goes on with %q", v.Strings())
			}
		}
		again := newExternalReplica(t, s)
		if got := text(t, again.Conn, "PSYNC", r.id, "1"); !strings.Contains(got, "set repl-module-types to yes") {
			t.Errorf("PSYNC: %s", got)
		}
		export := newExternalReplica(t, s)
		expect(t, export.Conn, "OK", "REPLCONF", "rdb-only", "1")
		exported := export.sync()
		expect(t, c, "OK", "CONFIG", "SET", "repl-module-types", "yes")
		able := newExternalReplica(t, s)
		file := able.sync()
		expect(t, c, "OK", "JSON.SET", "doc", "$[0]", "2")
		able.expect("SELECT 0", "JSON.SET doc $[0] 2")
		if !strings.Contains(file, "[1]") || !strings.Contains(exported, "[1]") {
			t.Errorf("a replica with modules gets %q, and an export %q", file, exported)
		}
	})
}

// lostOnReplicas has writes that leave something which a Redis replica cannot get, with the setting that accepts that.
var lostOnReplicas = []struct{ write, setting string }{
	{"HEXPIRE h 1000 FIELDS 1 f", "repl-lose-field-ttls"},
	{"HSETEX new EX 1000 FIELDS 1 f v", "repl-lose-field-ttls"},
	{"XADD s IDMP producer 1 * f v", "repl-lose-stream-state"},
	{"XCFGSET s IDMP-DURATION 500", "repl-lose-stream-state"},
	{"XNACK s g FAIL IDS 1 1-1", "repl-lose-stream-state"},
}

func TestReplicaIsRefusedWhatItWouldLose(t *testing.T) {
	for _, lost := range lostOnReplicas {
		t.Run(lost.write, func(t *testing.T) {
			s := resptest.Start(t)
			c := s.Dial(t)
			write := func(line string) {
				t.Helper()
				if got := text(t, c, strings.Fields(line)...); strings.HasPrefix(got, "-") {
					t.Fatalf("%s: %s", line, got)
				}
			}
			for _, line := range []string{"HSET h f v", "XADD s 1-1 f v", "XGROUP CREATE s g 0", "XREADGROUP GROUP g c STREAMS s >"} {
				write(line)
			}
			r := newExternalReplica(t, s)
			r.sync()
			exact := newExternalReplica(t, s)
			expect(t, exact.Conn, "OK", "REPLCONF", "redoubt-stream", "exact")
			exact.sync()
			write(lost.write)
			write("SET last 1")
			if followsUntilSet(r) || !followsUntilSet(exact) {
				t.Error("the stream for Redis goes on, or the exact one has ended")
			}
			if got := text(t, newExternalReplica(t, s).Conn, "PSYNC", "?", "-1"); !strings.Contains(got, "set "+lost.setting+" to yes") {
				t.Errorf("PSYNC: %s", got)
			}
			for _, option := range [][2]string{{"rdb-only", "1"}, {"redoubt-stream", "exact"}} {
				unaffected := newExternalReplica(t, s)
				expect(t, unaffected.Conn, "OK", "REPLCONF", option[0], option[1])
				unaffected.sync()
			}
			expect(t, c, "OK", "CONFIG", "SET", lost.setting, "yes")
			resigned := newExternalReplica(t, s)
			resigned.sync()
			write("HSET h g v")
			write("XADD s * f v")
			write("SET last 2")
			if !followsUntilSet(resigned) {
				t.Error("the stream has ended despite the setting")
			}
		})
	}
}

// followsUntilSet reports whether a replica gets a SET before its stream ends.
func followsUntilSet(r *externalReplica) bool {
	for v, err := r.Receive(); err == nil; v, err = r.Receive() {
		if v.Strings()[0] == "SET" {
			return true
		}
	}
	return false
}
