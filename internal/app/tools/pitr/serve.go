package pitr

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/internal/base/text/splitargs"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/resp"
	"github.com/redoubtdb/redoubt/resp/auth"
)

// Listen says where a moment is served. Without a password, Serve makes one up unless the cluster had none. A server
// without one accepts only clients on this machine.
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
	ctx, shutdown := context.WithCancel(ctx)
	defer shutdown()
	b := &frozen{Machine: fsm.New(), version: r.Version, shutdown: shutdown}
	server, err := l.open(b) // A replay may take long, so a port that is taken is noticed first.
	if err != nil {
		return err
	}
	plan, guarded, err := b.load(ctx, ui, r)
	if err != nil {
		server.Close(closeTimeout)
		return err
	}
	madeUp := guarded && l.Password == ""
	if madeUp {
		server.Close(closeTimeout)
		l.Password = rand.Text()
		if server, err = l.open(b); err != nil {
			return err
		}
	}
	defer server.Close(closeTimeout)
	ctx, stop := terminal.Interruptible(ctx)
	defer stop()
	server.Serve()
	terminal.StopHeartbeat(ui.Progress.Out) // Nobody waits for the command any longer.
	plan.Lapsed = 0                         // Nothing expires here.
	plan.print(ui, false)
	ui.Printf("Serving it read-only at %s, with the clock stopped. Ctrl-C ends it", l.addr())
	if madeUp {
		ui.Printf("The cluster may have needed a login, so this server does. Its password is %s", l.Password)
	} else if l.Password == "" {
		ui.Printf("It has no password, so every client on this machine can read all keys, and others are refused")
	}
	if err := ready(plan); err != nil {
		return err
	}
	<-ctx.Done()
	return nil
}

func (l Listen) addr() string { return net.JoinHostPort(l.Bind, strconv.Itoa(l.Port)) }

// open returns a server that listens, but does not serve yet.
func (l Listen) open(b *frozen) (*resp.Server, error) {
	cfg, settings := config.New(), splitargs.AppendQuoted([]byte("resp-addr "), []byte(l.addr()))
	if l.Password != "" {
		settings = fmt.Appendf(settings, "\nuser default on ~* &* +@all #%x", sha256.Sum256([]byte(l.Password)))
	}
	if _, err := cfg.ParseReader("--bind and --port", strings.NewReader(string(settings))); err != nil {
		return nil, err
	}
	table := resp.BuildTable(fsm.Commands)
	users, err := auth.ConfiguredUsers(cfg, table)
	if err != nil {
		return nil, err
	}
	server := resp.NewServer(resp.Options{
		Config: cfg, Backend: b, Table: table, EntryBytesMax: commandBytesMax, Users: users,
	})
	if err := server.Listen(); err != nil {
		server.Close(closeTimeout)
		return nil, err
	}
	return server, nil
}

// mayNeedLogin is false only if a state shows that any client could log in. Until the log keeps a password and has
// users, each node goes by its own configuration.
func mayNeedLogin(settings *keptsettings.State, users *acl.Users) bool {
	u := users.Get(acl.DefaultName)
	password, hasPassword := settings.Kept(keptsettings.Password)
	seed, hasSeed := settings.Kept(keptsettings.Users)
	if u.NodePass && !hasPassword || users.Untouched() && (!hasSeed || seed.Text != "") {
		return true
	}
	return !u.Resolved(password.Text).Accepts("")
}

// load fills the machine, and returns Extract.guarded. A backup has no level, and its log time is that of its last
// entry.
func (b *frozen) load(ctx context.Context, ui *terminal.UI, r Request) (_ *Plan, guarded bool, _ error) {
	e, err := r.extract(ctx, ui, live{}, false)
	if err != nil {
		return nil, false, err
	}
	defer e.Close()
	if err := e.Plan.Check(r.Accepted); err != nil {
		return nil, false, err
	}
	if err := b.Machine.Restore(e.reader()); err != nil {
		return nil, false, fmt.Errorf("load the moment: %w", err)
	}
	entry := fsm.AppendEntryHeader(nil, fsm.EntryHeader{Kind: fsm.EntryLevel, Time: e.Plan.TimeMilli})
	if err := b.Apply(b.Index(), binary.LittleEndian.AppendUint32(entry, uint32(fsm.LevelNewest)), nil); err != nil {
		return nil, false, err
	}
	for b.BuildIndexes() {
	}
	b.cluster, b.moment = e.Plan.Cluster, time.UnixMilli(b.Now())
	return e.Plan, e.guarded, nil
}
