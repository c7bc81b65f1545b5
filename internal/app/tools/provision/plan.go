package provision

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
)

// plan is the content of cluster.json.
type plan struct {
	Version int `json:"version"`
	// Founders are the hosts that begin the cluster. They never change, so no later node can take part in a beginning.
	Founders []string `json:"founders"`
	// Begun is set for good once the founders are no longer all there. No file then lets a node begin a cluster, because
	// new machines at the founders' addresses would begin a second one.
	Begun bool `json:"begun,omitempty"`
	// HostsChanged is when hosts were last added or retired. It is empty while they are those of the first day.
	HostsChanged string            `json:"hosts_changed,omitempty"`
	Hosts        []string          `json:"hosts"`
	Zones        map[string]string `json:"zones"` // by host
	MaxMemory    string            `json:"maxmemory"`
	ArchiveURL   string            `json:"archive_url"`
	// Proxies are the hosts on which "redoubt apply" keeps a proxy.
	Proxies []string `json:"proxies,omitempty"`
	Progress
}

// Progress is what the folder knows of the running cluster, and of the work that "redoubt apply" has still to do.
type Progress struct {
	// Cluster is the ID of the cluster that was last seen, without its generation. Shards is the number that it had.
	Cluster string `json:"cluster,omitempty"`
	Shards  int    `json:"shards,omitempty"`
	// Retired are the hosts that have left the folder, and may still be members.
	Retired []string `json:"retired,omitempty"`
	// Changed names the settings that flags have changed. The folder does not learn of CONFIG SET, so a value that merely
	// differs from the cluster's is no reason to change the cluster.
	Changed []string `json:"changed,omitempty"`
	// Rebuilt is when the last rebuild began, and Restoring is set until that is complete.
	Rebuilt   string `json:"rebuilt,omitempty"`
	Restoring bool   `json:"restoring,omitempty"`
	// RotatingCA is set until all machines have the last step of "redoubt rotate ca".
	RotatingCA bool `json:"rotating_ca,omitempty"`
}

const (
	planVersion      = 1
	foundersMin      = 3
	maxMemoryDefault = "1gb"
)

// hostName wants a letter in the last label, so that a mistyped address does not pass for a name.
var hostName = regexp.MustCompile(`^([a-z0-9][a-z0-9-]*\.)*([0-9][0-9-]*)?[a-z][a-z0-9-]*$`)

func checkHost(host string) error {
	ip, err := netip.ParseAddr(host)
	isAddress := err == nil && !ip.IsUnspecified() && ip.Zone() == ""
	if !isAddress && !hostName.MatchString(host) {
		return fmt.Errorf("%q is not a server's address or lower-case host name, without a port", host)
	}
	return nil
}

// apply adds what a command line says to the plan, which is empty for a new folder.
func (p *plan) apply(o *Init) error {
	before, change := len(p.Hosts), p.addHosts
	if o.Retire {
		change = p.retireHosts
	}
	if err := change(o); err != nil {
		return err
	}
	if len(p.Hosts) != before && (before > 0 || o.From != "") {
		p.HostsChanged = time.Now().UTC().Format(time.RFC3339Nano)
	}
	if len(o.Zones) > 0 && len(o.Zones) != len(o.Hosts) {
		return fmt.Errorf("--zones takes one zone for each host, but got %d for %d", len(o.Zones), len(o.Hosts))
	}
	if p.Zones == nil {
		p.Zones = make(map[string]string)
	}
	for i, zone := range o.Zones {
		p.noteChange("zone", before > 0 && !o.Add && p.Zones[o.Hosts[i]] != zone)
		p.Zones[o.Hosts[i]] = zone
	}
	p.noteChange("maxmemory", before > 0 && o.MaxMemory != "" && o.MaxMemory != p.MaxMemory)
	p.noteChange("archive-url", before > 0 && o.ArchiveURL != "" && o.ArchiveURL != p.ArchiveURL)
	p.MaxMemory = cmp.Or(o.MaxMemory, p.MaxMemory, maxMemoryDefault)
	p.ArchiveURL = cmp.Or(o.ArchiveURL, p.ArchiveURL)
	if o.Proxies != nil {
		p.Proxies = slices.Compact(slices.Sorted(slices.Values(o.Proxies)))
	}
	p.Retired = slices.DeleteFunc(p.Retired, func(host string) bool { return slices.Contains(p.Hosts, host) })
	return p.check()
}

func (p *plan) noteChange(setting string, isChanged bool) {
	if isChanged && !slices.Contains(p.Changed, setting) {
		p.Changed = append(p.Changed, setting)
	}
}

func (p *plan) addHosts(o *Init) error {
	isNew := len(p.Founders) == 0
	switch {
	case isNew && (o.Add || o.Renew || o.NewAuthority || o.DropAuthority):
		return o.errNoCluster()
	case o.From != "" && !isNew && !p.Begun:
		return fmt.Errorf("%s has a cluster already, and --from is for a folder that is lost", o.Dir)
	case isNew && len(o.Hosts) < foundersMin:
		return errors.New("a new cluster needs at least three hosts, as in: redoubt init 10.0.0.1 10.0.0.2 10.0.0.3")
	case o.Add && len(o.Hosts) == 0:
		return errors.New("--add needs the host of the new node")
	case o.omitsFounders(p) && lacksUnit(p.MaxMemory): // Release 1.1.0 took "gb" in "--maxmemory 4 gb" for a host.
		return fmt.Errorf("%s is from a run that took the unit of --maxmemory for a host. %s", o.Dir, o.startAgain(p))
	case isNew:
		p.Founders, p.Begun = o.Hosts, o.From != ""
	}
	for i, host := range o.Hosts {
		switch {
		case slices.Contains(o.Hosts[:i], host):
			return fmt.Errorf("%s is named twice", host)
		case slices.Contains(p.Hosts, host):
		case isNew || o.Add:
			p.Hosts = append(p.Hosts, host)
		case p.Begun:
			return fmt.Errorf("%s has a cluster without %s; use --add for a further node, or --dir for another cluster", o.Dir, host)
		default:
			return fmt.Errorf("%s has a cluster without %s. %s. For a further node of a cluster that runs, use --add",
				o.Dir, host, o.startAgain(p))
		}
	}
	return nil
}

