package provision

import (
	"context"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/redoubtdb/redoubt/internal/base/netio/network"
)

// proxySocketUnit holds the addresses of the proxy, also while its service is stopped.
const proxySocketUnit = "redoubt-proxy.socket"

var slotOrder = regexp.MustCompile(`--pipeline-order[ =]+slot`)

// installProxy also updates a proxy of the same cluster: its list of nodes, its authorities and its password.
func (in *installation) installProxy(ctx context.Context) error {
	if (in.Renew || in.Authority) && in.isVacant(proxyConf) {
		return fmt.Errorf("no proxy is installed here; leave out --renew and --authority to install %s", in.File)
	}
	changes, err := in.proxyChanges()
	if err != nil {
		return err
	}
	if err := in.checkListenAddrs(ctx, in.present.with(changes)[proxyConf]); err != nil {
		return err
	}
	if in.isVacant(proxyConf) && strings.Contains(changes[proxyConf], proxyMetricsFlag) && in.isMetricsPortTaken(ctx) {
		changes[proxyConf] = withoutMetrics(changes[proxyConf])
		in.ui.Warnf("%s is in use, so the proxy serves no metrics; add --http with another port to %s", proxyMetricsAddr, in.path(proxyConf))
	}
	if slices.ContainsFunc(activeLines(in.present.with(changes)[proxyConf]), slotOrder.MatchString) {
		in.ui.Warnf("this proxy has --pipeline-order slot, so with shards a job can arrive before the data that were written in "+
			"front of it; remove that flag from %s", in.path(proxyConf))
	}
	p := proxyProbe(in.present.with(changes))
	if changes[proxyCA] != "" && in.present[proxyCA] != "" {
		if err := p.checkTrust(ctx, in.Network); err != nil {
			return err
		}
	}
	if len(changes) > 0 {
		if err := p.run(ctx, in.Network, in.ui); err != nil {
			return err
		}
	}
	if err := in.apply(changes); err != nil {
		return err
	}
	in.reportKept()
	return in.acknowledge(in.files...)
}

// listenList is the line of a proxy's settings that has the addresses for its clients.
var listenList = nodeList{prefix: "LISTEN="}

// checkListenAddrs refuses to start a new proxy whose address another program has, such as the machine's own Redis.
// Without --start it only warns, because the operator needs the installed settings in order to change the address. It
// also only warns if a proxy was installed before, since that one may have been started by hand, and hold the address.
func (in *installation) checkListenAddrs(ctx context.Context, conf string) error {
	for _, addr := range listenList.read(conf) {
		if strings.HasPrefix(addr, "/") || !in.isInUse(addr) || in.Machine.IsRunning(ctx, []string{proxySocketUnit}) {
			continue
		}
		cure := fmt.Sprintf("give the proxy another address, both in LISTEN of %s and with: sudo systemctl edit %s",
			in.path(proxyConf), proxySocketUnit)
		if in.Start && in.isVacant(proxyConf) {
			return fmt.Errorf("%s is in use, perhaps by a Redis, so nothing was installed; stop and disable that program, "+
				"or install without --start and %s", addr, cure)
		}
		in.ui.Warnf("%s is in use; unless the proxy itself has it, stop and disable the program that does, or %s", addr, cure)
	}
	return nil
}

// isMetricsPortTaken reports whether another program has the address of the metrics. The proxy would then not start.
func (in *installation) isMetricsPortTaken(ctx context.Context) bool {
	return in.isInUse(proxyMetricsAddr) && !in.Machine.IsRunning(ctx, in.units)
}

func (in *installation) isInUse(addr string) bool {
	l, err := network.Listen(in.Network, new(net.ListenConfig), "tcp", addr)
	if err == nil {
		_ = l.Close()
	}
	return errors.Is(err, syscall.EADDRINUSE)
}
