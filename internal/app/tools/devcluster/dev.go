package devcluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/proxy"
	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// Limits of the cluster.
const (
	NodesMax     = 7
	ShardsMax    = 16
	readyTimeout = 60 * time.Second // until there is a leader and all nodes vote
	stopTimeout  = 15 * time.Second // before SIGKILL; covers handover-timeout-ms plus shutdown-timeout
	devHost      = "127.0.0.1"
)

// Options holds the flags. Each port is that of the first node, and the other nodes use the following ones.
type Options struct {
	Dir                   string
	Port, RaftPort, Nodes int
	Shards                int // each has the given number of nodes
	HTTPPort              int // 0 disables HTTP
	StandalonePort        int // 0 for none
	HTTPAPIPort           int // 0 for none
	ProxyPort             int // 0 for none
	NoArchive             bool
	Version               string // of the program, which the proxy tells the nodes
	moved                 string // notice to print if the usual ports were taken
}

// processes returns the number of nodes in all shards.
func (o *Options) processes() int { return o.Shards * o.Nodes }

// dev is a running set of nodes. Its methods are called from one goroutine.
type dev struct {
	o         Options
	out       io.Writer
	exe       string
	shards    []*devShard
	joined    int        // see devPlan.Joined
	nodes     []*devNode // of all shards
	exits     chan nodeExit
	running   int
	client    clusterclient.Admin
	proxy     *proxy.Proxy // nil if there is none
	stopProxy func()
}

var stopSignals = []os.Signal{os.Interrupt, syscall.SIGTERM, syscall.SIGHUP}

// Run runs the cluster until a signal arrives. given reports whether the user has set a flag.
func Run(ctx context.Context, out io.Writer, o Options, given func(flag string) bool) error {
	if err := o.resolve(given); err != nil {
		return err
	}
	// Pdeathsig fires when the thread that started a node exits, so pin this goroutine to its thread.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	d, err := newDev(out, o)
	if err != nil {
		return err
	}
	d.stopProxy = func() {}
	defer func() { d.stopProxy() }()
	if o.Shards == 1 {
		if err := d.startProxy(); err != nil {
			return err
		}
	}
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, stopSignals...)
	defer signal.Stop(signals)

	if o.moved != "" {
		d.printf("%s", o.moved)
	}
	err = d.start()
	if err == nil {
		err = d.awaitReady(ctx, signals)
	}
	if err == nil {
		err = d.supervise(signals)
	}
	d.stop(signals)
	if errors.Is(err, errInterrupted) {
		return nil
	}
	return err
}

// errInterrupted means that the user asked to stop.
var errInterrupted = errors.New("interrupted")

func newDev(out io.Writer, o Options) (*dev, error) {
	exe, err := os.Executable()
	if err != nil {
		return nil, err
	}
	archive, err := o.archiveURL()
	if err != nil {
		return nil, err
	}
	d := &dev{o: o, out: out, exe: exe, exits: make(chan nodeExit, o.processes())}
	for i := range o.processes() {
		id := nodeID(i/o.Nodes, i%o.Nodes)
		d.nodes = append(d.nodes, &devNode{
			id: id, dir: filepath.Join(o.Dir, id), logPath: filepath.Join(o.Dir, id+".log"), archiveURL: archive,
			respAddr: devAddr(o.Port + i), raftAddr: devAddr(o.RaftPort + i), ioThreads: max(1, runtime.NumCPU()/2),
		})
		if o.HTTPPort != 0 {
			d.nodes[i].httpPort = o.HTTPPort + i
		}
		if o.StandalonePort != 0 {
			d.nodes[i].standalonePort = o.StandalonePort + i
		}
		if o.HTTPAPIPort != 0 {
			d.nodes[i].httpAPIPort = o.HTTPAPIPort + i
		}
	}
	for nodes := range slices.Chunk(d.nodes, o.Nodes) {
		d.shards = append(d.shards, &devShard{nodes: nodes})
	}
	if err := d.scanDataDirs(); err != nil {
		return nil, err
	}
	if err := d.checkPorts(); err != nil {
		return nil, err
	}
	return d, os.MkdirAll(o.Dir, 0o750)
}

// archiveURL returns the folder of the archive, which all shards share, or "" if there is to be none.
func (o *Options) archiveURL() (string, error) {
	dir, err := dirfd.Abs(filepath.Join(o.Dir, "archive"))
	if o.NoArchive || err != nil {
		return "", err
	}
	return objstore.FolderURL(dir), nil
}

