package export

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/backup"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

type host struct{ failure, unconfirmed error }

func (h *host) ConfirmCurrent() error { return h.unconfirmed }
func (h *host) CatchUp() error        { return h.failure }
func (*host) TermOf(uint64) uint64    { return 7 }

func newExporter(t *testing.T) (*Exporter, *host, *parttest.Node) {
	n, h := parttest.New(t, release.LevelGuards), new(host)
	n.Write("SET", "early", "v")
	return New(Config{Host: h, Machine: n.Machine, Pacer: parttest.Unpaced{}, Clock: n.Clock}), h, n
}

func TestExportIsOfOneIndex(t *testing.T) {
	x, h, n := newExporter(t)
	e, err := x.Export()
	testenv.Must(t, err)
	n.Write("SET", "later", "v")
	var file strings.Builder
	_, err = e.WriteTo(&file)
	testenv.Must(t, err)
	if s := file.String(); !strings.Contains(s, "early") || strings.Contains(s, "later") || e.Term() != 7 {
		t.Errorf("term %d: %q", e.Term(), s)
	}
	h.failure = command.ErrFailed
	if _, err := x.Export(); !errors.Is(err, command.ErrFailed) {
		t.Errorf("on a failed node: %v", err)
	}
}

func TestBackupWithoutProofIsDatedByItsData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, h, n := newExporter(t)
		written := n.Clock.Now().UnixMilli()
		time.Sleep(time.Hour)
		for unconfirmed, want := range map[error]fsm.BackupMeta{
			nil:                      {Confirmed: true, TimeMilli: n.Clock.Now().UnixMilli()},
			command.ErrLeaderUnknown: {Unconfirmed: command.ErrLeaderUnknown.Error(), TimeMilli: written},
		} {
			h.unconfirmed = unconfirmed
			var file bytes.Buffer
			testenv.Must(t, x.WriteBackup(&file))
			got, err := backup.ReadMeta(&file)
			if err != nil || got.Confirmed != want.Confirmed || got.Unconfirmed != want.Unconfirmed || got.TimeMilli != want.TimeMilli {
				t.Errorf("got %+v and %v, want %+v", got, err, want)
			}
		}
	})
}

func TestBackupsAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, _, n := newExporter(t)
		w := make(stalledWriter)
		for range backupsMax {
			n.Group.Go(func() { _ = x.WriteBackup(w) })
		}
		synctest.Wait()
		if err := x.WriteBackup(io.Discard); !errors.Is(err, errBackups) {
			t.Errorf("one too many: %v", err)
		}
		close(w)
		synctest.Wait()
		testenv.Must(t, x.WriteBackup(io.Discard))
	})
}

// stalledWriter blocks until it is closed.
type stalledWriter chan struct{}

func (w stalledWriter) Write(b []byte) (int, error) {
	<-w
	return len(b), nil
}
