package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/app/proxy"
	"github.com/redoubtdb/redoubt/internal/app/proxy/handover"
	"github.com/redoubtdb/redoubt/resp"
)

// stateDirEnv has the folders of a unit's StateDirectory, separated by colons.
const stateDirEnv = "STATE_DIRECTORY"

// proxyFlags are the flags of "redoubt proxy". Those that need converting are kept beside the Config.
type proxyFlags struct {
	proxy.Config
	socketMode  string
	memoryMaxMB int64
}

func proxyCommand() *cobra.Command {
	var flags proxyFlags
	cmd := &cobra.Command{
		Use:   "proxy",
		Short: "Run beside an application, so that a crash of a node is only a pause",
		Long: `Serve the cluster to the applications of this machine as one plain Redis. When a node dies, hangs or is cut off,
the proxy asks another node what became of each write. It passes on the replies of those that have run, and sends only
the others again. So no write runs twice and no popped job is lost, as long as the client library waits.

Set the library's timeout above --timeout. One that gives up sooner and sends a write again can still double it. By
default redis-rb waits 1 s, Jedis 2 s and redis-rs 0.5 s.

The nodes need a standalone-port, or with TLS a tls-standalone-port. Any client address of one node is enough, because
the proxy finds those ports and the other members, and follows the leader. With --state-dir it remembers the members,
so that it still starts after the machines of --nodes have been replaced.
It stays with the cluster that it finds first, or with that of --cluster. With shards, it sends each command to the
owner of its keys, which must be in one slot.

Like the other commands, the proxy takes what its flags leave open from REDOUBT_URL, REDOUBT_USER, REDOUBT_CACERT,
REDOUBT_CERT and REDOUBT_KEY. It ignores these variables if every address of --nodes is written as host:port.

Applications log in themselves, with their own passwords and users. If the cluster has a password, the proxy needs a
login too, only to ask for the leader, the members and the shards. Any user will do, even one without permissions.

On SIGTERM the proxy answers what it has received, and exits. The exit status is 1 if the cluster was out of reach for
so long that a popped element may have reached no client. To restart the proxy without refusing a connection, use the
socket activation of systemd, or --handover.`,
		Example: `  redoubt proxy --nodes 10.0.0.1,10.0.0.2,10.0.0.3
  redoubt proxy --nodes rediss://db.example.com --cacert ca.crt
  redoubt proxy --nodes db.example.com:6390 --listen /run/proxy.sock --http 127.0.0.1:9122`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 && strings.HasPrefix(args[0], "#") {
				return errors.New("a comment is among the flags; in proxy.env, it needs a line of its own")
			}
			return noArgs(cmd, args)
		},
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := flags.complete(cmd.Flags()); err != nil {
				return err
			}
			flags.Log = slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), nil))
			flags.Version = version
			flags.Table = resp.BuildTable(fsm.Commands)
			signal.Ignore(syscall.SIGHUP, syscall.SIGPIPE)
			ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
			defer stop()
			context.AfterFunc(ctx, stop) // A second signal does not wait.
			return proxy.Run(ctx, flags.Config)
		},
	}
	flags.register(cmd.Flags())
	return cmd
}

