package provision

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/netio/network"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// service is one of the two that the package has.
type service struct {
	dir, user, conf string
	units           []string
	// files are all that its bundle may have. They are written in this order, so the settings come last.
	files []string
	// packaged has the active lines of each conf that a package has shipped, or has put in place as the default.
	packaged [][]string
	nodes    nodeList
}

const dataDir = "/var/lib/redoubt"

var (
	nodeService = &service{
		dir: "/etc/redoubt", user: "redoubt", conf: nodeConf, units: []string{"redoubt"},
		files: []string{nodeCA, nodeKey, nodeCert, nodeEnv, nodeConf},
		nodes: nodeList{prefix: "join ", companion: "bootstrap-expect ", stamp: stampPrefix},
		packaged: [][]string{
			{"dir " + dataDir, "bind 127.0.0.1", "port 6379"},
			{"node-id n1", "dir " + dataDir, "bind 127.0.0.1", "port 6379", "raft-addr 127.0.0.1:7379", "bootstrap yes"},
		},
	}
	proxyService = &service{
		dir: "/etc/redoubt-proxy", user: "redoubt-proxy", conf: proxyConf, units: []string{"redoubt-proxy.socket", "redoubt-proxy"},
		files: []string{proxyCA, proxyPass, proxyConf},
		nodes: nodeList{prefix: "NODES=", stamp: stampPrefix},
		packaged: [][]string{
			{"NODES=", "LISTEN=127.0.0.1:6379,/run/redoubt-proxy/proxy.sock", "OPTIONS="},
			{"NODES=", "LISTEN=127.0.0.1:6379,/run/redoubt-proxy/proxy.sock", "OPTIONS=--pipeline-order slot"},
		},
	}
)

func (s *service) isPackaged(conf string) bool {
	return slices.ContainsFunc(s.packaged, func(lines []string) bool { return slices.Equal(lines, activeLines(conf)) })
}

func (b bundle) service() (*service, error) {
	s := nodeService
	if b[proxyConf] != "" {
		s = proxyService
	}
	for name := range b {
		if !slices.Contains(s.files, name) {
			return nil, fmt.Errorf("the file has an unknown part %q", name)
		}
	}
	for _, name := range s.files {
		if b[name] == "" && name != nodeEnv {
			return nil, fmt.Errorf("the file lacks its part %s", name)
		}
	}
	return s, nil
}

// Machine is what Install needs of a server beside its files.
type Machine interface {
	// OwnHost returns the host among the addresses of join that is this machine, and has one of the ports.
	OwnHost(join, ports []string) (string, error)
	// StoredNodeID returns the id of the node whose data are in dir, or "".
	StoredNodeID(dir string) (string, error)
	// Account looks a user up.
	Account(user string) (Account, error)
	// Give makes a user the owner of path, without following a link.
	Give(path, user string) error
	// IsRunning reports whether all the units run, and start at every boot.
	IsRunning(ctx context.Context, units []string) bool
	// Enable starts units now and at every boot.
	Enable(ctx context.Context, units []string) error
}

// Install is a run of "redoubt install".
type Install struct {
	File  string
	Start bool
	// Renew replaces only a node's certificate, and Authority only the authorities that it trusts.
	Renew, Authority bool
	// Take names settings of a node that get the bundle's values, although the server is installed already.
	Take    []string
	Machine Machine
	// Root is put before every path that is written. It is empty except in tests.
	Root string
	// Network replaces TCP in tests.
	Network network.Network
}

// installation is a bundle on its way into its service's directory.
type installation struct {
	*Install
	*service
	ui              *terminal.UI
	wanted, present bundle
	receipt         receipt
	// changed has the names of the files that this run has written.
	changed []string
}

// Run puts the bundle's files in place. It makes all its checks before it writes the first one.
func (o *Install) Run(ctx context.Context, ui *terminal.UI) error {
	in := &installation{Install: o, ui: ui}
	err := in.read()
	switch {
	case err != nil:
	case in.service == proxyService:
		err = in.installProxy(ctx)
	case o.Renew:
		err = in.renewNode()
	case o.Authority:
		err = in.trustNode(ctx)
	default:
		err = in.installNode(ctx)
	}
	if err != nil {
		return err
	}
	return in.finish(ctx)
}

// finish starts the service if that is asked for. Its last line tells an automation whether anything has changed.
func (in *installation) finish(ctx context.Context) error {
	var changes []string
	for _, name := range in.changed {
		changes = append(changes, in.path(name))
	}
	switch running := in.Machine.IsRunning(ctx, in.units); {
	case running && slices.ContainsFunc(in.changed, isReadAtStart):
		in.ui.Printf("the change takes effect after: sudo systemctl restart %s", in.user)
	case running:
	case in.Start:
		in.ui.Printf("starting the service; its log is in: sudo journalctl -u %s", in.user)
		if err := in.Machine.Enable(ctx, in.units); err != nil {
			return err
		}
		changes = append(changes, "the service was started")
	case !in.Renew && !in.Authority:
		in.ui.Printf("to start it, run: sudo systemctl enable --now %s", strings.Join(in.units, " "))
	}
	if len(changes) == 0 {
		in.ui.Printf("nothing was changed")
	} else {
		in.ui.Printf("changed: %s", strings.Join(changes, ", "))
	}
	return nil
}

func isReadAtStart(name string) bool {
	return slices.Contains([]string{nodeConf, nodeEnv, proxyConf, proxyPass}, name)
}

func (in *installation) path(name string) string { return filepath.Join(in.Root, in.dir, name) }

func (in *installation) read() (err error) {
	if in.wanted, err = readBundle(in.File); err != nil {
		return err
	}
	if in.service, err = in.wanted.service(); err != nil {
		return err
	}
	root, err := os.OpenRoot(in.path("")) // The service's user could have left a link here, which root must not follow.
	if err != nil {
		return fmt.Errorf("%w; this needs the installed package, and sudo", err)
	}
	defer root.Close()
	files := make(Files)
	for _, name := range in.names() {
		data, err := root.ReadFile(name)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("%s: %w", in.path(""), err)
		}
		files[in.dir+"/"+name] = string(data)
	}
	return in.load(files)
}

// names returns the files of a machine that an installation goes by.
func (s *service) names() []string { return append([]string{receiptFile}, s.files...) }

func (in *installation) load(files Files) error {
	in.present = make(bundle)
	for _, name := range in.names() {
		text := files[in.dir+"/"+name]
		if err := checkLineEnds(in.path(name), text); err != nil && name != proxyPass {
			return err
		}
		in.present[name] = normalizePart(name, text)
	}
	in.receipt = parseReceipt(in.present[receiptFile])
	return nil
}
