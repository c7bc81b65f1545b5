package provision

import (
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/internal/app/tools/certgen"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// Init is a run of "redoubt init". A setting that is empty keeps the value that the folder has.
type Init struct {
	Dir                   string
	Hosts, Zones          []string
	Proxies               []string // replaces the folder's list, unless it is nil
	MaxMemory, ArchiveURL string
	CredentialsFile       string
	// Add admits hosts that the folder does not know. Renew signs new certificates for Hosts, or else for all.
	// Retire takes Hosts out of the folder.
	Add, Renew, Retire bool
	// NewAuthority begins a change of the authority, and DropAuthority ends it.
	NewAuthority, DropAuthority bool
	// From is a copy of a server's /etc, from which a new folder takes the secrets of a running cluster.
	From             string
	CADays, NodeDays int
}

// Run creates or updates the folder, and prints what to type next.
func (o *Init) Run(ui *terminal.UI) error {
	if err := o.tidyArguments(); err != nil {
		return err
	}
	dir, err := filepath.Abs(o.Dir)
	if err != nil {
		return err
	}
	f := folder(dir)
	credentials, err := o.readCredentials()
	if err != nil {
		return err
	}
	var adopted sources
	if o.From != "" {
		if adopted, err = o.adopt(); err != nil {
			return err
		}
	}
	if _, err := o.plan(f); err != nil { // A mistyped line leaves no folder behind.
		return err
	}
	lock, err := f.lock()
	if err != nil {
		return err
	}
	defer lock.Close()
	if err := removePartialFiles(dir); err != nil {
		return err
	}
	former, err := f.readPlan()
	if err != nil {
		return err
	}
	p, err := o.plan(f)
	if err != nil {
		return err
	}
	if err := f.settlePasswords(ui, former, p, adopted); err != nil {
		return err
	}
	if err := o.writeSources(f, p, adopted, credentials); err != nil {
		return err
	}
	if err := o.applyStep(f, p); err != nil {
		return err
	}
	if err := o.writeDerived(ui, f, p); err != nil {
		return err
	}
	for _, text := range p.warnings() {
		ui.Warnf("%s", text)
	}
	o.printNextSteps(ui, p)
	o.warnOfEarlierMistakes(ui, former, p)
	if o.From != "" && adopted[proxySecret] == "" {
		return o.warnOfNewProxyPassword(ui, f)
	}
	return nil
}

// applyStep does what a flag asks beyond a change of the plan.
func (o *Init) applyStep(f folder, p *plan) error {
	switch {
	case o.NewAuthority:
		return o.addAuthority(f)
	case o.DropAuthority:
		return dropAuthority(f, p)
	case o.Retire:
		return f.removeSecretsOf(o.Hosts)
	}
	return nil
}

func (o *Init) plan(f folder) (*plan, error) {
	p, err := f.readPlan()
	if err != nil {
		return nil, err
	}
	for host, zone := range p.Zones { // Release 1.1.0 stored the blanks too.
		p.Zones[host] = strings.TrimSpace(zone)
	}
	before := fmt.Sprint(p)
	if err := p.apply(o); err != nil {
		return nil, err
	}
	if o.Renew && fmt.Sprint(p) != before {
		return nil, errors.New("--renew changes only certificates, but the other flags differ from " + f.path(planFile))
	}
	return p, nil
}

// settlePasswords checks the nodes' settings with the passwords that the folder has, before anything is written.
func (f folder) settlePasswords(ui *terminal.UI, former, p *plan, adopted sources) error {
	issued := f.issuedPasswords(former.Hosts)
	maps.Copy(issued, adopted)
	passwords, err := f.readPasswords(ui, issued)
	if err != nil {
		return err
	}
	if err := p.checkSettings(passwords); err != nil {
		return err
	}
	return f.respellPasswords(passwords)
}

// writeSources writes the plan last. Until it exists no bundle does, so missing secrets can still be made up.
func (o *Init) writeSources(f folder, p *plan, adopted sources, credentials string) error {
	if f.lacks(planFile) {
		if err := f.writeAdopted(adopted); err != nil {
			return err
		}
		if err := o.createSecrets(f); err != nil {
			return err
		}
	}
	if credentials != "" {
		stored, err := f.ensure(archiveSecret, func() ([]byte, error) { return []byte(credentials), nil })
		if err != nil {
			return err
		}
		if !slices.Equal(activeLines(stored), activeLines(credentials)) {
			return fmt.Errorf("%s has other credentials; delete it if you mean to replace them", f.path(archiveSecret))
		}
	}
	return f.writePlan(p)
}

func (o *Init) createSecrets(f folder) error {
	// Secrets that were copied or adopted are those of a cluster that runs, and that would not know new users.
	hasCluster := !f.lacks(clientSecret)
	for _, name := range passwordFiles {
		if hasCluster && slices.Contains(optionalFiles, name) {
			continue
		}
		if _, err := f.ensure(name, newPassword); err != nil {
			return err
		}
	}
	_, err := f.ensure(caCert, func() ([]byte, error) { return o.signAuthority(f) })
	return err
}

func newPassword() ([]byte, error) { return []byte(rand.Text() + "\n"), nil }

// writeDerived goes on after an edited or damaged file, so that it does not hold up the others.
func (o *Init) writeDerived(ui *terminal.UI, f folder, p *plan) error {
	s, err := f.readSources()
	if err != nil {
		return err
	}
	// The servers may run with the stored credentials, so a slip in those must not hold up a renewal.
	if err := checkCredentials(f.path(archiveSecret), s[archiveSecret]); err != nil && s[archiveSecret] != "" {
		ui.Warnf("%v", err)
	}
	var errs []error
	for _, host := range p.Hosts {
		cert, key, err := o.certify(f, host)
		if err != nil {
			return err
		}
		if _, err := tls.X509KeyPair([]byte(cert), []byte(key)); err != nil {
			errs = append(errs, fmt.Errorf(`%s is unusable: %w; make a new one with "redoubt init %s --renew"`, f.path("tls/"+host+".crt"), err, host))
			continue
		}
		b := bundle{nodeConf: p.nodeSettings(host, s), nodeCA: s[caCert], nodeCert: cert, nodeKey: key}
		if s[archiveSecret] != "" {
			b[nodeEnv] = s[archiveSecret]
		}
		errs = append(errs, f.derive(host+".node", b.text()))
	}
	errs = append(errs, f.derive(proxyFile, p.proxyBundle(s).text()))
	errs = append(errs, f.derive(envFile, p.environment(string(f))))
	// An operator is expected to adapt this file, which has no secret. So an edited one stays without a word.
	if err := f.derive(prometheusFile, p.prometheusConfig(string(f))); !errors.Is(err, errEdited) {
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// certify keeps a node's key in a renewal. A server then replaces one file, and never holds half of a pair.
func (o *Init) certify(f folder, host string) (cert, key string, err error) {
	if f.lacks("tls/" + host + ".key") { // A retired host has left its certificate, which would not fit.
		if err := os.RemoveAll(f.path("tls/" + host + ".crt")); err != nil {
			return "", "", err
		}
	}
	key, err = f.ensure("tls/"+host+".key", certgen.NewKey)
	if err != nil {
		return "", "", err
	}
	store := f.ensure
	if o.Renew && (len(o.Hosts) == 0 || slices.Contains(o.Hosts, host)) {
		store = f.replace
	}
	signer := certgen.Options{CA: f.path(caCert), Days: o.NodeDays, Hosts: []string{host}}
	cert, err = store("tls/"+host+".crt", func() ([]byte, error) { return signer.SignNode(host, []byte(key)) })
	return cert, key, err
}