func (d *dev) printf(format string, args ...any) { fmt.Fprintf(d.out, format+"\n", args...) }

// supervise reports node exits until a signal arrives or no node is left.
func (d *dev) supervise(signals <-chan os.Signal) error {
	d.printf("\nCtrl-C stops all nodes.")
	for {
		select {
		case <-signals:
			return errInterrupted
		case e := <-d.exits:
			d.markExited(e)
			d.printf("\n%s (pid %d) has exited: %s.", e.node.id, e.node.proc.Pid, e.status)
			if d.running == 0 {
				return errors.New("no node is left")
			}
			unit := "The cluster"
			if len(d.shards) > 1 {
				unit = "Its shard"
			}
			d.printf("%s accepts writes as long as %d of %d nodes are running. To restart %s in the\nbackground (Ctrl-C here will not stop it), run:\n  %s >>%s 2>&1 &",
				unit, d.o.Nodes/2+1, d.o.Nodes, e.node.id, d.commandLine(e.node), terminal.ShellQuote(e.node.logPath))
		}
	}
}

// welcome prints the nodes' addresses and some commands to try. They must work from top to bottom, even if they are
// pasted at once, so the kill comes last and is followed only by commands to a node that survives it.
// No command of a tour has a remark behind it, because an interactive zsh passes "#" on as an argument.
func (d *dev) welcome() {
	lead := d.shards[0].leaderNode()
	other := d.nodes[max(0, slices.IndexFunc(d.nodes, func(n *devNode) bool { return n != lead }))]
	d.printf("\nReady: %d nodes, %s leads. Data and logs are in %s.\n", len(d.nodes), lead.id, d.o.Dir)
	d.printNodes(d.shards[0])
	if d.proxy != nil {
		d.printf("\nApplications can use %s, the proxy, at which the crash of a node is only a pause.", devAddr(d.o.ProxyPort))
	}
	self := terminal.ShellQuote(os.Args[0])
	d.printf("\nTry:\nThe leader takes writes:\n  redis-cli -p %s SET greeting hello", lead.port())
	if other != lead {
		d.printf("A follower has them too:\n  redis-cli -p %s GET greeting", other.port())
	}
	if other.standalonePort != 0 {
		d.printf("Every node takes writes at its standalone port:\n  redis-cli -p %d SET greeting hi", other.standalonePort)
	}
	d.printf("See the state of each node:\n  %s cluster status --addr %s", self, other.respAddr)
	if !d.o.NoArchive {
		folder := terminal.ShellQuote(filepath.Join(d.o.Dir, "archive"))
		d.printf("\nUndo a mistake:\n  redis-cli -p %s FLUSHALL", lead.port())
		d.printf("  %s archive search %s --command FLUSHALL", self, folder)
		d.printf("  %s restore --archive %s --before FLUSHALL --only-missing --addr %s", self, folder, lead.respAddr)
		d.printf("The key is back:\n  redis-cli -p %s GET greeting", lead.port())
	}
	if len(d.nodes) > 2 {
		d.printKill(lead)
		d.printf("  %s cluster status --addr %s", self, other.respAddr)
		d.printf("Nothing is lost:\n  redis-cli -p %s GET greeting", other.port())
	}
	d.printMonitors(other)
}

// awaitElection is the step of a tour that follows the kill of a leader.
const awaitElection = "Another node takes over:\n  sleep 2"

func (d *dev) printNodes(s *devShard) {
	width := len(d.nodes[len(d.nodes)-1].id)
	for _, n := range s.nodes {
		role := "follower"
		if n == s.leaderNode() {
			role = "leader"
		}
		d.printf("  %-*s  %-8s  RESP %s  raft %s  pid %d", width, n.id, role, n.respAddr, n.raftAddr, n.proc.Pid)
	}
}

func (d *dev) printMonitors(n *devNode) {
	d.printf("\nTo watch the cluster, run: %s top --addr %s", terminal.ShellQuote(os.Args[0]), n.respAddr)
	if n.httpPort != 0 {
		d.printf("Or open the console in a browser: http://%s", devAddr(n.httpPort))
	}
	if n.httpAPIPort != 0 {
		d.printf("\nFor programs that use @upstash/redis:")
		d.printf("  export UPSTASH_REDIS_REST_URL=http://%s UPSTASH_REDIS_REST_TOKEN=dev", devAddr(n.httpAPIPort))
	}
}
