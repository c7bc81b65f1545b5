package pitr

import (
	"bytes"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
	"github.com/redoubtdb/redoubt/internal/testkit/archivetest"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/s3test"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const (
	firstID  = "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
	secondID = "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb"
)

// newNode returns a node that has all commands.
func newNode(id string) *archivetest.Node {
	n := archivetest.NewNode(id)
	n.Append(fsm.EntryLevel, []byte{byte(fsm.LevelNewest), 0, 0, 0})
	return n
}

// history writes a node's log to an archive.
type history struct {
	t *testing.T
	n *archivetest.Node
	archive.Writer
}

func newHistory(t *testing.T, store *s3test.Memory, n *archivetest.Node) history {
	return history{t, n, archive.Writer{Store: store, Run: archive.NewRun(n.IDs())}}
}

func (h history) point(index uint64) archive.Point {
	e, err := h.n.Entry(index)
	testenv.Must(h.t, err)
	return archive.Point{}.After(e)
}

func (h history) base(index uint64) history {
	s, _ := h.n.Copy(index).Snapshot()
	_, err := h.PutBase(h.t.Context(), h.point(index), s.Write)
	testenv.Must(h.t, err)
	return h
}

// segment stores the entries after one index up to another.
func (h history) segment(after, last uint64) history {
	testenv.Must(h.t, h.PutEntries(h.t.Context(), h.point(after), func(yield func(archive.Entry, error) bool) {
		for index := after + 1; index <= last && yield(h.n.Entry(index)); index++ {
		}
	}))
	return h
}

func sourceOf(t *testing.T, store *s3test.Memory) *Source {
	t.Helper()
	catalog, err := archive.Load(t.Context(), store)
	testenv.Must(t, err)
	return &Source{ui: terminal.Discard(), reader: archive.Reader{Store: store}, catalog: catalog}
}

// archived returns a source with the whole logs of nodes.
func archived(t *testing.T, nodes ...*archivetest.Node) *Source {
	store := &s3test.Memory{}
	for _, n := range nodes {
		newHistory(t, store, n).base(1).segment(1, n.Applied())
	}
	return sourceOf(t, store)
}

// extracted returns a machine that has loaded an extract.
func extracted(t *testing.T, s *Source, sel Selection) (*fsm.Machine, *Plan) {
	t.Helper()
	e, err := s.Extract(t.Context(), sel)
	testenv.Must(t, err)
	defer e.Close()
	file, err := io.ReadAll(e.reader())
	testenv.Must(t, err)
	m := fsm.New()
	testenv.Must(t, m.Restore(bytes.NewReader(file)))
	if keys := m.Snapshot().Keys(); keys != e.Plan.Keys {
		t.Errorf("the plan counts %d keys of %d", e.Plan.Keys, keys)
	}
	return m, e.Plan
}

func refused(t *testing.T, s *Source, m Moment, want ...string) {
	t.Helper()
	if _, err := s.Extract(t.Context(), Selection{Moment: m}); err == nil {
		t.Errorf("%+v was not refused", m)
	} else {
		testenv.Contains(t, err.Error(), want...)
	}
}

func words(line string) [][]byte { return bytes.Split([]byte(line), []byte(" ")) }

// read returns the reply to a read, with spaces between its elements and "-" for those that are missing.
func read(m *fsm.Machine, line string) string {
	r := &replytest.Recorder{Proto: 2}
	m.View([]command.Call{{Spec: engine.Table.Lookup(words(line)), Args: words(line)}}, command.ReadOptions{}, r)
	values, _ := r.Take()
	if len(values[0].Elems) > 0 {
		values = values[0].Elems
	}
	var out []string
	for _, v := range values {
		out = append(out, v.Text())
		if v.Text() == "" {
			out[len(out)-1] = "-"
		}
	}
	return strings.Join(out, " ")
}

func expect(t *testing.T, m *fsm.Machine, line, want string) {
	t.Helper()
	if got := read(m, line); got != want {
		t.Errorf("%s: %s, want %s", line, got, want)
	}
}

// pass returns the present as a moment, and lets virtual time pass.
func pass(d time.Duration) Moment {
	defer time.Sleep(d)
	return Moment{Time: archive.FormatTime(time.Now().UnixMilli())}
}
