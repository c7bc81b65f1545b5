package provision

import (
	"os"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/internal/base/contract/initusers"
)

// A Secret is a password of the folder.
type Secret struct {
	// Name is what "redoubt rotate" calls it.
	Name string
	// User logs in with it. The nodes' secret has none.
	User string
	// Rules are those of a user that a cluster may lack, because its folder is from 1.2.0 or has replaced a lost one.
	Rules string

	file string
}

// The secrets of a folder.
var (
	AdminSecret = Secret{Name: "admin", User: acl.DefaultName, file: clientSecret}
	ProxySecret = Secret{Name: "proxy", User: proxyUser, file: proxySecret}
	NodesSecret = Secret{Name: "nodes", file: nodeSecret}
	Secrets     = []Secret{
		{Name: "app", User: initusers.App, Rules: initusers.AppRules, file: appSecret},
		{Name: "monitor", User: initusers.Monitor, Rules: initusers.MonitorRules, file: monitorSecret},
		AdminSecret, ProxySecret, NodesSecret,
	}
)

// nextSuffix marks the file with the new password, which exists for as long as a rotation is under way. An operator
// who wants to choose the password writes that file first.
const nextSuffix = ".next"

// Path returns the file of a secret, as the operator would name it.
func (f *Folder) Path(s Secret) string { return folder(f.Dir).path(s.file) }

// Password returns a secret's present value, or "" if the folder has none.
func (f *Folder) Password(s Secret) string { return f.sources[s.file] }

// NextPassword returns the value that a secret is about to get. It is the same until EndRotation.
func (f *Folder) NextPassword(s Secret) (string, error) {
	text, err := f.dir.ensure(s.file+nextSuffix, newPassword)
	if password := strings.TrimSpace(text); err != nil || password != "" && !strings.ContainsAny(password, "\n\x00") {
		return password, err
	}
	return "", errNotOneLine(f.dir.path(s.file + nextSuffix))
}

// SetPassword gives a secret its new value, also in the files that are derived from it.
func (f *Folder) SetPassword(s Secret, password string) error {
	if err := f.dir.write(s.file, password+"\n"); err != nil {
		return err
	}
	return f.refresh()
}

// EndRotation lets the next rotation of a secret make up another value.
func (f *Folder) EndRotation(s Secret) error { return os.RemoveAll(f.dir.path(s.file + nextSuffix)) }

// SharesSecretsWith reports whether two folders can be those of one cluster's shards. A rotation may have given the
// administrator's password or the authority to only one of them, but never both.
func (f *Folder) SharesSecretsWith(other *Folder) bool {
	return f.sources[clientSecret] == other.sources[clientSecret] || f.sources[caCert] == other.sources[caCert]
}

// HasFormerAuthority reports whether the folder trusts two authorities.
func (f *Folder) HasFormerAuthority() bool { return !f.dir.lacks(formerCA) }

// AddAuthority is the first step of a change of the authority. The folders of further shards name the first as donor.
func (f *Folder) AddAuthority(donor *Folder) error {
	if f == donor {
		return f.runInit(func(o *Init) { o.NewAuthority = true })
	}
	for _, name := range []string{formerCA, caKey, caCert} {
		text, err := readTidy(donor.dir.path(name))
		if err == nil {
			err = f.dir.write(name, text)
		}
		if err != nil {
			return err
		}
	}
	return f.refresh()
}

// RenewFromNewAuthority is the second step. It leaves alone the certificates that an interrupted run has made.
func (f *Folder) RenewFromNewAuthority() error {
	all := certificates(f.sources[caCert])
	signer := all[:min(1, len(all))]
	hosts := slices.DeleteFunc(slices.Clone(f.Hosts), func(host string) bool {
		return vouchesFor(strings.Join(signer, ""), f.bundles[host+".node"][nodeCert])
	})
	if len(hosts) == 0 {
		return nil
	}
	return f.runInit(func(o *Init) { o.Renew, o.Hosts = true, hosts })
}

// DropAuthority is the last step.
func (f *Folder) DropAuthority() error { return f.runInit(func(o *Init) { o.DropAuthority = true }) }
