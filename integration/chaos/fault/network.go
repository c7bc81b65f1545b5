package fault

import (
	"errors"
	"io"

	"github.com/redoubtdb/redoubt/integration/testcluster"
)

// network connects the nodes.
type network interface {
	// add creates an endpoint for a node and returns its addresses.
	add(id string, number int) (ip, resp, raft string, err error)
	remove(id string) error
	// enter wraps a command so that it runs in the node's network.
	enter(n *Node, command []string) []string
	// clients returns the pseudo-node that represents the clients in calls to drop.
	clients() *Node
	// drop makes at discard a percentage (1 to 100) of the packets sent by from, until heal is called.
	drop(at, from *Node, percent int) error
	// dropPort is like drop for all TCP packets whose field, sport or dport, has a value. The port alone would not name
	// a connection, because those to different hosts may share one.
	dropPort(at, from *Node, field, port string) error
	heal(nodes []*Node) error
	close()
}

const (
	clientsID = "clients"
	subnet    = "10.99.0" // of the namespaces
	bridge    = "hub"     // connects them
)

// loopback is the fallback without namespaces. It cannot drop packets.
type loopback struct{}

func (loopback) add(string, int) (ip, resp, raft string, err error) {
	p := testcluster.NewProgram("", io.Discard)
	err = p.Do(func() { resp, raft = testcluster.FreeAddr(p), testcluster.FreeAddr(p) })
	return "127.0.0.1", resp, raft, err
}

func (loopback) clients() *Node                              { return &Node{ID: clientsID} }
func (loopback) close()                                      {}
func (loopback) remove(string) error                         { return nil }
func (loopback) enter(_ *Node, command []string) []string    { return command }
func (loopback) heal([]*Node) error                          { return nil }
func (loopback) dropPort(*Node, *Node, string, string) error { return errNoNamespaces }
func (loopback) drop(*Node, *Node, int) error                { return errNoNamespaces }

var errNoNamespaces = errors.New("the nodes share loopback: nothing can be cut")
