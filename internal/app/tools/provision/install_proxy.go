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

var slotOrder = regexp.MustCompile(`--pipeline-order[ =]+slot`)

// installProxy also updates a proxy of the same cluster: its list of nodes, its authorities and its password.
func (in *installation) installProxy(ctx context.Context) error {
	if (in.Renew || in.Authority) && in.isVacant(proxyConf) {
		return fmt.Errorf("no proxy is installed here; leave out --renew and --authority to install %s", in.File)
	}
	sameCluster := in.hasOrHad(proxyPass) || in.hasOrHad(proxyCA) || shareAuthority(in.present[proxyCA], in.wanted[proxyCA])
	changes, err := in.planChanges(sameCluster)
	if err != nil {
		return err
	}
	for _, name := range []string{proxyCA, proxyPass} {
		if in.isNews(name) {
			changes[name] = in.wanted[name]
		}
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

// isMetricsPortTaken reports whether another program has the address of the metrics. The proxy would then not start.
func (in *installation) isMetricsPortTaken(ctx context.Context) bool {
	l, err := network.Listen(in.Network, new(net.ListenConfig), "tcp", proxyMetricsAddr)
	if err == nil {
		_ = l.Close()
	}
	return errors.Is(err, syscall.EADDRINUSE) && !in.Machine.IsRunning(ctx, in.units)
}
