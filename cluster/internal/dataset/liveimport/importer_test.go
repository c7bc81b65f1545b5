package liveimport

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/dataset/capacity"
	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

type host struct{ *parttest.Node }

func (host) MaxMemory() int64                    { return 0 }
func (host) AwaitDisk(int) error                 { return nil }
func (host) RespAddr() string                    { return "127.0.0.1:1" }
func (host) NodeIDAt(addr string) (string, bool) { return "n1", addr == "127.0.0.1:1" }

// dump is an RDB file without a checksum that holds the key a.
const dump = "REDIS0009\xfe\x00\x00\x01a\x011\xff\x00\x00\x00\x00\x00\x00\x00\x00"

// source starts a Redis that adds info to its INFO, and sends a replica dump and then stream.
func source(t *testing.T, info, stream string) fsm.ImportSource {
	return sourceWithDump(t, info, dump, stream)
}

func sourceWithDump(t *testing.T, info, dump, stream string) fsm.ImportSource {
	info = "redis_version:7.0.0\r\nredis_mode:standalone\r\nrole:master\r\nloading:0\r\n" + info
	addr := testenv.Serve(t, func(c net.Conn) {
		for lines := bufio.NewScanner(c); lines.Scan(); {
			switch lines.Text() {
			case "PING":
				fmt.Fprint(c, "+PONG\r\n")
			case "REPLCONF":
				fmt.Fprint(c, "+OK\r\n")
			case "INFO":
				fmt.Fprintf(c, "$%d\r\n%s\r\n", len(info), info)
			case "CONFIG": // The settings are among the fields of info.
				fmt.Fprintf(c, "*2\r\n+min-replicas-to-write\r\n+%s\r\n", respclient.ParseInfo(info)["min-replicas-to-write"])
			case "PSYNC":
				fmt.Fprintf(c, "+FULLRESYNC %040d 100\r\n$%d\r\n%s%s", 1, len(dump), dump, stream)
				_, _ = io.Copy(io.Discard, c)
			}
		}
	})
	at := netip.MustParseAddrPort(addr)
	return fsm.ImportSource{Host: at.Addr().String(), Port: int(at.Port())}
}

func start(t *testing.T) (*Importer, host) {
	h := host{parttest.New(t, release.LevelGuards)}
	im := newImporter(h)
	h.Group.Go(im.Run)
	return im, h
}

func newImporter(h host) *Importer {
	var serial atomic.Uint64
	return New(Config{
		Host: h, Machine: h.Machine, Capacity: capacity.New(h, h.Machine, 0, h.Log), Group: h.Group, Log: h.Log,
		Entropy: func() uint64 { return serial.Add(1) }, EntryBytesMax: 1 << 20,
	})
}

func TestDumpAndStreamAreLogged(t *testing.T) {
	const set = "*3\r\n$3\r\nSET\r\n$1\r\nb\r\n$1\r\n2\r\n"
	from := source(t, "", set)
	im, h := start(t)
	testenv.Must(t, im.Start(t.Context(), from, false))
	end := 100 + int64(len(set))
	testenv.Eventually(t, "the stream's offset", func() bool { return h.Machine.Import().Offset == end })
	if err := im.Start(t.Context(), from, true); !errors.Is(err, ErrImporting) {
		t.Errorf("a second import: %v", err)
	}
	testenv.Must(t, im.End(t.Context(), false))
	if h.Machine.Import() != nil || h.Keys() != 2 {
		t.Errorf("%d keys after the end, and the import is %+v", h.Keys(), h.Machine.Import())
	}
	if err := im.Start(t.Context(), from, false); !errors.Is(err, ErrHoldsData) {
		t.Errorf("an import over data: %v", err)
	}
}

func TestUnknownCommandBlocksTheImport(t *testing.T) {
	from := source(t, "", "*1\r\n$4\r\nWHAT\r\n")
	im, h := start(t)
	testenv.Must(t, im.Start(t.Context(), from, false))
	testenv.Eventually(t, "a blocked link", func() bool { _, link := im.State(); return link.Blocked })
	testenv.Contains(t, fmt.Sprint(im.End(t.Context(), false)), "latest writes are missing", "WHAT")
	testenv.Must(t, im.End(t.Context(), true))
	if h.Keys() != 0 {
		t.Errorf("%d keys after it was abandoned", h.Keys())
	}
}

