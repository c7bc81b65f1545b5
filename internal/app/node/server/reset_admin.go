package server

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/files/atomicfile"
	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// Anyone who can write to a data directory already has full access to the data, and so needs no password to become an
// administrator. "redoubt reset-admin" leaves a file with a user name and password hash there, and the node picks it
// up.

const (
	adminFileName     = "reset-admin"
	adminFailureName  = "reset-admin.failure" // has the node's latest error, because the command cannot log in to ask
	adminFileBytesMax = 1 << 10
	adminFilePeriod   = time.Second // polling interval
	adminFileTimeout  = 10 * time.Second
)

// RequestAdmin asks the node of a data directory to create an administrator, and returns the password.
func RequestAdmin(dir, name string) (password string, err error) {
	if !acl.ValidName(name) {
		return "", fmt.Errorf("--name %q: a user name must not contain spaces", name)
	}
	password = rand.Text()
	return password, writeAdminFile(filepath.Join(dir, adminFileName), name, password)
}

// writeAdminFile writes the request atomically. When run as root it gives the file to the directory's owner.
func writeAdminFile(path, name, password string) error {
	const marker = "identity"
	dir := filepath.Dir(path)
	if _, err := os.Stat(filepath.Join(dir, marker)); err != nil {
		return fmt.Errorf("%s is not a node's data directory: %w", dir, err)
	}
	_ = os.Remove(filepath.Join(dir, adminFailureName)) // If there is one, it is about an earlier request.
	return atomicfile.WriteForOwner(dir, marker, filepath.Base(path), fmt.Appendf(nil, "%s %s\n", name, acl.Hash(password)))
}

// AwaitAdmin waits for the node to delete the file, which it does after creating the user.
func AwaitAdmin(ctx context.Context, dir string) error {
	ctx, cancel := context.WithTimeout(ctx, adminFileTimeout)
	defer cancel()
	for began := time.Now(); tick.Sleep(ctx, clusterclient.PollInterval); {
		terminal.Waiting(ctx, began, "the node has not created the user yet")
		if _, err := os.Stat(filepath.Join(dir, adminFileName)); errors.Is(err, fs.ErrNotExist) {
			return nil
		}
	}
	return fmt.Errorf("the user does not exist yet: %s; the node creates it once it is running and its cluster has a leader", whyNoAdmin(dir))
}

func whyNoAdmin(dir string) string {
	switch err := storage.WithView(dir, func(*storage.View) error { return nil }); {
	case err == nil:
		return "no node runs on " + dir
	case !errors.Is(err, storage.ErrLocked):
		return err.Error()
	}
	f, err := os.OpenInRoot(dir, adminFailureName)
	if err != nil {
		return "the node runs, but has not answered, as when it is still loading or waits for a leader"
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, adminFileBytesMax))
	if err != nil {
		return err.Error()
	}
	return fmt.Sprintf("the node reports %q", text)
}

// noteAdminFailure ignores its own errors, because the log has the cause too.
func (s *server) noteAdminFailure(cause error) {
	if f, err := s.dir.File(adminFailureName).OpenFile(os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600); err == nil {
		_, _ = f.WriteString(cause.Error())
		_ = f.Close()
	}
}

// watchAdminFile executes the requests of "redoubt reset-admin".
func (s *server) watchAdminFile(ctx context.Context) {
	path := s.dir.File(adminFileName)
	for tick.Wait(ctx, adminFilePeriod) {
		info, err := path.Lstat()
		if err != nil {
			continue
		}
		if name, err := s.consumeAdminFile(ctx, path, info); err != nil {
			s.log.Warn("cannot create the administrator requested by reset-admin yet", "err", err)
			s.noteAdminFailure(err)
		} else {
			s.log.Warn("created the administrator requested by reset-admin", "user", name)
		}
	}
}

func (s *server) consumeAdminFile(ctx context.Context, path dirfd.Path, info dirfd.Info) (name string, err error) {
	if !info.IsRegular || info.Size > adminFileBytesMax {
		return "", fmt.Errorf("%s was not written by redoubt reset-admin: remove it", path)
	}
	f, err := path.Open()
	if err != nil {
		return "", err
	}
	defer f.Close()
	text, err := io.ReadAll(f)
	if err != nil {
		return "", err
	}
	name, hash, _ := strings.Cut(strings.TrimSpace(string(text)), " ")
	if err := s.resp.MakeAdministrator(ctx, name, hash); err != nil {
		return "", err
	}
	_ = s.dir.File(adminFailureName).Remove() // Usually there is none.
	return name, path.Remove()
}