func (p *proxyFlags) register(f *pflag.FlagSet) {
	f.StringSliceVar(&p.Nodes, "nodes", nil, "client ports or standalone ports of nodes, as comma-separated `addresses` or a URL; "+
		"a name may stand for several (default: "+urlEnv+")")
	f.StringSliceVar(&p.Listen, "listen", []string{"127.0.0.1:6379"}, "`addresses` for applications, each host:port or the path of a Unix socket")
	for _, name := range []string{"nodes", "listen"} {
		flag := f.Lookup(name)
		flag.Value = addressList{flag.Value}
		flag.DefValue = flag.Value.String()
	}
	f.StringVar(&p.Cluster, "cluster", "", "`id` of the cluster, as cluster status prints it (default: the one that most of --nodes name at the start)")
	f.StringVar(&p.StateDir, "state-dir", "", "`folder` in which the proxy remembers the members, to find them when --nodes is out of date "+
		"(default: "+stateDirEnv+", which systemd sets, or else none)")
	f.StringVar(&p.Handover, "handover", "", "`path` of a Unix socket; a new proxy with the same path and cluster takes over the addresses, and the old one exits")
	f.StringVar(&p.socketMode, "socket-mode", fmt.Sprintf("%o", proxy.SocketModeDefault), "permissions of a Unix socket, in `octal`")
	f.StringVar(&p.ListenTLS.Cert, "listen-cert", "", "PEM `file` of a certificate with which applications are served over TLS")
	f.StringVar(&p.ListenTLS.Key, "listen-key", "", "PEM `file` of that certificate's private key")
	f.StringVar(&p.ListenTLS.CA, "listen-cacert", "", "PEM `file` of an authority; applications must show a certificate that it has signed")
	f.StringVar(&p.HTTP, "http", "", "`host:port` at which /metrics, /targets, /readyz and /healthz are served (default: nowhere)")
	f.StringVar(&p.HTTPAPI, "http-api", "", "`host:port` at which commands are served over HTTP, as the clients of Upstash send them (default: nowhere)")
	f.DurationVar(&p.Timeout, "timeout", proxy.TimeoutDefault, "how long a command waits for a node that can run it, or tell its fate")
	f.IntVar(&p.ClientsMax, "max-clients", proxy.ClientsMaxDefault, "most connections of applications")
	f.Int64Var(&p.memoryMaxMB, "max-memory-mb", proxy.MemoryMaxDefault>>20, "`MiB` of buffers beyond which the client with the largest ones is closed")
	f.BoolVar(&p.Dedicated, "dedicated-connections", false, "give each client its own connection to a node; "+
		"its silent loss is noticed late, and never behind a TCP relay, so jobs can be doubled or lost (default: clients share a few)")
	f.BoolVar(&p.LeaderConfirmsReads, "leader-confirms-reads", false, "leave it to the leader to confirm each read with its followers, "+
		"which takes a second round trip (default: the proxy asks them meanwhile)")
	f.StringVar(&p.PipelineOrder, "pipeline-order", "", "with shards, the `scope` in which commands keep their order: connection, "+
		"or slot to send a pipeline to its shards side by side, which is much faster, but lets others see a later write before an earlier one (default: connection)")
	f.BoolVar(&p.Split, "split-without-atomicity-or-order", false, "with shards, split MGET, MSET, DEL, UNLINK, EXISTS and TOUCH by slot, "+
		"and send a pipeline to its shards side by side; only the commands of one slot keep their order")
	accessFlags(&p.Dial, f)
	f.StringVar(&p.ShareCert, "share-cert", "", "`what` applications get of --cert: access, to pass the nodes' demand for a certificate, "+
		"or login, to become its user too (default: they need a certificate for --listen-cacert)")
}

func (p *proxyFlags) complete(given *pflag.FlagSet) error {
	mode, err := strconv.ParseUint(p.socketMode, 8, 9)
	if err != nil {
		return fmt.Errorf("--socket-mode takes permissions such as 660: %w", err)
	}
	if p.Activated, err = handover.Activated(); err != nil {
		return err
	}
	if len(p.Activated) > 0 && !given.Changed("listen") {
		p.Listen = nil
	}
	p.Listen = trimAddresses(p.Listen)
	if len(p.Listen) == 0 && len(p.Activated) == 0 && p.HTTPAPI == "" {
		return errors.New("--listen is empty, so no application could connect; " +
			"give it an address such as 127.0.0.1:6379, or set LISTEN in proxy.env")
	}
	if i := slices.IndexFunc(p.Listen, twoAddresses.MatchString); i >= 0 {
		return fmt.Errorf("--listen takes commas between its addresses, but got %q", p.Listen[i])
	}
	if !given.Changed("state-dir") {
		p.StateDir, _, _ = strings.Cut(os.Getenv(stateDirEnv), ":")
	}
	p.SocketMode = fs.FileMode(mode)
	p.MemoryMax = p.memoryMaxMB << 20
	if err := p.completeNodes(given); err != nil {
		return err
	}
	return checkAccess(&p.Dial)
}

var (
	trailingComment = regexp.MustCompile(`(^#|\s#|#\s).*`)
	// twoAddresses matches what could otherwise become the name of one Unix socket.
	twoAddresses = regexp.MustCompile(`[\s;](/|\S*:\d+$)`)
)

// addressList is a list flag that drops a comment. In an EnvironmentFile, systemd takes one for a part of the value.
type addressList struct{ pflag.Value }

func (l addressList) Set(text string) error {
	if strings.Contains(text, "://") { // The list is read as CSV, and the error about a quote would show the password.
		text = strings.ReplaceAll(text, `"`, "%22")
	}
	return l.Value.Set(trailingComment.ReplaceAllString(text, ""))
}

// String is empty for an empty list, for which the help then shows no default.
func (l addressList) String() string { return strings.TrimPrefix(l.Value.String(), "[]") }

// trimAddresses drops blanks and empty items. To listen at an empty address would open a port on every interface.
func trimAddresses(addrs []string) (trimmed []string) {
	for _, addr := range addrs {
		if addr = strings.TrimSpace(addr); addr != "" {
			trimmed = append(trimmed, addr)
		}
	}
	return trimmed
}