func TestNextLeaderKnowsOfMissingWrites(t *testing.T) {
	for want, words := range map[string][]string{
		"WHAT":      {"WHAT"},
		"too large": {"SET", "large", strings.Repeat("x", 1<<20)},
	} {
		stream := respclient.AppendCommand(nil, "MULTI")
		stream = respclient.AppendCommand(stream, "SET", "half", "1")
		stream = respclient.AppendCommand(stream, words...)
		h := host{parttest.New(t, fsm.LevelNewest)}
		im := newImporter(h)
		h.Group.Go(im.Run)
		testenv.Must(t, im.Start(t.Context(), source(t, "", string(stream)), false))
		testenv.Eventually(t, "a blocked link", func() bool { _, link := im.State(); return link.Blocked })
		next := newImporter(h)
		next.updateLink(func(l *Link) { l.Up = true })
		testenv.Contains(t, next.Loss(), "latest writes are missing", want)
		if state, link := next.State(); link.Up || link.Problem == "" || state.Offset != 100 || h.Keys() != 1 {
			t.Errorf("%s: %d keys at offset %d, and the link is %+v", want, h.Keys(), state.Offset, link)
		}
		next.sessionEnded(errors.New("connection refused"))
		_, link := next.State()
		testenv.Contains(t, link.Problem, want, "connection refused")
	}
}

func TestOwnReplicaIsNoSource(t *testing.T) {
	from := source(t, "master_host:127.0.0.1\r\nmaster_port:1\r\n", "")
	im, _ := start(t)
	testenv.Contains(t, fmt.Sprint(im.Start(t.Context(), from, false)), "replica of this cluster")
}

func TestImportResumesWhenItHasRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		im, h := start(t)
		h.Put(fsm.EntryMember, fsm.Member{ID: "n2", MemoryLimit: 1000})
		// No socket can be opened to this port, so an attempt shows as another problem.
		begin, err := fsm.AppendImport(nil, &fsm.ImportStep{Begin: &fsm.ImportSource{Host: "127.0.0.1", Port: 1 << 16}})
		testenv.Must(t, err)
		testenv.Must(t, h.Append(fsm.EntryImport, begin))
		time.Sleep(time.Second)
		if _, link := im.State(); !link.Blocked {
			t.Fatalf("without room: %+v", link)
		}
		h.Put(fsm.EntryMember, fsm.Member{ID: "n2", MemoryLimit: 1 << 30})
		time.Sleep(time.Second)
		if _, link := im.State(); link.Blocked {
			t.Errorf("with room: %+v", link)
		}
	})
}

// countingHost counts the attempts to connect, each of which asks for the node's address. Its Append returns only when
// lag has passed since the entry was applied.
type countingHost struct {
	host
	lag      time.Duration
	attempts atomic.Int64
}

func (h *countingHost) RespAddr() string {
	h.attempts.Add(1)
	return h.host.RespAddr()
}

func (h *countingHost) Append(kind fsm.EntryKind, body []byte) error {
	defer time.Sleep(h.lag)
	return h.host.Append(kind, body)
}

// Each attempt may make the source dump all its data, so only a new source or a new import skips the delay. With a lag,
// Run finds the import by polling before it is told of it.
func TestSourceIsRetriedAfterTheDelay(t *testing.T) {
	const port = 1 << 16 // No socket can be opened to this port or a higher one.
	for _, lag := range []time.Duration{0, pollPeriod + time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			h := &countingHost{host: host{parttest.New(t, release.LevelGuards)}, lag: lag}
			im := newImporter(h.host)
			im.cfg.Host = h
			h.Group.Go(im.Run)
			follow := func(port int) {
				testenv.Must(t, im.Follow(t.Context(), fsm.ImportSource{Host: "127.0.0.1", Port: port}, false))
			}
			wantAttempts := func(when string, want int64) {
				t.Helper()
				synctest.Wait()
				if got := h.attempts.Swap(0); got != want {
					t.Errorf("with a lag of %s: %d attempts %s, want %d", lag, got, when, want)
				}
			}
			follow(port)
			wantAttempts("at the start", 1)
			time.Sleep(retryDelay)
			wantAttempts("during the delay", 0)
			time.Sleep(pollPeriod)
			wantAttempts("after the delay", 1)
			follow(port + 1)
			wantAttempts("for another source", 1)
			testenv.Must(t, im.End(t.Context(), true))
			follow(port + 1)
			wantAttempts("for another import", 1)
		})
	}
}

func TestImportThatLagsEndsOnlyOnRequest(t *testing.T) {
	from := source(t, fmt.Sprintf("master_replid:%040d\r\nmaster_repl_offset:130\r\n", 1), "")
	im, h := start(t)
	testenv.Must(t, im.Start(t.Context(), from, false))
	testenv.Eventually(t, "the first copy", func() bool { return h.Machine.Import().Synced })
	ctx, cancel := context.WithTimeout(t.Context(), lookTimeout)
	defer cancel()
	testenv.Contains(t, fmt.Sprint(im.End(ctx, false)), "30 bytes of the source's writes")
	testenv.Must(t, im.EndWithLoss(t.Context()))
}
