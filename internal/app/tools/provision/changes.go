package provision

import (
	"fmt"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/files/atomicfile"
)

// packagedSuffix marks the copy of the default settings that a bundle has replaced.
const packagedSuffix = ".packaged"

// differs reports whether the bundle has a file that the machine lacks, or has with another content.
func (in *installation) differs(name string) bool {
	return in.wanted[name] != "" && in.present[name] != in.wanted[name]
}

// hasOrHad reports whether the bundle's file is on this machine, or was installed here and has been changed since.
func (in *installation) hasOrHad(name string) bool { return !in.isNews(name) }

// isVacant reports whether a file is missing, or has only the settings that the package has shipped.
func (in *installation) isVacant(name string) bool {
	return in.present[name] == "" || name == in.conf && in.isPackaged(in.present[name])
}

// planChanges returns the files to write. A machine that is known to be the bundle's keeps the files that it has, apart
// from a new list of nodes. On any other machine, a file that is in the way is an error.
func (in *installation) planChanges(known bool) (bundle, error) {
	changes := make(bundle)
	var conflicts []string
	for _, name := range in.files {
		switch {
		case !in.differs(name):
		case name == nodeEnv && !in.isNews(name): // The service runs without this file, so it was deleted on purpose.
		case in.isVacant(name):
			changes[name] = in.wanted[name]
		case !known:
			conflicts = append(conflicts, in.path(name))
		case name == in.conf && in.bringsNewList():
			if updated := in.nodes.transplant(in.present[name], in.wanted[name]); updated != in.present[name] {
				changes[name] = updated
			}
		}
	}
	if len(conflicts) == 0 {
		return changes, nil
	}
	if in.service == nodeService && in.addsAuthority() {
		return nil, fmt.Errorf("nothing was changed, because %s is from a new authority that this server does not trust yet; "+
			`install it with --authority on every server, and then go on with "redoubt init --renew"`, in.File)
	}
	advice := "or use --renew to replace only a node's certificate"
	if in.service == proxyService {
		advice = `run this again, and then "sudo systemctl restart redoubt-proxy"`
	}
	return nil, fmt.Errorf("nothing was changed, because that would replace %s; move away what you no longer need, %s",
		strings.Join(conflicts, ", "), advice)
}

// addsAuthority reports whether the bundle trusts the node's certificate, while the node does not trust the bundle's.
// So it is with a folder that has replaced a lost one.
func (in *installation) addsAuthority() bool {
	_, presentErr := in.present.verifiedCertificate(in.wanted[nodeCA])
	_, wantedErr := in.wanted.verifiedCertificate(in.present[nodeCA])
	return presentErr == nil && wantedErr != nil
}

// apply writes the changes in the order of the service's files.
func (in *installation) apply(changes bundle) error {
	if err := removePartialFiles(in.path("")); err != nil {
		return err
	}
	if changes[in.conf] != "" && in.isPackaged(in.present[in.conf]) { // Its comments may be the operator's.
		if err := in.write(in.conf+packagedSuffix, in.present[in.conf]); err != nil {
			return err
		}
	}
	for _, name := range in.files {
		if changes[name] == "" {
			continue
		}
		if err := in.write(name, changes[name]); err != nil {
			return err
		}
		in.changed = append(in.changed, name)
	}
	return in.checkAccess()
}

// take replaces some of the machine's files with the bundle's.
func (in *installation) take(names ...string) error {
	changes := make(bundle)
	for _, name := range names {
		if in.differs(name) {
			changes[name] = in.wanted[name]
		}
	}
	if err := in.apply(changes); err != nil {
		return err
	}
	return in.acknowledge(names...)
}

// keptAdvice says how a file that was kept gets what the bundle has.
var keptAdvice = map[string]string{
	nodeCert: "; --renew installs the file's",
	nodeCA:   "; --authority installs the file's",
}

// reportKept names the files that stay although the bundle has others.
func (in *installation) reportKept() {
	for _, name := range in.files {
		if in.differs(name) && !slices.Contains(in.changed, name) {
			in.ui.Printf("kept %s, which differs from %s%s", in.path(name), in.File, keptAdvice[name])
		}
	}
}

// write gives the file to the service's user, who owns the directory of a proxy and the folder tls of a node.
func (in *installation) write(name, text string) error {
	if err := atomicfile.WriteForOwner(in.path(""), "tls", name, []byte(text)); err != nil {
		return err
	}
	if strings.TrimSuffix(name, packagedSuffix) == nodeConf {
		return in.shareWithGroup(name)
	}
	return nil
}

// proxyChanges knows a proxy of the bundle's cluster by its password or by an authority.
func (in *installation) proxyChanges() (bundle, error) {
	sameCluster := in.hasOrHad(proxyPass) || in.hasOrHad(proxyCA) || shareAuthority(in.present[proxyCA], in.wanted[proxyCA])
	changes, err := in.planChanges(sameCluster)
	if err != nil {
		return nil, err
	}
	for _, name := range []string{proxyCA, proxyPass} {
		if in.isNews(name) {
			changes[name] = in.wanted[name]
		}
	}
	return changes, nil
}
