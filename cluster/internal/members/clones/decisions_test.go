package clones

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/members/addrbook"
	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/transport"
)

const home = "n3:raft"

// member is a detector whose probes of n3's address wait until the test answers them.
type member struct {
	*Detector
	t       *testing.T
	probes  chan func([]byte, transport.Identity, error)
	dropped []string
}

func (m *member) Go(_ transport.Target, _ byte, _ []byte, _ time.Time, done func([]byte, transport.Identity, error)) {
	m.probes <- done
}

func withMember(t *testing.T, test func(t *testing.T, m *member)) {
	synctest.Test(t, func(t *testing.T) {
		m := &member{t: t, probes: make(chan func([]byte, transport.Identity, error), 8)}
		life, rpc := parttest.Life(t), new(parttest.Raft).Client("n1", m)
		rpc.Closing = life.Closing()
		m.Detector = New(Config{
			Profile: parttest.Profile, RPC: rpc, Life: life, Clock: parttest.Clock{}, Logger: parttest.Logger,
			Addr: func(id string) string { return map[string]string{"n3": home}[id] },
			Drop: func(process string) { m.dropped = append(m.dropped, process) },
		})
		test(t, m)
		time.Sleep(time.Second)
		if len(m.probes) > 0 {
			t.Error("the address is asked without need")
		}
	})
}

func caller(process string) transport.Identity {
	return transport.Identity{NodeID: "n3", Process: process}
}

// meet has a process identify itself at n3's address.
func (m *member) meet(process string) {
	testenv.Must(m.t, m.Check(transport.Identity{NodeID: "n3", Process: process, DialedAt: home}))
}

// begin runs f until it has returned or waits.
func begin[T any](f func() T) chan T {
	result := make(chan T, 1)
	go func() { result <- f() }()
	synctest.Wait()
	return result
}

func (m *member) call(peer transport.Identity) chan error {
	return begin(func() error { return m.Check(peer) })
}

// answer completes a probe, and lets the pause before another one pass.
func (m *member) answer(process string, err error) {
	(<-m.probes)(nil, caller(process), err)
	time.Sleep(processRetry)
	synctest.Wait()
}

func TestWhatBecomesOfASecondProcess(t *testing.T) {
	for _, c := range []struct {
		name      string
		meanwhile string // a process that identifies itself at the address during the probe
		there     string
		err, want error
		accepted  string
	}{
		{name: "the original answers", there: "first", want: transport.ErrCopy, accepted: "first"},
		{name: "the caller answers", there: "second", accepted: "second"},
		{name: "an older build answers", accepted: "second"},
		{name: "nobody answers", err: transport.ErrDial, accepted: "second"},
		{name: "the answer is an error", there: "first", err: transport.ErrDial, accepted: "second"},
		{name: "the probe cannot be sent", err: transport.ErrBusy, want: transport.ErrBusy, accepted: "first"},
		{name: "the original dies", meanwhile: "first", err: transport.ErrDial, accepted: "second"},
		{name: "the original restarts", meanwhile: "third", err: transport.ErrDial, want: transport.ErrCopy, accepted: "third"},
		{name: "the answer is newer than a handshake", meanwhile: "third", there: "second", accepted: "second"},
	} {
		withMember(t, func(t *testing.T, m *member) {
			m.meet("first")
			verdict := m.call(caller("second"))
			if c.meanwhile != "" {
				m.meet(c.meanwhile)
			}
			m.answer(c.there, c.err)
			if err := <-verdict; !errors.Is(err, c.want) || !m.isAccepted(caller(c.accepted)) {
				t.Fatalf("%s: the second process gets %v, and %s is accepted", c.name, err, m.byNode["n3"].current)
			}
			testenv.Must(t, m.Check(caller(c.accepted)))
			isCopy := c.want == transport.ErrCopy
			if slices.Contains(m.dropped, "second") != isCopy {
				t.Errorf("%s: the connections of %v are closed", c.name, m.dropped)
			}
			if isCopy && !errors.Is(m.Check(caller("second")), transport.ErrCopy) {
				t.Errorf("%s: the copy is accepted at its next call", c.name)
			}
		})
	}
}

