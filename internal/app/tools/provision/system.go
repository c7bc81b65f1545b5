package provision

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"strconv"
	"strings"
)

// System is the part of a Machine that the operating system and systemd provide.
type System struct{}

// Give implements Machine.
func (s System) Give(path, name string) error {
	owner, err := s.Account(name)
	if err != nil {
		return err
	}
	return os.Lchown(path, int(owner.UID), int(owner.GIDs[0]))
}

// Account implements Machine.
func (System) Account(name string) (Account, error) {
	found, err := user.Lookup(name)
	if err != nil {
		return Account{}, fmt.Errorf("%w; the package creates that user", err)
	}
	groups, _ := found.GroupIds() // Without them, the primary group still counts.
	var ids []uint32
	for _, text := range append([]string{found.Uid, found.Gid}, groups...) {
		id, err := strconv.ParseUint(text, 10, 32)
		if err != nil {
			return Account{}, err
		}
		ids = append(ids, uint32(id))
	}
	return Account{UID: ids[0], GIDs: ids[1:]}, nil
}

// IsRunning implements Machine. It asks for one unit at a time, because systemctl succeeds if any of several is active.
func (System) IsRunning(ctx context.Context, units []string) bool {
	for _, unit := range units {
		for _, question := range []string{"is-active", "is-enabled"} {
			if exec.CommandContext(ctx, "systemctl", question, "--quiet", unit).Run() != nil {
				return false
			}
		}
	}
	return true
}

// Enable implements Machine.
func (System) Enable(ctx context.Context, units []string) error {
	systemctl := exec.CommandContext(ctx, "systemctl", append([]string{"enable", "--now"}, units...)...)
	if output, err := systemctl.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", systemctl, err, strings.TrimSpace(string(output)))
	}
	return nil
}
