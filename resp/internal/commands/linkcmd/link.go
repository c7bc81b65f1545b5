// Package linkcmd is REDOUBT LINK, through which a proxy numbers its commands and learns what became of them
// (docs/adr/0064).
//
// The proxy sends it between the commands of an application, which must not notice. So the connection runs it apart
// from other commands: it is never queued by MULTI, and appears in no statistics.
package linkcmd

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/effect"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/contract/link/referral"
	"github.com/redoubtdb/redoubt/internal/base/contract/loginuse"
	"github.com/redoubtdb/redoubt/internal/base/contract/receipt"
	"github.com/redoubtdb/redoubt/internal/base/netio/mux"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/resp/info"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/commands"
	"github.com/redoubtdb/redoubt/resp/internal/features/users"
	"github.com/redoubtdb/redoubt/resp/internal/replication/members"
	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
	"github.com/redoubtdb/redoubt/resp/internal/request/routing"
	"github.com/redoubtdb/redoubt/resp/internal/request/writes"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// Env is what the handlers may use.
type Env struct {
	Session  *session.Session
	Batch    *Batch
	Client   Client
	Backend  Backend
	Others   members.Others
	Roles    *role.View
	Router   *routing.Router
	Users    *users.Registry
	Config   *config.Config
	Events   Events
	Keyspace interface{ TellsOfMisses() bool }
	RunID    string
	// Serving ends before the server closes its clients.
	Serving context.Context
}

// Client is the caller's connection.
type Client interface {
	// Propose submits a proposal, and tries again while the cluster refuses it for a passing reason.
	Propose(p *command.Proposal)
	// SetSeal sets the seal of a link.Hello, or removes it.
	SetSeal(seal string)
	// ProbeOften has TCP notice within seconds that the proxy is gone.
	ProbeOften()
	// CarryStreams makes the connection a shared one after its last reply. It returns false if it is a stream itself.
	CarryStreams() bool
	// May reports whether the user may run a command without arguments.
	May(name string) bool
	// Refusal returns the error that the connection would get for a command with one argument, or "".
	Refusal(name, arg string) string
}

// Backend is the family's part of resp.Backend.
type Backend interface {
	Level() uint32
	Loading() bool
	Importing() bool
	NodeInfo() info.Node
	ClusterID() string
	Rival() string
	PutBack(pops ...receipt.Receipt) <-chan error
	SettledPops(from link.Step) (pops []receipt.Receipt, ran, lost int)
	QuorumMember() link.QuorumMember
	ShardMembers(ctx context.Context, shard string) ([]link.Member, error)
	Targets(ctx context.Context) ([]link.TargetGroup, error)
	PinSlots(ctx context.Context, pin link.Pin) (holds bool, err error)
}

// Name is the name of the command in the table.
const Name = "redoubt|link"

// Commands is the family's table.
var Commands = []commands.Entry[Env]{{
	Extends: "redoubt",
	Subs: []commands.Entry[Env]{commands.New("cluster",
		Name+" (CLIENT address | HELLO | INFO | MEMBERS [shard] | OPEN | NEXT link batch count [MIXED] | SETTLE link batch | "+
			"FENCE batches(link batch)... | RETURN undelivered(link batch position)... | "+
			"STREAMS version | ROUTES [option...] | SHARDS | TARGETS | "+
			"OWNING digest command... | PIN token digest | UNPIN token | READ digest count | TERM | ABOUT json | "+
			"IDLE clients | MARKS | RESUME position count digest channels patterns name...)", -3,
		commands.Unscripted|command.AllowBusy|command.SkipSlowlog|command.SkipMonitor, "0.5.0", Env.link,
		"Numbers the commands of redoubt proxy, and tells it which of them have run.").
		WithComplexity("O(N) for N commands of a batch").As(effect.OwnProtocol)},
}}

// Is reports whether a command, which may be nil, is REDOUBT LINK.
func Is(spec *command.Spec) bool { return spec != nil && spec.Name == Name }

// Unchecked reports whether a call runs without the checks. None of these may fail for the state of the node or the
// login: CLIENT, HELLO, STREAMS, ROUTES and MARKS may precede AUTH, and the commands behind a failed NEXT would run
// unnumbered. READ tells nothing, and the commands behind it are checked.
func Unchecked(args [][]byte) bool {
	return hasWord(args, "next") || hasWord(args, "read") || hasWord(args, "client") || hasWord(args, "hello") ||
		hasWord(args, "streams") || hasWord(args, "routes") || hasWord(args, "marks")
}

