package provision

import (
	"errors"
	"maps"
	"slices"
	"strings"
)

// Files has the contents of a machine's files by their paths. A file that is missing counts as empty.
type Files map[string]string

// Paths returns the files of a machine that a comparison with the folder needs.
func Paths() (paths []string) {
	for _, s := range []*service{nodeService, proxyService} {
		for _, name := range s.names() {
			paths = append(paths, s.dir+"/"+name)
		}
	}
	return paths
}

// DataDir returns the data directory that a server's settings name.
func (files Files) DataDir() string {
	if cfg, err := parseSettings(files[nodeService.dir+"/"+nodeConf]); err == nil && strings.HasPrefix(cfg.String("dir"), "/") {
		return cfg.String("dir")
	}
	return dataDir
}

// A Difference foresees what runs of Install would do on a machine. Install makes its own checks all the same.
type Difference struct {
	// IsNew is set if the service has no settings but those of the package.
	IsNew bool
	// Authority and Certificate are set if the folder has news for --authority and for --renew. These runs come first.
	Authority, Certificate bool
	// Files are those that a run without these flags then writes. The service reads each of them only at its start.
	Files []string
	// Kept are the certificates, keys and passwords that stay although the folder has others.
	Kept []string
}

// ErrForeign means that a machine has the files of another cluster.
var ErrForeign = errors.New("it has the files of a cluster with another authority")

// CompareNode compares the files of a server with its bundle.
func (f *Folder) CompareNode(host string, files Files) (d Difference, _ error) {
	in, err := f.installation(host+".node", files)
	if err != nil {
		return d, err
	}
	if !in.isVacant(nodeCA) && !in.isVacant(nodeCert) {
		if !shareAuthority(in.present[nodeCA], in.wanted[nodeCA]) && in.isNews(nodeCA) {
			return d, ErrForeign
		}
		if d.Authority = in.isNews(nodeCA); d.Authority {
			in.present[nodeCA] = in.wanted[nodeCA]
		}
		if d.Certificate = in.isNews(nodeCert); d.Certificate {
			in.present[nodeCert], in.present[nodeKey] = in.wanted[nodeCert], in.wanted[nodeKey]
		}
	}
	in.Take = f.SettingsToTake()
	changes, err := in.nodeChanges()
	return in.complete(d, changes), err
}

// CompareProxy compares the files of an application's machine with the proxies' bundle.
func (f *Folder) CompareProxy(files Files) (d Difference, _ error) {
	in, err := f.installation(proxyFile, files)
	if err != nil {
		return d, err
	}
	changes, err := in.proxyChanges()
	if d.Authority = changes[proxyCA] != "" && !in.isVacant(proxyConf); d.Authority {
		in.present[proxyCA] = changes[proxyCA]
		delete(changes, proxyCA)
	}
	return in.complete(d, changes), err
}

func (f *Folder) installation(name string, files Files) (*installation, error) {
	in := &installation{Install: &Install{File: name}, wanted: f.bundles[name]}
	var err error
	if in.service, err = in.wanted.service(); err != nil {
		return nil, err
	}
	return in, in.load(files)
}

func (in *installation) complete(d Difference, changes bundle) Difference {
	d.IsNew, d.Files = in.isVacant(in.conf), slices.Sorted(maps.Keys(changes))
	for _, name := range in.files {
		if in.differs(name) && changes[name] == "" && name != in.conf {
			d.Kept = append(d.Kept, in.path(name))
		}
	}
	return d
}

// HasRetiredNode reports whether a machine still is the server that the folder has retired. Its address may have gone
// to a machine of another cluster or shard since. A renewal keeps the key, so the key in the certificate decides.
func (f *Folder) HasRetiredNode(host string, files Files) bool {
	signed, _ := readTidy(f.dir.path("tls/" + host + ".crt")) // Without that record, nothing shows whose the machine is.
	ours, present := parseCertificate(signed), parseCertificate(tidy(files[nodeService.dir+"/"+nodeCert]))
	return ours != nil && present != nil && slices.Equal(ours.RawSubjectPublicKeyInfo, present.RawSubjectPublicKeyInfo)
}

// IsOfRebuild reports whether a server was set up for the folder's last rebuild.
func (f *Folder) IsOfRebuild(files Files) bool {
	return strings.Contains(files[nodeService.dir+"/"+nodeConf], f.rebuildNote())
}

// TrustsOthers reports whether a service of a machine has other authorities than the folder.
func (f *Folder) TrustsOthers(host string, files Files) bool {
	differs := func(path string) bool {
		return !slices.Equal(certificates(tidy(files[path])), certificates(f.sources[caCert]))
	}
	return slices.Contains(f.Hosts, host) && differs(nodeService.dir+"/"+nodeCA) ||
		slices.Contains(f.Proxies, host) && differs(proxyService.dir+"/"+proxyCA)
}
