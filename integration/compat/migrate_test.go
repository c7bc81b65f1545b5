package compat

import (
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/dataset"
	"github.com/redoubtdb/redoubt/integration/internal/oracle"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// TestMigrate runs the same MIGRATE commands from Redis to Redoubt and the other way, and compares the replies.
func TestMigrate(t *testing.T) {
	t.Parallel()
	theirAddr, ourAddr := oracle.StartRedis(t, "--enable-debug-command", "yes"), testnode.Start(t)
	redis, redoubt := talk.Dial(t, theirAddr), talk.Dial(t, ourAddr)
	closed := testcluster.FreeAddr(t)
	output := map[string]string{}
	for _, from := range []struct {
		name     string
		c, other *respclient.Conn
		to       string
	}{{"redis", redis, redoubt, ourAddr}, {"ours", redoubt, redis, theirAddr}} {
		host, port, _ := net.SplitHostPort(from.to)
		_, nobody, _ := net.SplitHostPort(closed)
		talk.SendAll(t, from.c, []string{"FLUSHALL"})
		talk.SendAll(t, from.other, []string{"FLUSHALL"})
		say := func(words string) {
			words = strings.NewReplacer("HOST", host, "PORT", port, "CLOSED", nobody).Replace(words)
			args := strings.Fields(words)
			for i, a := range args {
				if a == `""` {
					args[i] = ""
				}
			}
			v := talk.MustDo(t, from.c, args...)
			output[from.name] += fmt.Sprintf("%s: %c%s\n", strings.Replace(words, port, "PORT", 1), v.Kind, v.Text())
		}
		for _, words := range []string{
			"MIGRATE HOST PORT a 0 20000", "SET a 1", "MIGRATE HOST PORT a 3 20000", "EXISTS a", "SET a 2 PX 100000", "MIGRATE HOST PORT a 3 20000",
			"EXISTS a", "MIGRATE HOST PORT a 3 20000 COPY REPLACE", "EXISTS a", "RPUSH b x y", "SADD c x", `MIGRATE HOST PORT "" 0 20000 KEYS a b c nothing`,
			"DBSIZE", "SET a 1", "SET d 1", `MIGRATE HOST PORT "" 0 20000 KEYS a d`, "EXISTS a", "EXISTS d", "MIGRATE HOST PORT a 99 20000", "EXISTS a",
			"MIGRATE HOST PORT a 0 20000 KEYS b", "MIGRATE HOST PORT a 0 x", "MIGRATE HOST PORT a x 20000", "MIGRATE HOST PORT a 0 20000 BAD",
			"MIGRATE HOST PORT a 0 20000 AUTH", "MIGRATE HOST PORT a 0 20000 AUTH2 user", "MIGRATE HOST PORT a 0 20000 AUTH2 nobody wrong", "EXISTS a",
			"MIGRATE HOST CLOSED a 0 20000", "EXISTS a", `MIGRATE HOST PORT "" 0 20000`,
		} {
			say(words)
		}
		for _, question := range []string{"GET a", "LRANGE b 0 -1", "SMEMBERS c", "GET d", "DBSIZE"} {
			output[from.name] += fmt.Sprintf("there, %s: %v\n", question, talk.MustDo(t, from.other, strings.Fields(question)...))
		}
		talk.SendAll(t, from.other, []string{"SELECT", "3"})
		if ttl := talk.MustDo(t, from.other, "PTTL", "a").Int; ttl <= 0 || ttl > 100000 {
			t.Errorf("%s: the key lives for %d ms more", from.name, ttl)
		}
		talk.SendAll(t, from.other, []string{"SELECT", "0"})
	}
	a, b := strings.ReplaceAll(output["redis"], closed[strings.LastIndex(closed, ":")+1:], "CLOSED"), strings.ReplaceAll(output["ours"], closed[strings.LastIndex(closed, ":")+1:], "CLOSED")
	if a != b {
		t.Errorf("Redis says\n%s\nours says\n%s", a, b)
	}
	talk.SendAll(t, redoubt, []string{"MULTI"}, []string{"SET", "half", "1"})
	host, port := talk.SplitAddr(t, closed)
	if v := talk.MustDo(t, redoubt, "MIGRATE", host, port, "half", "0", "1000"); !strings.Contains(v.Str, "inside a transaction") {
		t.Errorf("MIGRATE inside MULTI: %v", v)
	}
	if v := talk.MustDo(t, redoubt, "EXEC"); !strings.HasPrefix(v.Str, "EXECABORT") || talk.MustDo(t, redoubt, "EXISTS", "half").Int != 0 {
		t.Errorf("EXEC with MIGRATE: %v", v)
	}
	// A value of each encoding must survive the round trip.
	talk.SendAll(t, redis, []string{"FLUSHALL"})
	talk.SendAll(t, redoubt, []string{"FLUSHALL"})
	for name, calls := range dataset.ValuesOfAllEncodings() {
		talk.SendAll(t, redis, dataset.WithKey(name, calls)...)
		talk.SendAll(t, redis, dataset.WithKey("copy of "+name, calls)...)
		there, here := strings.Split(ourAddr, ":"), strings.Split(theirAddr, ":")
		if v := talk.MustDo(t, redis, "MIGRATE", there[0], there[1], name, "0", "20000"); v.Str != "OK" {
			t.Fatalf("%s: %v", name, v)
		}
		if v := talk.MustDo(t, redoubt, "MIGRATE", here[0], here[1], name, "0", "20000"); v.Str != "OK" {
			t.Fatalf("%s: %v", name, v)
		}
		if d := talk.MustDo(t, redis, "DEBUG", "DIGEST-VALUE", name, "copy of "+name).Elems; d[0].Str != d[1].Str {
			t.Errorf("%s comes back as something else", name)
		}
	}
}

// The target acknowledges a message at the source while it receives the stream, so the stream must come again.
func TestMigrateUnderAConsumer(t *testing.T) {
	t.Parallel()
	addr := testnode.Start(t)
	conn, consumer := talk.Dial(t, addr), talk.Dial(t, addr)
	for _, line := range []string{"XADD x 1 f v", "XGROUP CREATE x g 0", "XREADGROUP GROUP g c STREAMS x >"} {
		talk.SendAll(t, conn, strings.Fields(line))
	}
	var copies atomic.Int32
	host, port, _ := net.SplitHostPort(resptest.Fake(t, func(call []string) string {
		if strings.HasPrefix(call[0], "RESTORE") {
			_, _ = consumer.Do("XACK", "x", "g", "1") // After a failure no second copy comes.
			copies.Add(1)
		}
		return "+OK\r\n"
	}))
	testenv.Contains(t, talk.MustDo(t, conn, "MIGRATE", host, port, "x", "0", "20000").Str, "OK")
	if left := talk.MustDo(t, conn, "EXISTS", "x").Int; copies.Load() != 2 || left != 0 {
		t.Errorf("the target has got %d copies, and the source has %d", copies.Load(), left)
	}
}

// TestMigrateUnderWrites checks that writes to a key during its migration are not lost.
func TestMigrateUnderWrites(t *testing.T) {
	t.Parallel()
	theirAddr, ourAddr := oracle.StartRedis(t), testnode.Start(t)
	redis, redoubt, writer := talk.Dial(t, theirAddr), talk.Dial(t, ourAddr), talk.Dial(t, ourAddr)
	host, port, _ := net.SplitHostPort(theirAddr)
	talk.SendAll(t, redoubt, []string{"RPUSH", "list", strings.Repeat("x", 1<<20)})
	const pushes = 200
	done := make(chan int)
	go func() {
		acked := 0
		for range pushes {
			if v, err := writer.Do("RPUSHX", "list", "y"); err == nil && v.Int > 0 {
				acked++
			}
		}
		done <- acked
	}()
	v := talk.MustDo(t, redoubt, "MIGRATE", host, port, "list", "0", "20000")
	acked := <-done
	there, here := talk.MustDo(t, redis, "LLEN", "list").Int, talk.MustDo(t, redoubt, "LLEN", "list").Int
	if v.Str != "OK" || here != 0 || int(there) != 1+acked {
		t.Errorf("%v: %d elements there, %d here, %d pushes were acknowledged", v, there, here, acked)
	}
	t.Logf("%v, %d of %d pushes came before the key was gone", v, acked, pushes)
}
