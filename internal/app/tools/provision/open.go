package provision

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// A Folder is the folder of Init, opened by a command that carries it to the machines. It has the contents of one
// moment, so that a run of Init in another terminal cannot change a plan that the operator has confirmed.
type Folder struct {
	*plan
	// Dir is the path as it was typed.
	Dir string

	dir      folder
	defaults Init
	sources  sources
	bundles  map[string]bundle // by file name
}

// Open reads the folder at defaults.Dir, after it has brought the derived files up to date. Of the other fields
// only the validities count.
func Open(defaults Init) (*Folder, error) {
	dir, err := filepath.Abs(defaults.Dir)
	if err != nil {
		return nil, err
	}
	f := &Folder{Dir: defaults.Dir, dir: folder(dir), defaults: defaults}
	if f.dir.lacks(planFile) {
		return nil, defaults.errNoCluster()
	}
	return f, f.refresh()
}

func (f *Folder) refresh() error { return f.runInit(func(*Init) {}) }

// runInit runs Init with some flags, and reads what that has written.
func (f *Folder) runInit(setFlags func(*Init)) (err error) {
	o := f.defaults
	setFlags(&o)
	if err := o.Run(terminal.Discard()); err != nil {
		return err
	}
	if f.plan, err = f.dir.readPlan(); err != nil {
		return err
	}
	if f.sources, err = f.dir.readSources(); err != nil {
		return err
	}
	names := []string{proxyFile}
	for _, host := range f.Hosts {
		names = append(names, host+".node")
	}
	f.bundles = make(map[string]bundle)
	for _, name := range names {
		if f.bundles[name], err = readBundle(f.dir.path(name)); err != nil {
			return err
		}
	}
	return f.check()
}

// Record changes what the folder knows of the cluster.
func (f *Folder) Record(change func(*Progress)) error {
	change(&f.Progress)
	return f.changePlan(func(p *plan) error { change(&p.Progress); return nil })
}

func (f *Folder) changePlan(change func(*plan) error) error {
	lock, err := f.dir.lock()
	if err != nil {
		return err
	}
	defer lock.Close()
	p, err := f.dir.readPlan()
	if err == nil {
		err = change(p)
	}
	if err != nil {
		return err
	}
	return f.dir.writePlan(p)
}

// NodeBundle returns the file that Install takes on a server, and ProxyBundle that for an application's machine.
func (f *Folder) NodeBundle(host string) string { return f.bundles[host+".node"].sealed() }

// ProxyBundle is described at NodeBundle.
func (f *Folder) ProxyBundle() string { return f.bundles[proxyFile].sealed() }

func (b bundle) sealed() string { return b.text() + sealOf(b.text()) }

// SettingsToTake returns the changed settings that the servers get through their files. The cluster keeps maxmemory in
// its log instead.
func (f *Folder) SettingsToTake() []string {
	return slices.DeleteFunc(slices.Clone(f.Changed), func(name string) bool { return name == "maxmemory" })
}

// Admin returns a client that logs in as the administrator at the given hosts. The caller must call its ChooseAddr.
func (f *Folder) Admin(hosts ...string) *clusterclient.Admin {
	a := &clusterclient.Admin{Addr: addresses(hosts, clientPort, ",")}
	a.Options.Password, a.Options.TLS, a.Options.Files.CA = f.sources[clientSecret], true, f.dir.path(caCert)
	return a
}

// ArchiveEnvironment returns the variables that the service gets for its archive, each as NAME=VALUE.
func (f *Folder) ArchiveEnvironment() (variables []string) {
	for _, line := range activeLines(f.sources[archiveSecret]) {
		name, value, _ := strings.Cut(line, "=")
		variables = append(variables, name+"="+strings.Trim(value, `"' `))
	}
	return variables
}

// PlanRebuild returns the hosts of a rebuild, which are the folder's own if none is given. It changes nothing.
func (f *Folder) PlanRebuild(hosts, zones []string) ([]string, error) {
	p := *f.plan
	err := cmp.Or(p.rebuild(trimEach(hosts), trimEach(zones)), f.checkArchive())
	return p.Hosts, err
}

func (f *Folder) checkArchive() error {
	if f.ArchiveURL == "" {
		return fmt.Errorf(`%s has no archive; if the cluster had one, name it with "redoubt init --archive-url URL"`, f.Dir)
	}
	return nil
}

// BeginRebuild gives the folder files that begin a cluster on the given hosts, which then waits for its restore.
func (f *Folder) BeginRebuild(hosts, zones []string) error {
	former := f.Hosts
	if err := f.changePlan(func(p *plan) error { return p.rebuild(trimEach(hosts), trimEach(zones)) }); err != nil {
		return err
	}
	if err := f.refresh(); err != nil {
		return err
	}
	return f.dir.removeSecretsOf(slices.DeleteFunc(former, func(host string) bool { return slices.Contains(f.Hosts, host) }))
}

func (p *plan) rebuild(hosts, zones []string) error {
	if len(hosts) == 0 {
		hosts = p.Hosts
	}
	switch {
	case len(slices.Compact(slices.Sorted(slices.Values(hosts)))) < max(foundersMin, len(hosts)):
		return fmt.Errorf("a rebuild needs at least three different hosts, but has %s", strings.Join(hosts, " "))
	case len(zones) > 0 && len(zones) != len(hosts):
		return fmt.Errorf("--zones takes one zone for each host, but got %d for %d", len(zones), len(hosts))
	case p.Restoring && slices.Equal(hosts, p.Hosts) && len(zones) == 0:
		return nil
	}
	byHost := make(map[string]string)
	for i, host := range hosts {
		byHost[host] = p.Zones[host]
		if len(zones) > 0 {
			byHost[host] = zones[i]
		}
	}
	if !p.Restoring || !slices.Equal(hosts, p.Hosts) {
		p.Rebuilt = time.Now().UTC().Format(time.RFC3339Nano)
		p.HostsChanged = p.Rebuilt
	}
	p.Founders, p.Hosts, p.Zones, p.Begun = hosts, hosts, byHost, false
	p.Restoring, p.Retired, p.Changed = true, nil, nil
	return p.check()
}
