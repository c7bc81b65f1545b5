package provision

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
)

const mayRead, mayEnter fs.FileMode = 4, 1

// Account is a user of the machine.
type Account struct {
	UID uint32
	// GIDs has the user's groups, the primary one first.
	GIDs []uint32
}

// may goes by the owner and the mode, and knows no access control lists.
func (a Account) may(right fs.FileMode, info fs.FileInfo) bool {
	switch owner := info.Sys().(*syscall.Stat_t); {
	case owner.Uid == a.UID:
		right <<= 6
	case slices.Contains(a.GIDs, owner.Gid):
		right <<= 3
	}
	return info.Mode()&right != 0
}

// shareWithGroup lets the service's own group use a file. The package of 1.2.0 gives a node's settings to root and
// keeps their mode, so after a rollback the node can read them only through its group.
func (in *installation) shareWithGroup(name string) error {
	service, err := in.Machine.Account(in.user)
	if err != nil {
		return err
	}
	// The service may have replaced the file with a link or a pipe by now. So only a file of its own is changed.
	f, err := os.OpenFile(in.path(name), os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if owner := info.Sys().(*syscall.Stat_t); owner.Uid != service.UID || slices.Index(service.GIDs, owner.Gid) != 0 {
		return nil
	}
	return f.Chmod(0o660)
}

// checkAccess fails if the service cannot read one of its files, as after a copy by root. It warns of secrets that
// everybody can read. The owners and modes of existing files are the operator's, so it changes none.
func (in *installation) checkAccess() error {
	service, err := in.Machine.Account(in.user)
	if err != nil {
		return err
	}
	cure := fmt.Sprintf("sudo chown -R %s %s && sudo chmod -R u+rwX,go= %[2]s", in.user, in.path(""))
	if in.service == nodeService { // See shareWithGroup.
		cure = fmt.Sprintf("sudo chown -R %s: %s && sudo chmod -R u+rwX,go= %[2]s && sudo -u %[1]s chmod g+rw %[3]s",
			in.user, in.path(""), in.path(nodeConf))
	}
	for _, name := range in.files {
		readBySystemd := name == nodeEnv || name == proxyConf
		if path := in.barrier(service, name); path != "" && !readBySystemd {
			return fmt.Errorf("the user %s cannot read %s; run this again after: %s", in.user, path, cure)
		}
		isSecret := slices.Contains([]string{nodeKey, nodeEnv, nodeConf, proxyPass}, name)
		if stranger := (Account{UID: ^uint32(0)}); isSecret && in.barrier(stranger, name) == "" {
			in.ui.Warnf("every user can read the secrets in %s; run: %s", in.path(name), cure)
		}
	}
	return nil
}

// barrier returns the folder or file that keeps a user from reading a file, or "".
func (in *installation) barrier(user Account, name string) string {
	rights := []fs.FileMode{mayEnter, mayEnter, mayRead}
	for i, step := range []string{"", filepath.Dir(name), name} {
		if info, err := os.Stat(in.path(step)); err != nil || !user.may(rights[i], info) {
			return in.path(step)
		}
	}
	return ""
}
