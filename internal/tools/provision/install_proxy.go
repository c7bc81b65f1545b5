package provision

import (
	"context"
	"fmt"
)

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
