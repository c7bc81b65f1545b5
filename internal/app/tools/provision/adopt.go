package provision

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// adopt reads the sources of a running cluster from the copy of a server's /etc, for a folder that replaces a lost one.
// No server has the authority's key, so the cluster's authority becomes the former one.
func (o *Init) adopt() (sources, error) {
	path := func(s *service, name string) string { return filepath.Join(o.From, filepath.Base(s.dir), name) }
	conf, confErr := readLimited(path(nodeService, nodeConf))
	authority, authorityErr := readTidy(path(nodeService, nodeCA))
	if err := cmp.Or(confErr, authorityErr); err != nil {
		return nil, fmt.Errorf("%w; --from takes a folder with a copy of a server's %s", err, nodeService.dir)
	}
	if len(certificates(authority)) == 0 {
		return nil, fmt.Errorf("the %s in %s has no certificate; copy it again", nodeCA, o.From)
	}
	cfg, err := parseSettings(conf)
	if err != nil {
		return nil, err
	}
	if cfg.String("requirepass") == "" || cfg.String("masterauth") == "" {
		return nil, fmt.Errorf("the %s in %s lacks requirepass or masterauth; add those lines to the copy", nodeConf, o.From)
	}
	o.MaxMemory = cmp.Or(o.MaxMemory, cfg.String("maxmemory"))
	o.ArchiveURL = cmp.Or(o.ArchiveURL, cfg.String("archive-url"))
	credentials, credentialsErr := readTidy(path(nodeService, nodeEnv))
	password, passwordErr := readLimited(path(proxyService, proxyPass))
	for _, err := range []error{credentialsErr, passwordErr} {
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
	return sources{
		clientSecret: cfg.String("requirepass"), nodeSecret: cfg.String("masterauth"),
		proxySecret:   adoptProxyPassword(password, decode(conf)),
		archiveSecret: credentials, formerCA: authority,
	}, nil
}

// adoptProxyPassword returns the password that the nodes have for the one in a proxy's file. The file may have gained
// blanks since, or be from a bundle of 1.1.0, so the digest in the node's settings decides, unless the password has
// changed.
func adoptProxyPassword(file, conf string) string {
	password := proxyPassword(file)
	for _, candidate := range []string{password, issuedToProxy(file), strings.TrimSpace(password)} {
		if candidate != "" && strings.Contains(conf, fmt.Sprintf("#%x", sha256.Sum256([]byte(candidate)))) {
			return candidate
		}
	}
	return password
}

// writeAdopted keeps the sources that an interrupted run has written.
func (f folder) writeAdopted(s sources) error {
	for name, text := range s {
		if text == "" {
			continue
		}
		if _, err := f.ensure(name, func() ([]byte, error) { return []byte(strings.TrimRight(text, "\r\n") + "\n"), nil }); err != nil {
			return err
		}
	}
	return nil
}

// warnOfNewProxyPassword says how to let in the password that was made up because no copy had the proxies' own.
func (o *Init) warnOfNewProxyPassword(ui *terminal.UI, f folder) error {
	s, err := f.readSources()
	if err != nil {
		return err
	}
	ui.Warnf("%s has no password of a proxy, so app.proxy has a new one. To let that in, run: "+
		"redoubt cluster acl setuser %s '#%x'", o.From, proxyUser, sha256.Sum256([]byte(s[proxySecret])))
	return nil
}
