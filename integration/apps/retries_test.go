package main

import (
	"fmt"
	"io"
	"net"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// mishaps are the columns of the table. The first attempt at a producer's nth job meets the nth of them. The timeout
// comes last, since a library may wait forever.
var mishaps = []string{"READONLY", "CLUSTERDOWN", "TRYAGAIN", "LOADING", "UNKNOWN", disconnect, timeout}

const (
	disconnect = "disconnect"
	timeout    = "timeout"
	// patience is how long a library may be silent before it is said to wait.
	patience = 15 * time.Second
)

// TestTableOfRetries runs the libraries against a Redis whose replies are falsified, and compares what they do with
// their rows in the manual.
func TestTableOfRetries(t *testing.T) {
	testenv.FullOnly(t, "TestShortRun")
	manual := testenv.ReadText(t, root+"/docs/build/FAILURES.md")
	for title, a := range tabledLibraries(t) {
		t.Run(title, func(t *testing.T) {
			t.Parallel()
			if !a.installed() {
				testenv.Skipf(t, "%s is missing", a.producer[0])
			}
			row := fmt.Sprintf("| %s | %s |", title, strings.Join(reactions(t, a), " | "))
			t.Log(row)
			// A busy machine makes timeouts seem longer.
			seconds := regexp.MustCompile(`after \d+ s`)
			if !strings.Contains(seconds.ReplaceAllString(manual, ""), seconds.ReplaceAllString(row, "")) {
				t.Error("docs/build/FAILURES.md lacks this row")
			}
		})
	}
}

// tabledLibraries returns the producers by the titles of their rows.
func tabledLibraries(t *testing.T) map[string]application {
	top, err := filepath.Abs(root)
	testenv.Must(t, err)
	producer := func(name string, args ...string) application {
		picked, err := pick(name, applications(top), func(a application) string { return a.name })
		testenv.Must(t, err)
		return application{name: name, producer: append(picked[0].producer, args...)}
	}
	node := func(library string) application {
		return application{name: library, producer: []string{"node", "programs/counter.js", library}}
	}
	return map[string]application{
		"go-redis 9":               producer("go-redis"),
		"redis-py 7":               producer("redis-py-7"),
		"redis-py 7 with Sentinel": producer("redis-py-7", "sentinel"),
		"redis-py 4":               producer("redis-py-4"),
		"redis-py 4 with Sentinel": producer("redis-py-4", "sentinel"),
		"ioredis 5":                node("ioredis"),
		"node-redis 6":             node("node-redis"),
		"Celery 5.6":               producer("celery-5.6"),
		"Celery 5.2":               producer("celery-5.2"),
		"RQ 2 on redis-py 7":       producer("rq-2"),
		"RQ 1 on redis-py 4":       producer("rq-1"),
		"Sidekiq 6 on redis-rb 4":  producer("sidekiq"),
		"BullMQ 6":                 producer("bullmq"),
	}
}

// reactions returns what a library does after each of the mishaps.
func reactions(t *testing.T, a application) (row []string) {
	redis := startControl(t, options{redis: "redis-server", dir: t.TempDir()})
	f := &falsifier{server: redis.addr(), attempts: map[int][]time.Time{}}
	a.pause = 100 * time.Millisecond
	deploy(t, a, t.TempDir(), startTap(t, new(net.Dialer), testenv.Serve(t, f.relay)))
	for n, mishap := range mishaps {
		var reaction string
		testcluster.Await(t, "the library reacts to "+mishap, func() bool {
			reaction = f.reaction(n)
			return reaction != ""
		})
		row = append(row, reaction)
	}
	return row
}

// falsifier relays commands to Redis, except for the first attempts at the first jobs of lane 0.
type falsifier struct {
	server string

	mu       sync.Mutex
	attempts map[int][]time.Time // by the number of the job
}

// reaction describes what has followed the first attempt at a job, or returns "" if it is too early to tell.
func (f *falsifier) reaction(n int) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	attempts, nextJob := f.attempts[n], f.attempts[n+1]
	after := func(then time.Time) string {
		if mishaps[n] != timeout {
			return ""
		}
		return fmt.Sprintf(" after %.0f s", then.Sub(attempts[0]).Seconds())
	}
	switch {
	case len(attempts) > 1:
		return "retry" + after(attempts[1])
	case len(nextJob) > 0:
		return "error" + after(nextJob[0])
	case len(attempts) == 1 && time.Since(attempts[0]) > patience:
		return "waits"
	}
	return ""
}

var jobOfLaneZero = regexp.MustCompile(`job-\d+-0-(\d+)`)

// mishap records an attempt if the request is one, and returns what is to befall it, or "".
func (f *falsifier) mishap(request [][]string) string {
	match := jobOfLaneZero.FindStringSubmatch(fmt.Sprint(request))
	if match == nil {
		return ""
	}
	n, _ := strconv.Atoi(match[1]) // The pattern has matched digits.
	f.mu.Lock()
	defer f.mu.Unlock()
	f.attempts[n] = append(f.attempts[n], time.Now())
	if n >= len(mishaps) || len(f.attempts[n]) > 1 {
		return ""
	}
	return mishaps[n]
}

// relay lets Redis make the false replies by scripts, so that all replies keep their order and their protocol.
func (f *falsifier) relay(client net.Conn) {
	server, err := net.Dial("tcp", f.server)
	if err != nil {
		return
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	defer server.Close()
	wg.Go(func() { _, _ = io.Copy(client, server) })
	commands := respclient.NewConn(client)
	commands.Timeout = testcluster.AwaitTimeout
	for {
		request, err := readRequest(commands)
		if err != nil {
			return
		}
		switch mishap := f.mishap(request); mishap {
		case "":
		case disconnect:
			return
		case timeout:
			_, _ = io.Copy(io.Discard, client)
			return
		default:
			refuse(request, mishap)
		}
		for _, command := range request {
			if strings.EqualFold(command[0], "SENTINEL") {
				command = sentinelMasters(client.LocalAddr().String())
			}
			_, _ = server.Write(respclient.AppendCommand(nil, command...)) // The library sees what follows from an error.
		}
	}
}

// readRequest reads one command, one transaction, or Sidekiq's pipeline of SADD and LPUSH.
func readRequest(c *respclient.Conn) (request [][]string, err error) {
	for {
		v, err := c.Receive()
		if err != nil {
			return nil, err
		}
		command := v.Strings()
		request = append(request, command)
		inTransaction := strings.EqualFold(request[0][0], "MULTI") && !strings.EqualFold(command[0], "EXEC")
		beginsSidekiqPipeline := strings.EqualFold(command[0], "SADD") && command[1] == "queues"
		if !inTransaction && !beginsSidekiqPipeline {
			return request, nil
		}
	}
}

func script(format string, args ...any) []string {
	return []string{"EVAL", fmt.Sprintf(format, args...), "0"}
}

// refuse rewrites a request so that it has no effect, and its last command gets an error.
func refuse(request [][]string, code string) {
	for i := range request {
		request[i] = script("return {ok='QUEUED'}")
	}
	request[0] = script("return {ok='OK'}")
	request[len(request)-1] = script("return {err='%s for a test'}", code)
}

// sentinelMasters returns a command that is answered like SENTINEL MASTERS, with addr as the master.
func sentinelMasters(addr string) []string {
	host, port, _ := strings.Cut(addr, ":")
	return script("return {{'name','mymaster','ip','%s','port','%s','flags','master','num-other-sentinels','0'}}", host, port)
}
