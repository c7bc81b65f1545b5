package provision

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
)

// nodeChanges knows the bundle's server by the node's key, which renewals keep.
func (in *installation) nodeChanges() (bundle, error) {
	changes, err := in.planChanges(in.hasOrHad(nodeKey))
	if err != nil {
		return nil, err
	}
	for _, name := range in.Take {
		if _, known := config.Lookup(name); !known {
			return nil, fmt.Errorf("--take: there is no setting %q", name)
		}
		conf := cmp.Or(changes[nodeConf], in.present[nodeConf])
		if updated := takeSetting(name, conf, in.wanted[nodeConf]); updated != conf {
			changes[nodeConf] = updated
		}
		if name == "archive-url" && in.differs(nodeEnv) { // Another bucket has other credentials.
			changes[nodeEnv] = in.wanted[nodeEnv]
		}
	}
	return changes, nil
}

// takeSetting returns conf with the value that donor has for a setting. If donor has none, conf stays as it is.
func takeSetting(name, conf, donor string) string {
	line := nodeList{prefix: name + " "}
	switch offered, present := line.read(donor), line.read(conf); {
	case len(offered) == 0 || slices.Equal(offered, present):
		return conf
	case len(present) == 0:
		return strings.TrimSuffix(conf, "\n") + "\n" + line.lines(donor)
	}
	return line.transplant(conf, donor)
}

func (in *installation) installNode(ctx context.Context) error {
	changes, conflict := in.nodeChanges()
	isLocal := func(name string) bool { return in.differs(name) && changes[name] == "" }
	// A server that has moved on from the bundle need not fit it any more, as long as it takes nothing from it.
	if conflict != nil || len(changes) > 0 || !slices.ContainsFunc(in.files, isLocal) {
		// A file that is for another server explains a conflict, so that error comes first.
		cfg, err := in.checkBundle()
		if err := cmp.Or(err, conflict); err != nil {
			return err
		}
		if err := in.prepareNode(ctx, cfg); err != nil {
			return err
		}
	}
	if err := in.apply(changes); err != nil {
		return err
	}
	in.reportKept()
	return in.acknowledge(in.files...)
}

// checkBundle returns the bundle's settings if it is usable on this server.
func (in *installation) checkBundle() (*config.Config, error) {
	cfg, err := parseSettings(in.wanted[nodeConf])
	if err != nil {
		return nil, err
	}
	cert, err := in.wanted.verifiedCertificate(in.wanted[nodeCA])
	if err != nil {
		return nil, fmt.Errorf(`the certificate in %s is unusable: %w; make a new one with "redoubt init --renew"`, in.File, err)
	}
	return cfg, in.checkHost(cfg, cert)
}

func (in *installation) prepareNode(ctx context.Context, cfg *config.Config) error {
	if in.isVacant(nodeConf) {
		if err := in.checkData(cfg); err != nil {
			return err
		}
		if err := nodeProbe(cfg, in.wanted[nodeCA]).run(ctx, in.Network, in.ui); err != nil {
			return err
		}
	}
	if err := in.prepareTLSFolder(); err != nil {
		return err
	}
	if err := in.prepareArchive(cfg.String("archive-url")); err != nil {
		in.ui.Warnf("%v; make sure that the user %s can write to the archive", err, in.user)
	}
	return nil
}

// checkHost notices a file that was copied to the wrong server.
func (in *installation) checkHost(cfg *config.Config, cert *x509.Certificate) error {
	if err := cfg.ResolveAuto(in.Machine.OwnHost); err != nil {
		return fmt.Errorf("%s is for %s: %w", in.File, cert.Subject.CommonName, err)
	}
	if own := cfg.OwnName(); own != "" && cert.VerifyHostname(own) != nil {
		return fmt.Errorf("%s is for %s, but this server is %s", in.File, cert.Subject.CommonName, own)
	}
	return cfg.Validate()
}

// checkData refuses to give new settings to another node's data, as that of a service that was started too early.
func (in *installation) checkData(cfg *config.Config) error {
	for _, dir := range []string{dataDir, cfg.String("dir")} {
		id, err := in.Machine.StoredNodeID(filepath.Join(in.Root, dir))
		if err != nil {
			return fmt.Errorf("cannot tell whose data %s has: %w", dir, err)
		}
		if id != "" && id != cmp.Or(cfg.String("node-id"), cfg.OwnName()) {
			return fmt.Errorf("nothing was changed, because %s has the data of the node %s; "+
				"if you do not need them, stop the service and move them away", dir, id)
		}
	}
	return nil
}

func (in *installation) prepareTLSFolder() error {
	if err := os.MkdirAll(in.path("tls"), 0o700); err != nil {
		return err
	}
	return in.Machine.Give(in.path("tls"), in.user)
}

// prepareArchive hands an empty folder to the service. One that is in use keeps its owner.
func (in *installation) prepareArchive(url string) error {
	if !strings.HasPrefix(url, "file:") {
		return nil
	}
	place, err := objstore.ParseURL(url)
	if err != nil {
		return err
	}
	dir := filepath.Join(in.Root, place.Dir)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if entry.Name() != "lost+found" {
			return nil
		}
	}
	return in.Machine.Give(dir, in.user)
}

// verifiedCertificate returns the certificate if it fits its key, is valid now, and is from these authorities.
func (b bundle) verifiedCertificate(authorities string) (*x509.Certificate, error) {
	pair, err := tls.X509KeyPair([]byte(b[nodeCert]), []byte(b[nodeKey]))
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(authorities))
	_, err = pair.Leaf.Verify(x509.VerifyOptions{Roots: roots})
	if errors.As(err, new(x509.UnknownAuthorityError)) {
		// The original error would be taken for that of a connection, and get advice about --cacert.
		return nil, errors.New("it is signed by another authority")
	}
	return pair.Leaf, err
}
