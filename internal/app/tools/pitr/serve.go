package pitr

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/text/splitargs"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/resp"
	"github.com/redoubtdb/redoubt/resp/auth"
)

// Listen says where a moment is served. Without a password, only clients on this machine are accepted.
type Listen struct {
	Bind     string
	Port     int
	Password string
}

const (
	// commandBytesMax limits a command or transaction that a client sends.
	commandBytesMax = 8 << 20
	closeTimeout    = 2 * time.Second
)

// Serve runs a read-only server that has the keys of all shards, with its clock stopped at the moment. It calls ready
// once it accepts clients, and returns at SHUTDOWN or Ctrl-C.
func Serve(ctx context.Context, ui *terminal.UI, r Request, l Listen, ready func(*Plan) error) error {
	addr, cfg := net.JoinHostPort(l.Bind, strconv.Itoa(l.Port)), config.New()
	settings := splitargs.AppendQuoted([]byte("resp-addr "), []byte(addr))
	if l.Password != "" {
		settings = fmt.Appendf(settings, "\nuser default on ~* &* +@all #%x", sha256.Sum256([]byte(l.Password)))
	}
	if _, err := cfg.ParseReader("--bind and --port", strings.NewReader(string(settings))); err != nil {
		return err
	}
	table := resp.BuildTable(fsm.Commands)
	users, err := auth.ConfiguredUsers(cfg, table)
	if err != nil {
		return err
	}
	ctx, shutdown := context.WithCancel(ctx)
	defer shutdown()
	b := &frozen{Machine: fsm.New(), version: r.Version, shutdown: shutdown}
	server := resp.NewServer(resp.Options{
		Config: cfg, Backend: b, Table: table, EntryBytesMax: commandBytesMax, Users: users,
	})
	defer server.Close(closeTimeout)
	if err := server.Listen(); err != nil { // A replay may take long, so a port that is taken is noticed first.
		return err
	}
	plan, err := b.load(ctx, ui, r)
	if err != nil {
		return err
	}
	ctx, stop := terminal.Interruptible(ctx)
	defer stop()
	server.Serve()
	terminal.StopHeartbeat(ui.Progress.Out) // Nobody waits for the command any longer.
	plan.Lapsed = 0                         // Nothing expires here.
	plan.print(ui, false)
	ui.Printf("Serving it read-only at %s, with the clock stopped. Ctrl-C ends it", addr)
	if l.Password == "" {
		ui.Printf("It has no password, so every client on this machine can read all keys, and others are refused")
	}
	if err := ready(plan); err != nil {
		return err
	}
	<-ctx.Done()
	return nil
}

// load fills the machine. A backup has no level, and its log time is that of its last entry.
func (b *frozen) load(ctx context.Context, ui *terminal.UI, r Request) (*Plan, error) {
	e, err := r.extract(ctx, ui, live{}, false)
	if err != nil {
		return nil, err
	}
	defer e.Close()
	if err := b.Machine.Restore(e.reader()); err != nil {
		return nil, fmt.Errorf("load the moment: %w", err)
	}
	entry := fsm.AppendEntryHeader(nil, fsm.EntryHeader{Kind: fsm.EntryLevel, Time: e.Plan.TimeMilli})
	if err := b.Apply(b.Index(), binary.LittleEndian.AppendUint32(entry, uint32(fsm.LevelNewest)), nil); err != nil {
		return nil, err
	}
	for b.BuildIndexes() {
	}
	b.cluster, b.moment = e.Plan.Cluster, time.UnixMilli(b.Now())
	return e.Plan, nil
}
