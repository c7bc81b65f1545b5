package provision

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/clusterconfig"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/internal/base/netio/network"
	"github.com/redoubtdb/redoubt/internal/base/netio/nodeproof"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// A probe tries a bundle's secrets at the running nodes. Without it, a service with outdated ones would start, and
// only its log would tell that it is refused.
type probe struct {
	addrs                     []string
	authority, user, password string
	passwordFile              string         // where the folder has the password
	masterauth                string         // empty for a proxy
	settings                  *config.Config // nil for a proxy
	// mayBeFirst is set for a founder, which expects that no node runs yet.
	mayBeFirst bool
}

const (
	probeTimeout = 3 * time.Second

	updateCA     = `put the current ca.crt and ca.key into the folder of redoubt init, run "redoubt init --renew", and copy the file again`
	updateSecret = `put the current one into %s in the folder of redoubt init, run "redoubt init", and copy the file again`
	notCompared  = `the file's settings were not compared with the cluster's; run "redoubt cluster check --strict" once it has joined`
)

var errOutdated = errors.New("nothing was installed, because the cluster's secrets have changed since this file was written")

func nodeProbe(cfg *config.Config, authority string) probe {
	p := probe{
		addrs: cfg.JoinAddrs(), authority: authority, user: cfg.String("masteruser"),
		password: cfg.String("requirepass"), passwordFile: clientSecret, masterauth: cfg.String("masterauth"),
		mayBeFirst: cfg.Int("bootstrap-expect") > 0, settings: cfg,
	}
	if p.user != "" {
		p.password, p.passwordFile = p.masterauth, nodeSecret
	}
	return p
}

func proxyProbe(b bundle) probe {
	p := probe{authority: b[proxyCA], user: proxyUser, password: proxyPassword(b[proxyPass]), passwordFile: proxySecret}
	p.addrs = proxyService.nodes.read(b[proxyConf])
	return p
}

// withLogin calls use with the options of a connection that trusts the probe's authority.
func (p probe) withLogin(over network.Network, use func(clusterclient.Options) error) error {
	ca, err := os.CreateTemp("", "redoubt-ca-")
	if err != nil {
		return err
	}
	defer os.Remove(ca.Name())
	_, err = ca.WriteString(p.authority)
	if err := errors.Join(err, ca.Close()); err != nil {
		return err
	}
	login := clusterclient.Options{User: p.user, Password: p.password, TLS: true, Network: over}
	login.Files.CA = ca.Name()
	return use(login)
}

// checkTrust fails if any node that answers has a certificate that the authority has not signed. It sends no password.
func (p probe) checkTrust(ctx context.Context, over network.Network) error {
	p.user, p.password = "", ""
	return p.withLogin(over, func(login clusterclient.Options) error {
		for _, addr := range p.addrs {
			ctx, cancel := context.WithTimeout(ctx, probeTimeout)
			c, err := clusterclient.Dial(ctx, addr, login)
			cancel()
			if err == nil {
				_ = c.Close()
			} else if errors.As(err, new(x509.UnknownAuthorityError)) {
				return fmt.Errorf("nothing was changed, because %s has a certificate from an authority that this file "+
					"lacks; use the newest file, and install it there with --renew first", addr)
			}
		}
		return nil
	})
}

// run fails if a node refuses the secrets and none accepts them. Silence proves nothing, so it passes.
func (p probe) run(ctx context.Context, over network.Network, ui *terminal.UI) error {
	return p.withLogin(over, func(login clusterclient.Options) error { return p.askAll(ctx, login, ui) })
}

func (p probe) askAll(ctx context.Context, login clusterclient.Options, ui *terminal.UI) error {
	var refusal, silence error
	for _, addr := range p.addrs {
		switch err := p.ask(ctx, addr, login, ui); {
		case err == nil:
			return nil
		case errors.Is(err, errOutdated):
			refusal = cmp.Or(refusal, err)
		default:
			silence = cmp.Or(silence, err)
		}
	}
	if refusal == nil && !p.mayBeFirst {
		ui.Warnf("no node has confirmed the file's secrets: %v", silence)
	}
	return refusal
}