// Frequent reports whether a call is one of those that come with nearly every write or read. None of them waits.
func Frequent(args [][]byte) bool {
	return hasWord(args, "next") || hasWord(args, "read") || hasWord(args, "term")
}

func hasWord(args [][]byte, word string) bool { return len(args) > 2 && command.IsWord(args[2], word) }

func (e Env) link(w *wire.Writer, args [][]byte) {
	is := func(word string, length int) bool { return len(args) == length && hasWord(args, word) }
	if !e.Session.Proxied() && e.Session.Standalone() {
		e.Session.Shared.ProxyFor.Stated.Store(true)
	}
	switch {
	case !e.Session.Standalone():
		e.fail(w, args, e.referral().String())
	case is("next", 6), is("next", 7) && command.IsWord(args[6], "mixed"):
		e.next(w, args)
	case is("read", 5):
		e.read(w, args)
	case is("term", 3):
		e.term(w)
	case is("client", 4):
		e.client(w, args)
	case is("hello", 3):
		e.hello(w)
	case hasWord(args, "fence") && len(args) >= 5 && len(args)%2 == 1:
		e.fence(w, args[3:])
	case hasWord(args, "return") && len(args) >= 6 && len(args)%3 == 0:
		e.takeReturns(w, args[3:])
	case is("streams", 4):
		e.streams(w, args)
	case is("open", 3):
		e.open(w)
	case is("settle", 5):
		e.settle(w, args)
	case is("info", 3):
		e.info(w)
	case is("about", 4):
		e.about(w, args[3])
	case is("idle", 4):
		e.idle(w, args[3])
	case is("members", 3):
		commands.ReplyJSON(w, e.Members())
	case is("members", 4):
		e.shardMembers(w, string(args[3]))
	case is("targets", 3):
		e.targets(w)
	case hasWord(args, "routes"):
		e.routes(w, args)
	case is("marks", 3):
		e.marks(w)
	case hasWord(args, "resume") && len(args) > 8:
		e.resume(w, args[3:])
	case is("shards", 3):
		e.shards(w)
	case is("pin", 5) && positive(args[4]) != 0:
		e.pin(w, args[3], positive(args[4]))
	case is("unpin", 4):
		e.pin(w, args[3], 0)
	default:
		e.fail(w, args, command.ErrSyntax)
	}
}

func (e Env) referral() referral.Referral {
	return referral.Referral{
		Cluster: e.Backend.ClusterID(),
		Port:    uint16(e.Config.Int("standalone-port")),
		TLSPort: uint16(e.Config.Int("tls-standalone-port")),
	}
}

// fail replies with an error. It closes the connection if the commands that follow rely on this one.
func (e Env) fail(w *wire.Writer, args [][]byte, text string) {
	w.Error(text)
	if Unchecked(args) {
		e.Session.Quit = true
	}
}

// positive parses a number, and returns 0 unless it is positive.
func positive(arg []byte) uint64 {
	if n, ok := command.ParseInt(arg); ok && n > 0 {
		return uint64(n)
	}
	return 0
}

func (e Env) next(w *wire.Writer, args [][]byte) {
	b := e.Batch
	step := link.Step{Link: positive(args[3]), Batch: positive(args[4])}
	size := positive(args[5])
	if step.Link == 0 || step.Batch == 0 || size == 0 || size > link.CommandsMax {
		e.fail(w, args, command.ErrNotInteger)
		return
	}
	step.User = append(b.step.User[:0], e.Session.Account.User.Name...)
	if w.Protocol() == wire.RESP3 {
		step.Flags |= link.RESP3
	}
	if w.Modern() {
		step.Flags |= link.Modern
	}
	*b = Batch{step: step, size: int32(size), queuing: e.Session.Txn.Open, noLinks: !e.hasLinks(), proxied: b.proxied}
	b.mixed = len(args) == 7
	w.Simple("OK")
}

// hasLinks is false while the node replays the start of its log, or follows a leader whose upgrade is not final.
func (e Env) hasLinks() bool { return e.Backend.Level() >= release.LevelMin }

