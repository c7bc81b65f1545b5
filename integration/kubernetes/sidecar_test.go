//go:build kubernetes && linux

package kubernetes

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// applicationImage is the image in deploy/kubernetes/sidecar.yaml that the program of these tests stands for.
const applicationImage = "application"

// TestSidecar applies the example as it is. Its applications count while every node moves to a new address, and while
// the leader falls silent. They also write after they are told to stop.
func TestSidecar(t *testing.T) {
	r := newRelease(t)
	r.secret = "redoubt"
	r.helm("install redoubt " + chart + " --set image.tag=1")
	healthy := func() { r.await("3 healthy nodes", func() error { return r.checkShard("redoubt", 3, r.pods()) }) }
	healthy()
	r.kubectl("apply -f ../../deploy/kubernetes/sidecar.yaml")
	service := "redoubt." + r.namespace + ".svc.cluster.local:6390"
	counts := func() map[string]string {
		v, _ := r.command(service, "HGETALL", "counts") // The callers try again.
		all := map[string]string{}
		for words := v.Strings(); len(words) > 1; words = words[2:] {
			all[words[0]] = words[1]
		}
		return all
	}
	awaitCounting := func() {
		var before map[string]string
		r.await("both applications have begun", func() error {
			before = counts()
			return expect(len(before) == 2, "%v", before)
		})
		r.await("both applications count", func() error {
			now := counts()
			for name, count := range before {
				if now[name] == count || now[name] == "" {
					return fmt.Errorf("%s stays at %s", name, count)
				}
			}
			return nil
		})
	}
	awaitCounting()
	for name := range r.pods() {
		r.replacePod(name, func() { r.delete("pods/" + name) })
		healthy()
		awaitCounting()
	}
	st, err := r.status("redoubt-0")
	r.must(err)
	r.must(hosts.unplug(r.namespace, st.LeaderID))
	awaitCounting()

	names := strings.Fields(r.kubectl("get pods -l app=application -o jsonpath={..metadata.name}"))
	r.kubectl("delete -f ../../deploy/kubernetes/sidecar.yaml")
	for _, name := range names {
		r.awaitLog(name, "redoubt-proxy has ended: <nil>")
		text := testenv.ReadText(t, inWork("logs", r.namespace+"."+name+".log"))
		t.Log(text)
		testenv.Contains(t, text, "the count is exact", "application has ended: <nil>")
		if strings.Count(text, "application has ended") != 1 {
			t.Errorf("the application in %s has failed", name)
		}
	}
}

// runApplication counts in a field of its own, and fails at a wrong count. It tolerates only the errors of an outage,
// which a busy machine can make longer than the proxy's timeout.
func runApplication() {
	stopping, _ := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	field := strconv.Itoa(os.Getpid())
	var conn *respclient.Conn
	var count, unknown int64
	increment := func() (err error) {
		if conn == nil {
			if conn, err = respclient.Dial(os.Getenv("REDIS_ADDR")); err != nil {
				log.Fatalf("the proxy does not listen: %v", err)
			}
			conn.Timeout = awaitLimit
			if _, err := respclient.Check(conn.Do("AUTH", os.Getenv("REDIS_PASSWORD"))); err != nil {
				return err
			}
		}
		v, err := respclient.Check(conn.Do("HINCRBY", "counts", field, "1"))
		if strings.HasPrefix(v.Str, "UNKNOWN") {
			unknown++
		}
		if err != nil {
			return err
		}
		if v.Int <= count || v.Int > count+1+unknown {
			log.Fatalf("%d follows %d", v.Int, count)
		}
		count = v.Int
		return nil
	}
	for tick.Sleep(stopping, 10*time.Millisecond) {
		if err := increment(); err != nil {
			log.Printf("a call has failed: %v", err)
			_ = conn.Close()
			conn = nil
		}
	}
	time.Sleep(2 * time.Second) // A proxy that was stopped at the same time is gone by now.
	if err := increment(); err != nil {
		log.Fatalf("the last write has failed: %v", err)
	}
	log.Printf("the count is exact: %d, with %d unknown", count, unknown)
}
