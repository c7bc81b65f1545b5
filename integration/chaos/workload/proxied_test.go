package workload_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/chaos/workload"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// faultyProxy never invalidates a key. It gives every third write the reply refusal, unless that is empty.
type faultyProxy struct {
	refusal       string
	appliesAnyway bool
	// enough is called once the proxy has seen writesSeen writes.
	enough     func()
	writesSeen int

	mu     sync.Mutex
	writes int
	values map[string]string
}

func (p *faultyProxy) serve(nc net.Conn) {
	for conn := respclient.NewConn(nc); ; {
		v, err := conn.Receive()
		if err == nil {
			_, err = io.WriteString(nc, p.answer(v.Strings()))
		}
		if err != nil {
			return
		}
	}
}

func (p *faultyProxy) answer(words []string) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if words[0] != "GET" && words[0] != "SET" {
		return "+OK\r\n"
	}
	reply := fmt.Sprintf("+%s\r\n", p.values[words[1]])
	if words[0] == "GET" {
		return reply
	}
	if p.writes++; p.writes == p.writesSeen {
		p.enough()
	}
	refuses := p.refusal != "" && p.writes%3 == 0
	if !refuses || p.appliesAnyway {
		p.values[words[1]] = words[2]
	}
	if refuses {
		return "-" + p.refusal + " because\r\n"
	}
	return reply
}

func TestFaultsOfAProxyAreFound(t *testing.T) {
	for name, tc := range map[string]struct {
		workload, want string
		proxy          *faultyProxy
	}{
		"CLUSTERDOWN in front of a write": {"resend", "RAN TWICE", &faultyProxy{refusal: "CLUSTERDOWN", writesSeen: 100}},
		"NOTAPPLIED in front of a write":  {"resend", "", &faultyProxy{refusal: "NOTAPPLIED", writesSeen: 100}},
		"NOTAPPLIED, but applied":         {"resend", "was refused", &faultyProxy{refusal: "NOTAPPLIED", appliesAnyway: true, writesSeen: 100}},
		"no invalidation":                 {"cache", "STALE", &faultyProxy{writesSeen: 2}},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			tc.proxy.enough, tc.proxy.values = cancel, map[string]string{}
			addr := testenv.Serve(t, tc.proxy.serve)
			w, err := workload.New(tc.workload, workload.Options{
				Nodes: func() []string { return []string{addr} }, Proxies: []func() string{func() string { return addr }},
				AnyNode: true, Clients: 1, Seed: 1, StaleMax: time.Millisecond,
			})
			testenv.Must(t, err)
			w.Run(ctx)
			found := strings.Join(w.Check().Violations, "\n")
			if !strings.Contains(found, tc.want) || tc.want == "" && found != "" {
				t.Errorf("want %q, and found %q", tc.want, found)
			}
		})
	}
}
