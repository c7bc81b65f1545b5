package nodesim

import (
	"net"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/testkit/testcert"
)

// playOnThree makes one move in a cluster of three nodes.
func playOnThree(t *testing.T, play func(*world, *shard)) {
	moves = append(moves, move{name: "own", make: func(w *world, m *machine) { play(w, m.shard) }})
	defer func() { moves = moves[:len(moves)-1] }()
	r := Scenario{Beginning: "chart", Moves: []string{"own:first"}, Brief: true}.Run(t)
	if len(r.Violations) > 0 {
		t.Errorf("%q:\n%s", r.Violations, strings.Join(r.Trace, "\n"))
	}
}

func TestBudgetFollowsAResizedMember(t *testing.T) {
	playOnThree(t, func(w *world, s *shard) {
		for _, resized := range s.main {
			for _, limit := range []int64{2e9, 4e9, 3e9, 0} {
				w.nodeOf(resized).SetMemoryLimit(limit)
				differs := func(m *machine) bool { return w.nodeOf(m).Machine().Budget().Data != limit/10*7 }
				if !w.await(settleLimit, func() bool { return !slices.ContainsFunc(s.main, differs) }) {
					w.violatef("the budget does not follow a limit of %d on %s", limit, resized)
				}
			}
		}
	})
}

// No certificate is verified without node-tls, so one for another host serves.
func TestTLSIsTurnedOnNodeByNode(t *testing.T) {
	dir := t.TempDir()
	playOnThree(t, func(w *world, s *shard) {
		cert, key := testcert.SelfSigned(t, "ca", time.Hour).IssueLasting(time.Hour, "for another host").
			Write(filepath.Join(dir, "cert"), filepath.Join(dir, "key"))
		for _, m := range slices.Concat(s.main, s.main) { // The second round meets the refusal of plain text.
			w.kill(m)
			w.set("tls-cert-file", cert, m)
			w.set("tls-key-file", key, m)
			w.start(m)
			if !w.await(settleLimit, w.healthy) {
				w.violatef("the cluster is not healthy once %s has a certificate", m)
			}
			time.Sleep(5 * time.Second)
		}
	})
}

func TestCertificatesThatLastAMinute(t *testing.T) {
	dir := t.TempDir()
	playOnThree(t, func(w *world, s *shard) {
		ca := testcert.SelfSigned(t, "ca", time.Hour)
		trusted, _ := ca.Write(filepath.Join(dir, "ca"), filepath.Join(dir, "ca.key"))
		cert, key := filepath.Join(dir, "cert"), filepath.Join(dir, "key")
		renew := func(life time.Duration) { ca.IssueLasting(life, "node", net.ParseIP(loopback)).Write(cert, key) }
		w.kill(s.main...)
		for name, value := range map[string]string{
			"node-tls": "yes", "tls-ca-cert-file": trusted, "tls-cert-file": cert, "tls-key-file": key,
		} {
			w.set(name, value, s.main...)
		}
		renew(time.Minute)
		w.start(s.main...)
		for range 3 {
			time.Sleep(40 * time.Second)
			for _, m := range s.main {
				if c := w.nodeOf(m).Status().Certificates[0]; c.Soon {
					w.violatef("%s warns of a certificate that is renewed in time: %+v", m, c)
				}
			}
			renew(time.Minute)
		}
		time.Sleep(3 * time.Second)
		ca.IssueLasting(time.Minute, "for another host").Write(cert, key)
		time.Sleep(3 * time.Second)
		old := w.leader(s)
		w.kill(old)
		if !w.await(30*time.Second, func() bool { return w.leader(s) != nil && w.leader(s) != old }) {
			w.violatef("no write after a broken renewal and the leader's death")
		}
		renew(time.Hour) // It lasts through the final checks.
		w.start(old)
	})
}
