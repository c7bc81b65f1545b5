// Package activity collects for the console each member's last audit lines, and what it offers to proxies. This is no
// part of the status, because whoever may read that need not be allowed to see who has done what.
package activity

import (
	"encoding/json"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/contract/clientuse"
	"github.com/redoubtdb/redoubt/transport"
)

const (
	// method is that of the peer port: nothing -> JSON Report. cluster/internal/peerrpc has the others.
	method        = 36
	answerTimeout = 2 * time.Second
)

// Report is what one member tells.
type Report struct {
	Node string `json:"node"`
	// Silent is set, and nothing below it, if the member is down or its build does not know the question.
	Silent            bool   `json:"silent,omitempty"`
	StandalonePort    int64  `json:"standalone_port,omitempty"`
	TLSStandalonePort int64  `json:"tls_standalone_port,omitempty"`
	Links             int64  `json:"links,omitempty"` // of all proxies of the cluster
	Audit             []Line `json:"audit,omitempty"`
	// Proxies has those that are connected to the member.
	Proxies []clientuse.Connected `json:"proxies,omitempty"`
}

// Collector asks the members of one Raft cluster. It starts no goroutine, and any goroutine may use it.
type Collector struct {
	Peers  *transport.Transport
	Others func() []transport.Target
	Own    func() Report
}

// Serve answers the other members from now on. Call it once.
func (c Collector) Serve() {
	c.Peers.Handle(method, func(transport.Identity, []byte) ([]byte, error) { return json.Marshal(c.Own()) })
}

// Collect returns a Report for each member.
func (c Collector) Collect() []Report {
	others := c.Others()
	reports := make([]Report, len(others))
	var answered sync.WaitGroup
	for i, member := range others {
		answered.Add(1)
		c.Peers.Go(member, method, nil, time.Now().Add(answerTimeout), func(answer []byte, _ transport.Identity, err error) {
			defer answered.Done()
			if err != nil || json.Unmarshal(answer, &reports[i]) != nil {
				reports[i] = Report{Node: member.NodeID, Silent: true}
			}
		})
	}
	answered.Wait()
	return append(reports, c.Own())
}
