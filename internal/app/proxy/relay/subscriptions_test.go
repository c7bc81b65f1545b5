package relay

import (
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestPublisherLetsInterruptedSubscribersGoFirst(t *testing.T) {
	for name, resumes := range map[string]bool{"resumed": true, "still away": false} {
		t.Run(name, func(t *testing.T) {
			now := time.Unix(1e9, 0)
			shared, shard, r := newShared(), new(Shard), new(recorder)
			shard.links.put(heldLink{id: "7", used: now})
			begin := func(ports Ports, command string) *Session {
				s := New(shared, shard, ports, Client{})
				s.FromClient(now, []byte(command))
				s.Connected()
				s.FromNode(now, encodeReplies("ours-resumes +info"))
				return s
			}
			subscriber := begin(new(recorder), "SUBSCRIBE a\r\n")
			subscriber.FromNode(now, encodeReplies("+OK >1 +p1 *3 $9 subscribe $1 a :1"))
			subscriber.NodeLost(now, Died)
			publisher := begin(r, "PUBLISH a m\r\n")
			if got := r.take(); strings.Contains(got, "PUBLISH") {
				t.Fatalf("the publisher has not waited: %s", got)
			}
			wait := publisherWaitMax
			if resumes {
				subscriber.Connected()
				subscriber.FromNode(now, encodeReplies("ours-resumes +OK"))
				wait = publisherPause
			}
			publisher.Tick(now.Add(wait))
			testenv.Contains(t, r.take(), "PUBLISH a m")
		})
	}
}