func (p probe) ask(ctx context.Context, addr string, login clusterclient.Options, ui *terminal.UI) error {
	proven, err := p.prove(ctx, addr, login)
	if err != nil {
		return err
	}
	if proven && p.user != "" { // That user may not read settings, so its login would only send the secret.
		ui.Warnf(notCompared)
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	c, err := clusterclient.Dial(ctx, addr, login)
	switch {
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return otherAuthority(addr)
	case errors.As(err, new(clusterclient.LoginError)) && proven:
		ui.Warnf("%s refuses the file's requirepass. The node can join without it, but commands on this server then "+
			"need a login. If that password is out of date, "+updateSecret, addr, clientSecret)
		ui.Warnf(notCompared)
		return nil
	case errors.As(err, new(clusterclient.LoginError)):
		return fmt.Errorf("%w: %s refuses the password of the user %s; "+updateSecret,
			errOutdated, addr, cmp.Or(p.user, "default"), p.passwordFile)
	case err != nil:
		return err
	}
	defer c.Close()
	if p.user != "" { // Such a user may not read settings, and its password is its only secret.
		if p.settings != nil {
			ui.Warnf(notCompared)
		}
		return nil
	}
	stop := context.AfterFunc(ctx, func() { _ = c.Close() })
	defer stop()
	v, err := respclient.Check(c.Do("CONFIG", "GET", "masterauth", "masterauth-alternate"))
	if err != nil {
		return err
	}
	if !slices.Contains(slices.Collect(maps.Values(v.Fields())), p.masterauth) {
		return otherSecret(addr)
	}
	v, err = respclient.Check(c.Do("CONFIG", "GET", "*"))
	if err != nil {
		return err
	}
	view, err := (&clusterclient.Admin{Options: login}).SettingsView(ctx, addr)
	if err != nil {
		return err
	}
	adviseSettings(ui, addr, missingLines(p.settings, v.Fields()), view)
	return nil
}

// prove reports whether a node has accepted a proof of the bundle's masterauth, which is all that a join needs. It
// returns false for a proxy's bundle, and for a node of release 1.2.0.
func (p probe) prove(ctx context.Context, addr string, options clusterclient.Options) (proven bool, _ error) {
	if p.masterauth == "" {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	options.User, options.Password = "", ""
	c, err := clusterclient.Dial(ctx, addr, options)
	if err == nil {
		defer c.Close()
		defer context.AfterFunc(ctx, func() { _ = c.Close() })()
		_, err = respclient.Check(nodeproof.Call(c, []string{p.masterauth}, "STATUS"))
	}
	switch {
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return false, otherAuthority(addr)
	case errors.Is(err, nodeproof.ErrRefused):
		return false, otherSecret(addr)
	case errors.Is(err, nodeproof.ErrUnavailable):
		return false, nil
	}
	return err == nil, err
}

func otherAuthority(addr string) error {
	return fmt.Errorf("%w: %s has another authority; %s", errOutdated, addr, updateCA)
}

func otherSecret(addr string) error {
	return fmt.Errorf("%w: %s has another masterauth; "+updateSecret, errOutdated, addr, nodeSecret)
}

// adviseSettings says what to do about the lines in which a running node differs from the bundle. A setting that the
// cluster keeps in its log needs no line, and a line that is added later would count as a waiting edit.
func adviseSettings(ui *terminal.UI, addr string, lines []string, view *keptsettings.View) {
	var own []string
	for _, line := range lines {
		name, _, _ := strings.Cut(line, " ")
		if view != nil && view.State != nil && len(view.State.Values.Only(name)) > 0 {
			ui.Printf(`the node takes %s from the cluster, whatever its file says; "redoubt cluster config set" changes that`, line)
		} else {
			own = append(own, line)
		}
	}
	if len(own) > 0 {
		ui.Warnf("%s has other settings than this file. Unless they are meant for that node alone, "+
			"add these lines to %s/%s, and restart the service:", addr, nodeService.dir, nodeConf)
	}
	for _, line := range own {
		ui.Printf("  %s", line)
	}
}

// missingLines returns the lines that would give a node the settings of a running one. The folder does not learn of
// "redoubt cluster config set", so its files lack those.
func missingLines(own *config.Config, running map[string]string) (lines []string) {
	shared, _ := own.Shared()
	for _, name := range slices.Sorted(maps.Keys(running)) {
		_, isShared := shared[name]
		if isTransferable(name, isShared) && running[name] != own.String(name) {
			lines = append(lines, name+" "+cmp.Or(running[name], `""`))
		}
	}
	return lines
}

// placeSettings say where a node stands.
var placeSettings = []string{"zone", "replica-priority", "dir"}

// isTransferable is false for aliases, for secrets, and for what one node must not take from another. That includes
// most of what is fixed at the start, such as bootstrap-force.
func isTransferable(name string, isShared bool) bool {
	s, known := config.Lookup(name)
	if !known || s.Name != name || s.Sensitive || s.NoEffect != "" {
		return false
	}
	isMutable := s.Change == config.Always || s.Change == config.WhenHooked
	return isShared || isMutable && !clusterconfig.IsIndividual(name) && !slices.Contains(placeSettings, name)
}