// client applies the rules about addresses to the proxy's client, too. It can only take privileges away. It also
// undoes HELLO, ROUTES and MARKS, for a proxy that is going to pass replies on unseen.
func (e Env) client(w *wire.Writer, args [][]byte) {
	e.Batch.proxied = true
	e.Client.SetSeal("")
	e.Client.ProbeOften()
	e.Session.Shared.ProxyFor.Routing.Store(nil)
	e.Session.Shared.ProxyFor.Marks.Store(false)
	addr, err := netip.ParseAddrPort(string(args[3]))
	switch {
	case command.IsWord(args[3], "local"), err == nil && addr.Addr().Unmap().IsLoopback():
	case err != nil:
		e.fail(w, args, "ERR the client's address must be ip:port or local")
		return
	case e.Users.Protected():
		e.fail(w, args, users.ErrProtected)
		return
	default:
		e.Session.Shared.ProxyFor.Remote.Store(true)
	}
	stated := "local"
	if err == nil {
		stated = netip.AddrPortFrom(addr.Addr().WithZone(""), addr.Port()).String()
	}
	e.Session.Shared.Mu.Lock()
	e.Session.Shared.ProxyFor.Addr = stated
	e.Session.Shared.Mu.Unlock()
	w.Simple("OK")
}

func (e Env) hello(w *wire.Writer) {
	id, leader, _ := e.Roles.Leadership()
	hello := link.Hello{Cluster: e.Backend.ClusterID(), Led: leader != "", Offers: link.AllOffers, Seal: " #" + rand.Text()}
	hello.Node = id
	hello.Process = e.RunID
	hello.Leads = leader != "" && leader == id
	hello.Streams = mux.Version
	hello.Resumes = true
	if st := e.Router.LastSlots(); st != nil {
		hello.FirstShard = st.Cluster
	}
	hello.Fenced = e.fenced()
	hello.Rival = e.Backend.Rival()
	e.Client.SetSeal(hello.Seal)
	commands.ReplyJSON(w, hello)
}

// streams turns the connection into a shared one. A proxy's client must not do that, because its streams would have
// the address and the certificate of the proxy.
func (e Env) streams(w *wire.Writer, args [][]byte) {
	used := e.Batch.proxied || e.Session.Shared.LastCmd.Load() != nil || e.Session.Port == session.HTTPPort
	switch {
	case positive(args[3]) != mux.Version:
		e.fail(w, args, "ERR unknown version of streams")
	case used || !e.Client.CarryStreams():
		e.fail(w, args, "ERR REDOUBT LINK STREAMS needs a new connection")
	default:
		w.Simple("OK")
		e.Session.Quit = true
	}
}

// errBehind is the reply of a node that cannot know of a link yet.
const errBehind = "CLUSTERDOWN this node has not caught up with the cluster"

func (e Env) open(w *wire.Writer) {
	if !e.hasLinks() {
		w.Error(errBehind)
		return
	}
	e.logCall(w, link.OpenCall(e.Session.Account.User.Name))
}

func (e Env) settle(w *wire.Writer, args [][]byte) {
	id := positive(args[3])
	batch := positive(args[4])
	switch {
	case id == 0 || batch == 0:
		w.Error(command.ErrNotInteger)
	case !e.hasLinks():
		w.Error(errBehind)
	default:
		e.logCall(w, link.SettleCall(e.Session.Account.User.Name, id, batch))
	}
}

// fence closes batches whose replies nobody wants. For each it logs an empty transaction as the link's next batch,
// which ends all earlier ones. Proxies of 1.2.0 send it in place of RETURN.
func (e Env) fence(w *wire.Writer, pairs [][]byte) {
	if !e.hasLinks() {
		w.Error(errBehind)
		return
	}
	p := command.NewProposal(command.Discard)
	for pair := range slices.Chunk(pairs, 2) {
		id := positive(pair[0])
		batch := positive(pair[1])
		if id == 0 || batch == 0 || p.Units == link.FencesMax {
			w.Error(command.ErrNotInteger)
			return
		}
		next := link.Step{Link: id, Batch: batch + 1, User: []byte(e.Session.Account.User.Name)}
		p.Body = next.Append(p.Body)
		p.AddTxn(nil, nil)
	}
	commands.ReplyOK(w, e.commit(p))
}

func (e Env) logCall(w *wire.Writer, call [][]byte) {
	mark := w.Len()
	p := command.NewProposal(w)
	p.AddCall(0, call)
	if text := e.commit(p); text != "" {
		w.Truncate(mark)
		w.Error(text)
	}
}

