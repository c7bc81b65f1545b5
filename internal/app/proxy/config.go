package proxy

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/netio/certreload"
)

// The defaults of Config.
const (
	// TimeoutDefault is that of the standalone port. It outlasts the replacement of a hung leader, and ends before
	// libraries with a timeout of 3 s send their commands again.
	TimeoutDefault    = 2700 * time.Millisecond
	ClientsMaxDefault = 10000
	MemoryMaxDefault  = 512 << 20
	SocketModeDefault = 0o660
)

// timeoutMin leaves time to notice that a node is silent.
const timeoutMin = time.Second

// The values of Config.ShareCert.
const (
	// ShareAccess lets applications through a node's demand for a certificate. They still have to log in.
	ShareAccess = "access"
	// ShareLogin also makes them the user that the certificate names, if the nodes have tls-auth-clients-user.
	ShareLogin = "login"
)

// The values of Config.PipelineOrder.
const (
	// OrderConnection lets all commands of a connection take effect in their order.
	OrderConnection = "connection"
	// OrderSlot keeps only the order of each slot, and sends a pipeline to its shards side by side.
	OrderSlot = "slot"
)

// Config configures a Proxy. A number that is zero means its default.
type Config struct {
	// Listen has addresses for applications: host:port, or the path of a Unix socket. With none, only Connect serves.
	Listen     []string
	SocketMode fs.FileMode
	// Activated has the sockets of a service manager. Each serves applications, unless it is at HTTP or HTTPAPI.
	Activated []net.Listener
	// Handover is the path of a Unix socket through which one process passes its addresses to the next, or empty.
	Handover string
	// ListenTLS makes the TCP listeners speak TLS if it has a certificate. With a CA, clients need a certificate too.
	ListenTLS certreload.Paths
	// HTTP is the address for metrics and checks, or empty.
	HTTP string
	// HTTPAPI is the address for commands over HTTP, as host:port, or empty. ListenTLS applies to it.
	HTTPAPI string

	// Nodes has one or more client ports or standalone ports, as host:port.
	Nodes []string
	// Cluster is the id of the cluster. If it is empty, the proxy takes the one that most of Nodes name.
	Cluster string
	// StateDir is the folder in which the proxy remembers the members for its next start, or empty.
	StateDir string
	// Dial says how nodes are reached. Its user and password serve only to ask for the leader and the members.
	Dial clusterclient.Options
	// ShareCert says what applications get of the client certificate in Dial. If it is empty, they must show the proxy
	// a certificate of their own.
	ShareCert string
	// Dedicated gives each application a connection of its own to its node, in place of a stream of a shared one.
	Dedicated bool
	// LeaderConfirmsReads keeps the proxy from asking the voters while a read travels to the leader.
	LeaderConfirmsReads bool
	// Split gives up atomicity and order across slots while there are shards. Commands such as MGET are split by slot,
	// and a pipeline goes to its shards side by side.
	Split bool
	// PipelineOrder is OrderConnection or OrderSlot. If it is empty, it is the first unless Split is set.
	PipelineOrder string

	// Timeout is how long a command waits for a node that can run or settle it.
	Timeout    time.Duration
	ClientsMax int
	// MemoryMax is the size of all buffers, in bytes, beyond which the client with the largest ones is closed.
	MemoryMax int64

	// Version is the program's, which the cluster's status shows.
	Version string
	// Table has all commands. A process may build only one, so it is the caller's.
	Table *command.Table
	Log   *slog.Logger
}

// validate fills in the defaults, and refuses nonsense. Its errors name the flags of "redoubt proxy".
func (c *Config) validate() error {
	c.Timeout = cmp.Or(c.Timeout, TimeoutDefault)
	c.ClientsMax = cmp.Or(c.ClientsMax, ClientsMaxDefault)
	c.MemoryMax = cmp.Or(c.MemoryMax, MemoryMaxDefault)
	c.SocketMode = cmp.Or(c.SocketMode, SocketModeDefault)
	c.Log = cmp.Or(c.Log, slog.New(slog.DiscardHandler))
	for _, addr := range c.Nodes {
		if _, _, err := net.SplitHostPort(addr); err != nil {
			return fmt.Errorf("--nodes takes addresses as host:port: %w", err)
		}
	}
	switch {
	case len(c.Nodes) == 0:
		return errors.New("--nodes must name at least one node, as host:port")
	case c.Handover != "" && (len(c.Activated) > 0 || slices.Contains(c.Listen, c.Handover)):
		return errors.New("--handover needs a path of its own, and is of no use with the sockets of systemd")
	case c.PipelineOrder != "" && c.PipelineOrder != OrderConnection && c.PipelineOrder != OrderSlot:
		return errors.New("--pipeline-order takes connection or slot")
	case c.PipelineOrder == OrderConnection && c.Split:
		return errors.New("--split-without-atomicity-or-order cannot keep --pipeline-order connection")
	case isPath(c.HTTPAPI):
		return errors.New("--http-api takes host:port")
	case c.Timeout < timeoutMin:
		return fmt.Errorf("--timeout must be at least %s", timeoutMin)
	case c.ClientsMax < 0, c.MemoryMax < 0:
		return errors.New("--max-clients and --max-memory-mb must be positive")
	case (c.ListenTLS.Cert == "") != (c.ListenTLS.Key == ""):
		return errors.New("--listen-cert and --listen-key must be used together")
	case c.ListenTLS.CA != "" && c.ListenTLS.Cert == "":
		return errors.New("--listen-cacert needs --listen-cert and --listen-key")
	}
	return c.validateCertificate()
}

// about returns the proxy's introduction to the nodes.
func (c *Config) about(remembers bool) link.About {
	about := link.About{Process: rand.Text(), Version: c.Version, Listen: c.HTTPAPI, Remembers: remembers}
	about.Order = OrderSlot
	if c.order() == relay.ByConnection {
		about.Order = OrderConnection
	}
	about.Hostname, _ = os.Hostname() // The nodes see the host's address anyway.
	if len(c.Listen) > 0 {
		about.Listen = c.Listen[0]
	}
	return about
}

func (c *Config) order() relay.Order {
	switch {
	case c.Split:
		return relay.Split
	case c.PipelineOrder == OrderSlot:
		return relay.BySlot
	}
	return relay.ByConnection
}

// validateCertificate makes sure that nobody passes for the holder of the proxy's certificate by accident.
func (c *Config) validateCertificate() error {
	if _, err := c.Dial.Files.Load(); err != nil {
		return err
	}
	hasCert := c.Dial.Files.Cert != ""
	switch {
	case c.ShareCert != "" && c.ShareCert != ShareAccess && c.ShareCert != ShareLogin:
		return errors.New("--share-cert takes access or login")
	case c.ShareCert != "" && !hasCert:
		return errors.New("--share-cert needs --cert")
	case !hasCert, c.ShareCert != "":
		return nil
	}
	addrs := c.Listen
	if c.HTTPAPI != "" {
		addrs = append(slices.Clip(addrs), c.HTTPAPI)
	}
	for _, addr := range addrs {
		if c.ListenTLS.CA == "" || isPath(addr) {
			return fmt.Errorf("whoever reaches %s would pass the nodes' check of client certificates with that of "+
				"--cert; allow that with --share-cert access, or demand certificates with --listen-cacert", addr)
		}
	}
	return nil
}
