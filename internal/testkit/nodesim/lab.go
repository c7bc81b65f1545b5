package nodesim

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/netio/network"
	"github.com/redoubtdb/redoubt/internal/testkit/bubble"
)

// Lab lends the machines and the network of a scenario to a test that has steps and assertions of its own. It has no
// clients and no checks. Its methods, and those of its nodes, are safe for concurrent use.
type Lab struct{ w *world }

// RunLab runs f under virtual time, where it can have no subtests. It then kills all nodes, and shows their logs if the
// test has failed.
func RunLab(t *testing.T, f func(*testing.T, *Lab)) {
	t.Helper()
	watchdog := time.AfterFunc(realTimeMax, func() { abort(t.Name()) })
	defer watchdog.Stop()
	w := &world{root: newRoot(t)}
	defer os.RemoveAll(w.root)
	defer func() {
		if t.Failed() {
			t.Log("the nodes' logs:\n" + strings.Join(w.trace, "\n"))
		}
	}()
	startSignalHandling()
	bubble.Run(t, false, func(t *testing.T) {
		const seed = 1
		end := w.begin(seed)
		defer end()
		f(t, &Lab{w})
	})
}

// Network is that of clients and tools, which reach every node.
func (l *Lab) Network() network.Network { return l.w.outside }

// NewDir makes an empty directory, in which syncs are as cheap as on the nodes' volumes.
func (l *Lab) NewDir() string { return l.w.newVolume().path }

// Node is a machine of a Lab. If its process ends by itself, a supervisor starts it again.
type Node struct {
	RespAddr, StandaloneAddr string

	w *world
	m *machine
}

// Add adds a node that is off, and has an empty volume.
func (l *Lab) Add(id string) *Node {
	w := l.w
	w.mu.Lock()
	defer w.mu.Unlock()
	m := &machine{number: len(w.machines) + 1, volume: w.newVolume(), settings: map[string]string{"node-id": id}}
	w.machines = append(w.machines, m)
	return &Node{RespAddr: m.respAddr(), StandaloneAddr: m.standaloneAddr(), w: w, m: m}
}

// Start runs "redoubt server" with the node's id, directory and addresses, which the flags may override. It does not
// wait.
func (n *Node) Start(flags ...string) {
	n.w.mu.Lock()
	n.m.flags = slices.Clone(flags)
	n.w.mu.Unlock()
	n.w.start(n.m)
}

// HoldLevel keeps the node, from its next start, from beginning a cluster above a level or raising one. 0 ends that.
func (n *Node) HoldLevel(level fsm.Level) {
	n.w.mu.Lock()
	defer n.w.mu.Unlock()
	n.m.levelMax = level
}

// Kill ends the process as SIGKILL does, and leaves the node off.
func (n *Node) Kill() { n.w.kill(n.m) }

// Freeze holds back all that a running node sends or is sent for a time. It does not wait.
func (n *Node) Freeze(length time.Duration) { n.w.freezeFor(n.w.processOf(n.m), length) }

// Stall keeps a running node from applying entries for a time. It does not wait.
func (n *Node) Stall(length time.Duration) {
	p := n.w.processOf(n.m)
	p.stalled.Store(true)
	time.AfterFunc(length, func() { p.stalled.Store(false) })
}

// HasLogged reports whether a line of the node's log contains the text.
func (n *Node) HasLogged(text string) bool {
	n.w.traceMu.Lock()
	defer n.w.traceMu.Unlock()
	return slices.ContainsFunc(n.w.trace, func(line string) bool {
		_, message, isOwn := strings.Cut(line, logIndent+n.m.String()+" ")
		return isOwn && strings.Contains(message, text)
	})
}

// CutOff lets each of the nodes reach no other node, and ends the previous cut.
func (l *Lab) CutOff(nodes ...*Node) {
	var machines []*machine
	for _, n := range nodes {
		machines = append(machines, n.m)
	}
	l.w.notef("cut off are %v", machines)
	l.w.board.isolateEach(machines...)
}
