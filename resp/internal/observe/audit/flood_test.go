package audit

import (
	"fmt"
	"log/slog"
	"net"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/contract/callnotes"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
)

type unsharded struct{}

func (unsharded) FormerSlots() *slots.State         { return nil }
func (unsharded) RoutingTable() *slots.RoutingTable { return nil }

// fixture is a trail with a clock that the test moves.
type fixture struct {
	*Trail
	log   strings.Builder
	now   time.Time
	index uint64
}

func newFixture() *fixture {
	f := &fixture{now: time.Unix(1e9, 0)}
	f.Trail = New(unsharded{}, nil, slog.New(slog.NewTextHandler(&f.log, nil)), func() time.Time { return f.now })
	return f
}

// send records a command from a new connection of the host with that number.
func (f *fixture) send(host int, name, code string) {
	f.index++
	addr := &net.TCPAddr{IP: net.IPv4(10, 0, byte(host>>8), byte(host)), Port: int(f.index%60000) + 1}
	f.Record(&session.Session{Addr: addr}, Call{
		Spec: &command.Spec{Name: name}, Code: code, Position: callnotes.Position{Index: f.index, Unit: 1},
	})
}

// total returns how many commands the log shows or counts.
func (f *fixture) total() int {
	n := strings.Count(f.log.String(), "msg=audit ")
	for _, m := range regexp.MustCompile(`count=(\d+)`).FindAllStringSubmatch(f.log.String(), -1) {
		count, _ := strconv.Atoi(m[1])
		n += count
	}
	return n
}

func TestNoFloodHidesAFlush(t *testing.T) {
	const flood, hosts = 3000, 1000
	for _, c := range []struct {
		what, name, code string
		hosts            int
	}{
		{"refused flushes", "flushall", "NOPERM", hosts},
		{"cheap accepted commands", "script|flush", "", hosts},
		{"other flushes", "flushdb", "", hosts},
		{"the same command from another host", "flushall", "", 1},
	} {
		f := newFixture()
		for i := range flood {
			f.send(i%c.hosts, c.name, c.code)
		}
		f.send(hosts, "flushall", "")
		if want := fmt.Sprintf("command=FLUSHALL outcome=applied position=%d.1", f.index); !strings.Contains(f.log.String(), want) {
			t.Errorf("%s have hidden the line", c.what)
		}
		f.now = f.now.Add(windowLength)
		f.Tick()
		if lines := strings.Count(f.log.String(), "\n"); lines > repeatsMax+2*(sourcesMax+1)+1 {
			t.Errorf("%s have taken %d lines", c.what, lines)
		}
		if f.total() != flood+1 {
			t.Errorf("of %d %s and a flush, the log accounts for %d", flood, c.what, f.total())
		}
	}
}

func TestRepeatedFlushOutlastsACheapFlood(t *testing.T) {
	f := newFixture()
	for range 2 {
		f.send(1, "flushall", "")
		for range 2 * repeatsMax {
			f.send(1, "script|flush", "")
			f.send(1, "flushall", "NOPERM")
		}
	}
	if n := strings.Count(f.log.String(), "command=FLUSHALL outcome=applied"); n != 2 {
		t.Errorf("%d lines for two flushes", n)
	}
}

func TestCountNamesSourceAndPositions(t *testing.T) {
	f := newFixture()
	for range 1 + repeatsMax + 3 {
		f.send(7, "flushall", "")
	}
	f.Tick()
	if strings.Contains(f.log.String(), "omitted") {
		t.Error("the window has ended early")
	}
	f.Flush()
	const want = "command=FLUSHALL outcome=applied count=3 first_position=102.1 last_position=104.1 client=10.0.0.7"
	if !strings.Contains(f.log.String(), want) {
		t.Errorf("the log lacks %q:\n%s", want, &f.log)
	}
}
