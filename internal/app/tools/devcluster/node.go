package devcluster

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// devNode is one child process.
type devNode struct {
	id, dir, logPath   string
	archiveURL         string // empty for none
	respAddr, raftAddr string
	ioThreads          int
	httpPort           int  // 0 disables HTTP
	standalonePort     int  // 0 for none
	httpAPIPort        int  // 0 for none
	hasData            bool // at the start of this run

	proc   *os.Process
	exited bool
	voter  bool // already announced as a voter
	// removed is set if the node was removed from the cluster in an earlier run.
	removed bool
}

// nodeExit reports that a node's process has exited.
type nodeExit struct {
	node   *devNode
	status string
}

func (n *devNode) port() string {
	_, port, _ := net.SplitHostPort(n.respAddr)
	return port
}

// start launches all nodes. Those of a new cluster wait for each other, as in production, so the status has nothing to
// advise about their flags. A node with state ignores the flags, so an interrupted run can simply be repeated.
func (d *dev) start() error {
	for _, s := range d.shards {
		for _, n := range s.nodes {
			if err := d.launch(s, n); err != nil {
				return fmt.Errorf("start %s: %w", n.id, err)
			}
		}
	}
	d.printf("Starting %d nodes ...", len(d.nodes))
	return nil
}

// serverArgs returns the node's arguments other than --bootstrap-expect and --join.
func (n *devNode) serverArgs() []string {
	args := []string{"server", "--node-id", n.id, "--data-dir", n.dir, "--resp-addr", n.respAddr, "--raft-addr", n.raftAddr,
		"--io-threads", strconv.Itoa(n.ioThreads)}
	if storage.InMemory(n.dir) {
		args = append(args, "--lose-acknowledged-writes")
	}
	if n.archiveURL != "" {
		args = append(args, "--archive-url", n.archiveURL)
	}
	if n.httpPort != 0 {
		args = append(args, "--http-port", strconv.Itoa(n.httpPort))
	}
	if n.standalonePort != 0 {
		args = append(args, "--standalone-port", strconv.Itoa(n.standalonePort))
	}
	if n.httpAPIPort != 0 {
		args = append(args, "--http-api-port", strconv.Itoa(n.httpAPIPort))
	}
	return args
}

func (d *dev) launch(s *devShard, n *devNode) error {
	args := n.serverArgs()
	if s.fresh {
		args = append(args, "--bootstrap-expect", strconv.Itoa(len(s.nodes)))
	}
	args = append(args, "--join", strings.Join(s.joinAddrs(n), " "))
	log, err := os.OpenFile(n.logPath, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o640)
	if err != nil {
		return err
	}
	defer log.Close() // the process has its own descriptor
	cmd := exec.Command(d.exe, args...)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = childAttr()
	if err := cmd.Start(); err != nil {
		return err
	}
	n.proc = cmd.Process
	d.running++
	go func() { // stop waits for this goroutine's message. The send never blocks: exits has a slot per node.
		err := cmd.Wait()
		how := cmd.ProcessState.String()
		if err == nil {
			how = "stopped"
		}
		d.exits <- nodeExit{n, how}
	}()
	return nil
}

// joinAddrs returns the addresses for a node's --join flag.
func (s *devShard) joinAddrs(n *devNode) []string {
	var out []string
	for _, m := range s.nodes {
		if s.fresh || m != n && m.hasData {
			out = append(out, m.respAddr)
		}
	}
	return out
}

func (d *dev) markExited(e nodeExit) {
	e.node.exited = true
	d.running--
}

// commandLine returns the shell command that restarts a node.
func (d *dev) commandLine(n *devNode) string {
	words := []string{terminal.ShellQuote(os.Args[0])}
	for _, a := range n.serverArgs() {
		words = append(words, terminal.ShellQuote(a))
	}
	return strings.Join(words, " ")
}

// duplicateSignalWindow is how long a further SIGTERM or SIGHUP counts as a copy of the first. A signal to a process
// group arrives twice if the parent passes it on, as make and shells do.
const duplicateSignalWindow = time.Second

// stop shuts all nodes down gracefully, and kills them after stopTimeout or a second signal.
func (d *dev) stop(signals <-chan os.Signal) {
	if d.running == 0 {
		return
	}
	d.printf("\nStopping %d nodes ...", d.running)
	d.signal(syscall.SIGTERM)
	began := time.Now()
	for limit := time.After(stopTimeout); d.running > 0; {
		select {
		case e := <-d.exits:
			d.markExited(e)
			continue
		case <-limit:
		case s := <-signals:
			if s != os.Interrupt && time.Since(began) < duplicateSignalWindow {
				continue
			}
		}
		d.signal(syscall.SIGKILL)
		d.printf("%d nodes did not stop in time and were killed. No acknowledged write is lost.", d.running)
		for d.running > 0 {
			d.markExited(<-d.exits)
		}
		return
	}
	d.printf("All nodes have stopped.")
}

// signal signals the running nodes. Errors are ignored, because a node that has just exited is reported through exits.
func (d *dev) signal(s os.Signal) {
	for _, n := range d.nodes {
		if n.proc != nil && !n.exited {
			_ = n.proc.Signal(s)
		}
	}
}