// commit waits for a proposal, and returns its error reply unless it was applied.
func (e Env) commit(p *command.Proposal) (errText string) {
	e.Client.Propose(p)
	<-p.Done
	if p.Outcome != command.Applied {
		return role.Refusal(e.Session, writes.OutcomeText(p.Outcome, p.Err))
	}
	e.Session.LastIndex = p.Index
	return ""
}

// CoverEarlierWrites must precede WAIT, and returns its error reply or "". The client of a proxy may have written over
// another connection, to a node that has died. An empty transaction gives this one an index behind those writes.
func (e Env) CoverEarlierWrites() (errText string) {
	if !e.Batch.proxied || e.Session.LastIndex != 0 {
		return ""
	}
	p := command.NewProposal(command.Discard)
	p.AddTxn(nil, nil)
	return e.commit(p)
}

// info takes no lock of the state machine, so that a long script does not make the node look dead.
func (e Env) info(w *wire.Writer) {
	e.noteProbe()
	view := link.Info{
		Stopping: e.Serving.Err() != nil, Links: e.hasLinks(), Upgraded: true, Protected: e.Users.Protected(),
		CertificateUsers: e.Config.String("tls-auth-clients-user") != "off",
		Table:            e.Router.ProxyTable(e.shardID()).Version, IdleTimeout: e.Config.Int("timeout"),
		ListenerEpoch: e.Events.Dismissals() + 1, Fenced: e.fenced(), ReadQuorum: e.readQuorum(),
		CutOffMillis: e.Roles.CutOffMillis(), ShortWay: e.shortWay(),
	}
	view.ID, view.Leader, view.Term = e.Roles.Leadership()
	commands.ReplyJSON(w, view)
}

// noteProbe marks the connection of a proxy that probes this node without having introduced itself, as those up to
// 1.1.0 do. Later proxies send ABOUT after the first INFO. Apart from probes, only the connection that cancels writes
// repeats INFO, in order to stay open. That one has stated a client's address.
func (e Env) noteProbe() {
	proxy := &e.Session.Shared.ProxyFor
	switch repeats := proxy.AskedInfo.Swap(true); {
	case repeats && e.Batch.proxied:
		proxy.Cancels.Store(true)
	case repeats && proxy.About.Load() == nil:
		proxy.About.Store(new(link.About))
	}
}

func (e Env) about(w *wire.Writer, text []byte) {
	about := new(link.About)
	if len(text) > link.AboutBytesMax || json.Unmarshal(text, about) != nil {
		w.Error(command.ErrSyntax)
		return
	}
	e.Session.Shared.ProxyFor.About.Store(about)
	w.Simple("OK")
}

func (e Env) idle(w *wire.Writer, text []byte) {
	var clients []loginuse.Idle
	if len(text) > loginuse.IdleBytesMax || json.Unmarshal(text, &clients) != nil || len(clients) > loginuse.IdleMax {
		w.Error(command.ErrSyntax)
		return
	}
	e.Users.NoteIdle(e.Session, clients)
	w.Simple("OK")
}

// Members returns the standalone ports of this node and of the other members that answer.
func (e Env) Members() []link.Member {
	rows := e.Others.Ask(e.Session, members.Question{Topic: members.StandalonePorts})
	own, _ := e.OwnPorts()
	all := []link.Member{}
	for _, row := range append(rows, own...) {
		var m link.Member
		if json.Unmarshal(row.Text, &m) == nil {
			all = append(all, m)
		}
	}
	slices.SortFunc(all, func(a, b link.Member) int { return strings.Compare(a.ID, b.ID) })
	return all
}

// OwnPorts answers members.StandalonePorts.
func (e Env) OwnPorts() ([]members.Row, error) {
	host, _, err := net.SplitHostPort(e.Roles.OwnAddr())
	if err != nil || e.Roles.Witness {
		return nil, err
	}
	at := func(setting string) string {
		if port := e.Config.Int(setting); port != 0 {
			return net.JoinHostPort(host, strconv.FormatInt(port, 10))
		}
		return ""
	}
	id, _, _ := e.Roles.Leadership()
	text, err := json.Marshal(link.Member{ID: id, Addr: at("standalone-port"), TLSAddr: at("tls-standalone-port")})
	return []members.Row{{Key: []byte(id), Text: text}}, err
}
