package testcluster

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// Record holds the outcomes of the writes of a stopped Load.
type Record struct {
	l *Load
	// Acked, Refused, Unknown and Closed count the writes by outcome.
	Acked, Refused, Unknown, Closed int
}

// Stop ends the load and returns its record.
func (l *Load) Stop() Record {
	l.halt()
	r := Record{l: l}
	for _, w := range l.writers {
		r.Acked += w.counts[Acked]
		r.Refused += w.counts[Refused]
		r.Unknown += w.counts[Unknown]
		r.Closed += w.counts[Closed]
	}
	return r
}

func (r Record) String() string {
	return fmt.Sprintf("%d acknowledged, %d refused, %d UNKNOWN, %d unanswered", r.Acked, r.Refused, r.Unknown, r.Closed)
}

// outcomeOf classifies an error reply. Every error other than UNKNOWN guarantees that the write was not applied.
func outcomeOf(text string) Outcome {
	if strings.HasPrefix(text, "UNKNOWN ") {
		return Unknown
	}
	return Refused
}

const (
	verifyBatch = 500 // keys per MGET
	verifyShow  = 10  // failures that are reported individually
)

// Verify checks on the leader that acknowledged writes are present and refused writes are absent. It follows changes of
// leader.
func (r Record) Verify(c *Cluster) {
	c.t.Helper()
	r.verify(c, &retryReader{c: c, node: c.Leader})
}

// VerifyAt performs the checks of Verify on the given node, which must have applied all writes.
func (r Record) VerifyAt(c *Cluster, n *Node) {
	c.t.Helper()
	r.verify(c, &retryReader{c: c, node: func() *Node { return n }})
}

// retryReader reads from a node. It reconnects and retries if the node closes the connection or refuses the read, which
// happens when it loses leadership.
type retryReader struct {
	c    *Cluster
	node func() *Node
	conn *respclient.Conn
}

func (s *retryReader) read(args ...string) (texts []string) {
	s.c.t.Helper()
	s.c.Await(args[0]+" is answered", func() bool {
		if s.conn == nil {
			s.conn = s.node().Dial()
		}
		v, err := s.conn.Do(args...)
		switch {
		case err != nil || strings.HasPrefix(v.Str, "CLUSTERDOWN") || strings.HasPrefix(v.Str, "MASTERDOWN"):
			_ = s.conn.Close()
			s.conn = nil
			return false
		case v.IsError():
			s.c.t.Fatalf("%s: %s", args[0], v.Str)
		}
		texts = v.Strings()
		return true
	})
	return texts
}

func (r Record) verify(c *Cluster, s *retryReader) {
	c.t.Helper()
	bad := append([]string(nil), r.l.violations...)
	for _, w := range r.l.writers {
		bad = append(bad, w.verifyCounter(s)...)
		for from := 0; from < len(w.sets); from += verifyBatch {
			to := min(from+verifyBatch, len(w.sets))
			args := []string{"MGET"}
			for i := from; i < to; i++ {
				args = append(args, w.key(i))
			}
			for i, got := range s.read(args...) {
				bad = append(bad, w.verifyKey(from+i, got)...)
			}
		}
	}
	for i, b := range bad {
		if i == verifyShow {
			c.t.Errorf("and %d more", len(bad)-i)
			break
		}
		c.t.Error(b)
	}
}

func (w *writer) verifyCounter(s *retryReader) []string {
	got := int64(0)
	if text := s.read("MGET", w.name+":n")[0]; text != "" {
		var err error
		if got, err = strconv.ParseInt(text, 10, 64); err != nil {
			return []string{err.Error()}
		}
	}
	if got < w.counter || got > w.counter+w.unknown {
		return []string{fmt.Sprintf("%s: the counter is %d; %d increments were acknowledged, %d are open", w.name, got, w.counter, w.unknown)}
	}
	return nil
}

// verifyKey checks the value of a key against the outcome of the write that set it.
func (w *writer) verifyKey(i int, got string) []string {
	want, outcome := w.value(i), w.sets[i]
	switch {
	case got != "" && got != want:
		return []string{fmt.Sprintf("%s holds %q, which nobody wrote", w.key(i), got)}
	case outcome == Acked && got == "":
		return []string{fmt.Sprintf("%s: LOST: the write was acknowledged and is not there", w.key(i))}
	case outcome == Refused && got != "":
		return []string{fmt.Sprintf("%s: the write was refused, and is there", w.key(i))}
	}
	return nil
}
