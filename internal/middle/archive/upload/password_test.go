package upload_test

import (
	"bytes"
	"io"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
	"github.com/redoubtdb/redoubt/internal/testkit/archivetest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestArchiveLacksThePasswordOfAnImport(t *testing.T) {
	inWorld(t, func(w *world, n *archivetest.Node) {
		const password = "source-password"
		step := func(s fsm.ImportStep) uint64 {
			body, err := fsm.AppendImport(nil, &s)
			testenv.Must(w, err)
			body = command.AppendCall(body, 0, bytes.Fields([]byte("INCR steps"))) // Otherwise the entry would wait for a write.
			defer settle()
			return n.Append(fsm.EntryImport, body)
		}
		l := w.lead(n)
		write(n, time.Second)
		begin := step(fsm.ImportStep{Begin: &fsm.ImportSource{Host: "first", Password: password}, Replace: true})
		l.stop()

		// The next leader finds the changed entry at the archive's end, and must take it for its own.
		l = w.lead(n)
		moved := step(fsm.ImportStep{ID: begin, Step: 1, Source: &fsm.ImportSource{Host: "second", Password: password}})
		testenv.Must(w, l.RequestBase())
		settle()
		base := step(fsm.ImportStep{ID: begin, Step: 2})
		if got := n.Machine.Import().Password; got != password {
			w.Fatalf("the cluster has the password %q", got)
		}
		step(fsm.ImportStep{ID: begin, Step: 3, End: true})
		tl := w.complete(n)
		if len(tl.Bases) != 2 {
			w.Fatalf("%d bases", len(tl.Bases))
		}
		for _, index := range []uint64{begin, moved - 1, moved, base} {
			m, _, err := archive.Reader{Store: w.store}.Replay(w.Context(), tl, archive.Through(index), archive.Options{})
			testenv.Must(w, err)
			var state bytes.Buffer
			_, err = m.Snapshot().WriteTo(&state)
			testenv.Must(w, err)
			want := n.Copy(index).Machine.Snapshot().WithoutPassword().Digest(func(w io.Writer) io.Writer { return w })
			if bytes.Contains(state.Bytes(), []byte(password)) || m.Digest() != want {
				w.Errorf("the replay to entry %d has the password, or another state: %+v", index, m.Import())
			}
		}
	})
}