func TestUnverifiedProcessWinsNoVote(t *testing.T) {
	for _, there := range []string{"first", "original"} {
		withMember(t, func(t *testing.T, m *member) {
			testenv.Must(t, m.Check(caller("first")))
			vote := begin(func() bool { return m.AwaitVerified("n3") })
			original := begin(func() bool { return m.IsOriginal(caller("first")) })
			m.answer("", transport.ErrBusy)
			m.answer("", transport.ErrBackoff)
			if len(vote)+len(original) > 0 {
				t.Fatal("a process is judged before its address has answered")
			}
			m.answer(there, nil)
			if want := there == "first"; <-vote != want || <-original != want {
				t.Errorf("with %q at the address, the caller's vote or change of address is not %t", there, want)
			}
			if !m.AwaitVerified("n3") {
				t.Error("the accepted process wins no vote")
			}
		})
	}
}

func TestFirstCallerIsNoOriginalBeforeItIsVerified(t *testing.T) {
	withMember(t, func(t *testing.T, m *member) {
		m.meet("first")
		other := transport.Identity{NodeID: "n3", Instance: "another directory", Process: "copy"}
		original := begin(func() bool { return m.IsOriginal(other) })
		m.answer("original", nil)
		if <-original {
			t.Error("a copy may change the node's address")
		}
	})
}

func TestBackoffIsNoProofThatTheOriginalIsGone(t *testing.T) {
	withMember(t, func(t *testing.T, m *member) {
		m.meet("first")
		verdict, probes := m.call(caller("second")), 0
		for ; len(verdict) == 0; probes++ {
			m.answer("", transport.ErrBackoff)
		}
		if err := <-verdict; !errors.Is(err, transport.ErrBackoff) || probes < 2 {
			t.Errorf("after %d probes that were never sent, the second process gets %v", probes, err)
		}
	})
}

func TestOneVerificationAtATime(t *testing.T) {
	withMember(t, func(t *testing.T, m *member) {
		m.meet("first")
		verdict := m.call(caller("second"))
		if err := m.Check(caller("third")); err != errVerifying {
			t.Errorf("a third process gets %v", err)
		}
		replacement := transport.Identity{NodeID: "n3", Instance: "another directory", Process: "new", DialedAt: home}
		testenv.Must(t, m.Check(replacement))
		m.answer("", transport.ErrDial)
		if err := <-verdict; err != errVerifying || !m.IsOriginal(replacement) {
			t.Errorf("a process of the replaced directory gets %v", err)
		}
	})
}

func TestWhoIsNotVerified(t *testing.T) {
	withMember(t, func(t *testing.T, m *member) {
		m.meet("first")
		stranger := transport.Identity{NodeID: "no member", Process: "p", DialedAt: "elsewhere"}
		for _, peer := range []transport.Identity{caller(""), stranger} {
			if m.Check(peer) != nil || !m.IsOriginal(peer) || !m.AwaitVerified(peer.NodeID) {
				t.Errorf("%+v is refused", peer)
			}
		}
	})
}

func TestTrackedNodesAreLimited(t *testing.T) {
	withMember(t, func(t *testing.T, m *member) {
		m.meet("first")
		m.cfg.Addr = func(string) string { return home }
		for i := range addrbook.EntriesMax {
			testenv.Must(t, m.Check(transport.Identity{NodeID: fmt.Sprint(i), Process: "p", DialedAt: home}))
		}
		m.meet("second")
		if len(m.byNode) != addrbook.EntriesMax || m.isAccepted(caller("first")) {
			t.Errorf("%d nodes are tracked, or a known one no longer is", len(m.byNode))
		}
	})
}

func TestVerificationEndsWithTheNode(t *testing.T) {
	for _, err := range []error{transport.ErrBusy, transport.ErrBackoff} {
		withMember(t, func(t *testing.T, m *member) {
			testenv.Must(t, m.Check(caller("first")))
			(<-m.probes)(nil, transport.Identity{}, err)
			synctest.Wait()
			m.cfg.Life.Wait()
			if len(m.probes) > 0 {
				t.Errorf("a closed node asks again after %v", err)
			}
		})
	}
}

func TestOnlyAVerifiedProcessIsNamedToAProxy(t *testing.T) {
	withMember(t, func(t *testing.T, m *member) {
		expect := func(instance, want string) {
			t.Helper()
			synctest.Wait()
			if got := m.Accepted("n3", instance); got != want {
				t.Errorf("accepted %q, want %q", got, want)
			}
		}
		expect("", "")
		m.meet("first")
		expect("", "first")
		expect("new", "")
		<-m.call(transport.Identity{NodeID: "n3", Instance: "new", Process: "copy"})
		expect("new", "")
		m.answer("original", nil)
		expect("new", "original")
	})
}
