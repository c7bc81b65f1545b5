package members

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestReachOfTheSeeds(t *testing.T) {
	lookUp := func(_ context.Context, host string) ([]string, error) {
		switch host {
		case "service":
			return []string{"b", "c"}, nil
		case "retired":
			return nil, &net.DNSError{IsNotFound: true}
		case "timeout":
			return nil, &net.DNSError{IsTimeout: true}
		}
		return []string{host}, nil
	}
	for seeds, want := range map[string]string{
		"a:1":           "[a]",
		"service:1":     "[b c]",
		"a:1 z:1":       "[a] silent",
		"a:1 retired:1": "[a] silent",
		"a:1 timeout:1": "[a] silent unsure",
		"a:1 y:1":       "[a] silent", // It is a stranger.
		"a:1 s:1":       "[a] unsure", // It is another shard.
		"a-balancer:1":  "[a] unsure",
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newScene(t)
			s.clusters = map[string]string{"y": "theirs", "s": "ours-2"}
			s.set("abc", "a", 1)
			s.set("y", "y", 1)
			s.set("s", "s", 1)
			s.start(Config{Seeds: strings.Fields(seeds), Cluster: "ours", LookUp: lookUp})
			time.Sleep(3 * time.Second)
			reach := s.dir.Reach()
			got := fmt.Sprint(reach.Named) + map[bool]string{true: " silent"}[reach.Silent] + map[bool]string{true: " unsure"}[reach.Unsure]
			if got != want {
				t.Errorf("%s: got %s, want %s", seeds, got, want)
			}
		})
	}
}