func (o *Init) errNoCluster() error {
	return fmt.Errorf("%s has no cluster; name the folder of the first redoubt init with --dir", o.Dir)
}

// retireHosts takes a host that is gone already for a mistyped one, unless the folder still has its certificate.
func (p *plan) retireHosts(o *Init) error {
	switch {
	case len(p.Founders) == 0:
		return o.errNoCluster()
	case len(o.Hosts) == 0:
		return errors.New("--retire needs the hosts that leave the cluster")
	}
	for _, host := range o.Hosts {
		if !slices.Contains(p.Hosts, host) && (checkHost(host) != nil || folder(o.Dir).lacks("tls/"+host+".crt")) {
			return fmt.Errorf("%s has no host %s; it has %s", o.Dir, host, strings.Join(p.Hosts, " "))
		}
		delete(p.Zones, host)
		if !slices.Contains(p.Retired, host) {
			p.Retired = append(p.Retired, host)
		}
	}
	p.Hosts = slices.DeleteFunc(p.Hosts, func(host string) bool { return slices.Contains(o.Hosts, host) })
	if len(p.Hosts) < 2 {
		return errors.New("at least two hosts must remain, so that each can name another; add the new ones first")
	}
	p.noteLeavers()
	return nil
}

func (p *plan) noteLeavers() {
	p.Begun = p.Begun || slices.ContainsFunc(p.Founders, func(host string) bool { return !slices.Contains(p.Hosts, host) })
}

// check refuses values with which a node would not start.
func (p *plan) check() error {
	cfg := config.New()
	errs := []error{cfg.Derive("maxmemory", p.MaxMemory), cfg.Derive("archive-url", p.ArchiveURL)}
	for _, host := range p.Hosts {
		errs = append(errs, checkHost(host), cfg.Derive("zone", p.Zones[host]))
	}
	for _, host := range slices.Concat(p.Proxies, p.Retired) {
		errs = append(errs, checkHost(host))
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	return p.checkSettings(nil)
}

// checkSettings loads the settings of each host as its server will.
func (p *plan) checkSettings(s sources) error {
	for _, host := range p.Hosts {
		cfg, err := parseSettings(p.nodeSettings(host, s))
		if err == nil {
			err = cfg.ResolveAuto(func(_, _ []string) (string, error) { return host, nil })
		}
		if err == nil {
			err = cfg.Validate()
		}
		if err != nil {
			return fmt.Errorf("nothing was written, because %s, one of %d hosts, would refuse its settings: %w", host, len(p.Hosts), err)
		}
	}
	return nil
}

func parseSettings(conf string) (*config.Config, error) {
	cfg := config.New()
	_, err := cfg.ParseReader(nodeConf, strings.NewReader(conf))
	return cfg, err
}

// hiddenFolders are those that ProtectHome and PrivateTmp in redoubt.service replace, whatever ReadWritePaths says.
var hiddenFolders = []string{"/home", "/root", "/run/user", "/tmp", "/var/tmp"}

// warnings say what will stand in the way of production.
func (p *plan) warnings() (texts []string) {
	place, _ := objstore.ParseURL(p.ArchiveURL) // The plan was checked.
	hasArchive := func(dir string) bool { return strings.HasPrefix(place.Dir+"/", dir+"/") }
	switch {
	case p.ArchiveURL == "":
		texts = append(texts, "without --archive-url there is no backup, and the production check will fail")
	case slices.ContainsFunc(hiddenFolders, hasArchive):
		texts = append(texts, "the service's sandbox hides "+place.Dir+"; mount the archive below /mnt, and name that in --archive-url")
	case place.Dir != "" && !hasArchive("/mnt"):
		texts = append(texts, `for an archive outside /mnt, add ReadWritePaths with "systemctl edit redoubt" on each server`)
	}
	if slices.ContainsFunc(p.Hosts, func(host string) bool { return p.Zones[host] == "" }) {
		texts = append(texts, "without --zones for every host, nothing says which servers may fail together, and the production check will warn")
	}
	if a, b, found := p.zonesThatDifferInCase(); found {
		texts = append(texts, fmt.Sprintf("%s and %s count as two zones; if they are one, run this again with one spelling", a, b))
	}
	if slices.Contains(p.Hosts, "localhost") {
		texts = append(texts, "other servers cannot reach localhost; start again in a new folder, with that server's own name")
	}
	return texts
}

func (p *plan) zonesThatDifferInCase() (a, b string, found bool) {
	for i, first := range p.Hosts {
		for _, second := range p.Hosts[i+1:] {
			a, b = p.Zones[first], p.Zones[second]
			if a != b && strings.EqualFold(a, b) {
				return a, b, true
			}
		}
	}
	return "", "", false
}
